use tidegate_event::SampleKind;
use tidegate_exposition::{Kind, Part, Sample};

/// Returns the unit in the Unified Code for Units of Measure (UCUM), from the name or from `# UNIT`.
pub fn unit(sample: &Sample<'_>) -> &'static str {
    let name = match sample.part {
        Part::Count | Part::Bucket => return "1",
        Part::Created => return "s",
        Part::Sum => sample.family.name,
        _ => sample.name.strip_suffix("_total").unwrap_or(sample.name),
    };
    if name.ends_with("_seconds") {
        return "s";
    }
    if name.ends_with("_bytes") {
        return "By";
    }
    match sample.family.unit {
        Some("seconds") => "s",
        Some("milliseconds") => "ms",
        Some("microseconds") => "us",
        Some("bytes") => "By",
        Some("percent") => "%",
        _ => "1",
    }
}

/// Returns the kind; `None` if neither type nor name shows it.
pub fn kind(sample: &Sample<'_>) -> Option<SampleKind> {
    match (sample.family.kind, sample.part) {
        (Kind::Counter | Kind::Histogram, _) | (Kind::Summary, Part::Sum | Part::Count) => Some(SampleKind::Counter),
        (Kind::Unknown, _) => sample.name.ends_with("_total").then_some(SampleKind::Counter),
        _ => Some(SampleKind::Gauge),
    }
}
