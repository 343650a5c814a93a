//! Medians, numbers and tables in Markdown.

/// Prints the processor and the number of cores.
pub(crate) fn machine() {
    let info = std::fs::read_to_string("/proc/cpuinfo").expect("Linux");
    let model = info.lines().find_map(|line| line.strip_prefix("model name")?.split_once(": "));
    let model = model.map_or("unknown processor", |(_, model)| model);
    let cores = std::thread::available_parallelism().expect("the number of cores");
    let sha = if info.contains(" sha_ni") || info.contains(" sha2") { "with" } else { "without" };
    println!("Machine: {cores} cores, {model}, {sha} SHA instructions.");
}

/// Prints the title and the head of a table.
pub(crate) fn table(title: &str, columns: &[&str]) {
    println!("\n{title}\n\n| {} |\n|{}", columns.join(" | "), "---|".repeat(columns.len()));
}

pub(crate) fn row(cells: &[&str]) {
    println!("| {} |", cells.join(" | "));
}

/// The values of one figure in all turns, in ascending order.
pub(crate) struct Values(Vec<f64>);

impl Values {
    pub(crate) fn of<T>(runs: &[T], figure: impl Fn(&T) -> f64) -> Self {
        let mut values: Vec<f64> = runs.iter().map(figure).collect();
        values.sort_by(f64::total_cmp);
        Self(values)
    }

    pub(crate) fn median(&self) -> f64 {
        self.0[self.0.len() / 2]
    }

    /// Returns the median with the lowest and the highest value.
    pub(crate) fn with_range(&self) -> String {
        format!("{} ({} to {})", rounded(self.median()), rounded(self.0[0]), rounded(self.0[self.0.len() - 1]))
    }
}

/// Formats a number with commas between the thousands.
pub(crate) fn count(number: usize) -> String {
    match number {
        ..1_000 => number.to_string(),
        _ => format!("{},{:03}", count(number / 1_000), number % 1_000),
    }
}

/// Formats a rate with three significant digits.
#[allow(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "rates are small and positive")]
pub(crate) fn rounded(rate: f64) -> String {
    let step = 10_f64.powf((rate.log10().floor() - 2.0).max(0.0));
    count(((rate / step).round() * step) as usize)
}

pub(crate) fn megabytes(bytes: f64) -> String {
    format!("{:.0} MB", bytes / 1e6)
}
