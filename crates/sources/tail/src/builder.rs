use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::AtomicBool;
use std::time::Duration;

use chrono::format::{Item, StrftimeItems};
use regex::bytes::Regex;
use tidegate_base::{Clock, SystemClock};
use tidegate_event::{LogLevel, Name, Resource};

use crate::level::LevelFilter;
use crate::parser::{Joiner, JsonParser, Parser, RecordStart, TextParser};
use crate::search::SearchPath;
use crate::time::{Times, Zone};
use crate::{Clef, Format, JsonNames, Series, StartFrom, Tail, TailError, TailErrorKind};

/// Frequent enough to read a line well within a second, and cheap.
const INTERVAL: Duration = Duration::from_millis(250);
const SHORTEST_INTERVAL: Duration = Duration::from_millis(10);
const LONGEST_INTERVAL: Duration = Duration::from_mins(1);

/// Builds a [`Tail`]. [`build`](TailBuilder::build) validates all settings.
#[must_use]
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub struct TailBuilder {
    name: String,
    is_unnamed: bool,
    cluster: Option<Name>,
    node: Option<Name>,
    path: PathBuf,
    format: Format,
    series: Option<Vec<Series>>,
    min_level: Option<LogLevel>,
    from: StartFrom,
    interval: Duration,
    clock: Arc<dyn Clock>,
    time_zone: String,
    time_format: Option<String>,
    has_container_logs: bool,
    joins_stack_traces: bool,
    reports_coverage: bool,
}

/// The validated settings.
#[expect(clippy::struct_excessive_bools, reason = "independent settings")]
pub(crate) struct Settings {
    pub(crate) name: String,
    pub(crate) is_unnamed: bool,
    pub(crate) resource: Resource,
    pub(crate) path: PathBuf,
    pub(crate) search_path: SearchPath,
    pub(crate) from: StartFrom,
    pub(crate) interval: Duration,
    pub(crate) clock: Arc<dyn Clock>,
    pub(crate) format: Format,
    /// Whether a gap was reported and has not ended. It outlives a failure of the source.
    pub(crate) has_gap: AtomicBool,
    start: RecordStart,
    pub(crate) min_level: Option<LogLevel>,
    /// Whether the source reports which lines of KurrentDB it can read.
    pub(crate) reports_coverage: bool,
    /// The lowest level that the selected files and `min_level` let through.
    pub(crate) lowest_level: LogLevel,
    times: Times,
    pub(crate) has_container_logs: bool,
    joins_stack_traces: bool,
}

impl TailBuilder {
    pub(crate) fn new() -> Self {
        Self {
            name: "tail".to_owned(),
            is_unnamed: true,
            cluster: None,
            node: None,
            path: PathBuf::new(),
            format: Format::default(),
            series: None,
            min_level: None,
            from: StartFrom::default(),
            interval: INTERVAL,
            clock: Arc::new(SystemClock::new()),
            time_zone: "local".to_owned(),
            time_format: None,
            has_container_logs: false,
            joins_stack_traces: false,
            reports_coverage: false,
        }
    }

    /// Sets the name of the source, unique within a router. Default: `tail`, or `tail-CLUSTER` if the router already
    /// has that name. Without a name, its saved cursor follows its path.
    pub fn with_name(mut self, name: impl Into<String>) -> Self {
        (self.name, self.is_unnamed) = (name.into(), false);
        self
    }

    /// Sets a name that only follows from the order of the sources, if `is_unnamed`.
    #[doc(hidden)]
    pub fn with_section_name(self, name: &str, is_unnamed: bool) -> Self {
        Self { is_unnamed, ..self.with_name(name) }
    }

    /// Sets the cluster of the node that writes the files. Default: none.
    pub fn with_cluster(mut self, cluster: impl Into<Name>) -> Self {
        self.cluster = Some(cluster.into());
        self
    }

    /// Sets the node that writes the files, by the same name as in other sources. Default: the property `@host` of a
    /// KurrentDB line, if present.
    pub fn with_node(mut self, node: impl Into<Name>) -> Self {
        self.node = Some(node.into());
        self
    }

    /// Sets the path (required): a file, a folder, which is searched eight levels deep, or a pattern with `*`, `?`,
    /// `[a-z]`, and `**` for any folders. It need not exist yet.
    pub fn with_path(mut self, path: impl Into<PathBuf>) -> Self {
        self.path = path.into();
        self
    }

    /// Sets the format of the files. Default: [`Format::KurrentDb`].
    pub fn with_format(mut self, format: Format) -> Self {
        self.format = format;
        self
    }

    /// Sets whether a container runtime writes the files, in the format of Docker or CRI. [The format](Self::with_format)
    /// is then that of the program in the container, and a folder is searched for files that end with `.log`.
    /// Default: `false`.
    pub fn with_container_logs(mut self, has_container_logs: bool) -> Self {
        self.has_container_logs = has_container_logs;
        self
    }

    /// Sets whether the lines of a stack trace are joined to the line before them, for up to 1 MiB and five seconds.
    /// After a line of JSON, they become the exception of its record. Default: `false`.
    pub fn with_join_stack_traces(mut self, joins_stack_traces: bool) -> Self {
        self.joins_stack_traces = joins_stack_traces;
        self
    }

    /// Sets whether the source reports every 10 s if it can read the log of KurrentDB. The router then notices when that
    /// coverage is lost. The reports are samples that no sink receives. Default: `false`.
    pub fn with_coverage_reports(mut self, reports_coverage: bool) -> Self {
        self.reports_coverage = reports_coverage;
        self
    }

    /// Sets the series to read. Only for [`Format::KurrentDb`]. Default: [`Series::Log`].
    pub fn with_series(mut self, series: impl IntoIterator<Item = Series>) -> Self {
        self.series = Some(series.into_iter().collect());
        self
    }

    /// Skips lines below this level. Lines without a level are kept. [`Format::Text`] requires a group `level`.
    /// Default: all lines are kept.
    pub fn with_min_level(mut self, level: LogLevel) -> Self {
        self.min_level = Some(level);
        self
    }

    /// Sets the position for the first start. Later starts continue at the cursor. Default: [`StartFrom::End`].
    pub fn with_from(mut self, from: StartFrom) -> Self {
        self.from = from;
        self
    }

    /// Sets the time between two checks of the files, from 10 ms to 60 s. After ten idle seconds it doubles, up to half
    /// a second. Default: 250 ms.
    pub fn with_interval(mut self, interval: Duration) -> Self {
        self.interval = interval;
        self
    }

    /// Sets the clock for lines without a time. Default: the system clock.
    pub fn with_clock(mut self, clock: impl Clock + 'static) -> Self {
        self.clock = Arc::new(clock);
        self
    }

    /// Sets the zone of times without one: `local`, an offset such as `+02:00`, or a name such as `Europe/Berlin`.
    /// Default: `local`, the zone of this machine.
    pub fn with_time_zone(mut self, zone: impl Into<String>) -> Self {
        self.time_zone = zone.into();
        self
    }

    /// Sets the [format](chrono::format::strftime) of the times, such as `%m/%d/%Y %H:%M:%S`. Default: any format of
    /// common programs. Not for [`Format::KurrentDb`].
    pub fn with_time_format(mut self, format: impl Into<String>) -> Self {
        self.time_format = Some(format.into());
        self
    }

    /// Builds the source. Does not access any file.
    ///
    /// # Errors
    /// If a name or the path is empty, the interval is out of range, or a setting does not apply to the format.
    pub fn build(self) -> Result<Tail, TailError> {
        self.check_names()?;
        check_path(&self.path)?;
        let series = self.checked_series()?;
        let start = self.checked_start()?;
        let times = self.checked_times()?;
        if !(SHORTEST_INTERVAL..=LONGEST_INTERVAL).contains(&self.interval) {
            let message = format!("interval is {:?}; it must be from 10 ms to 60 s", self.interval);
            return Err(TailError::new(TailErrorKind::Interval, message));
        }
        let level_of_files = match series.as_deref() {
            Some(series) if !series.contains(&Series::Log) => {
                series.contains(&Series::Errors).then_some(LogLevel::Error)
            }
            _ => Some(LogLevel::Verbose),
        };
        let search_path = if self.has_container_logs {
            SearchPath::for_containers(&self.path)
        } else {
            SearchPath::new(&self.path, series)
        };
        Ok(Tail::new(Settings {
            resource: Resource { cluster: self.cluster, node: self.node, part: None },
            reports_coverage: self.reports_coverage
                && matches!(self.format, Format::KurrentDb)
                && level_of_files.is_some(),
            lowest_level: level_of_files.max(self.min_level).unwrap_or(LogLevel::Verbose),
            search_path,
            name: self.name,
            is_unnamed: self.is_unnamed,
            path: self.path,
            from: self.from,
            interval: self.interval,
            clock: self.clock,
            format: self.format,
            has_gap: AtomicBool::new(false),
            start,
            min_level: self.min_level,
            times,
            has_container_logs: self.has_container_logs,
            joins_stack_traces: self.joins_stack_traces,
        }))
    }

    fn check_names(&self) -> Result<(), TailError> {
        let is_empty = |name: &Option<Name>| name.as_ref().is_some_and(|name| name.is_empty());
        let message = if self.name.is_empty() {
            "name is empty; set one, such as `tail`"
        } else if is_empty(&self.cluster) {
            "cluster is empty; set a name or leave it out"
        } else if is_empty(&self.node) {
            "node is empty; set a name or leave it out"
        } else {
            return Ok(());
        };
        Err(TailError::new(TailErrorKind::Name, message))
    }

    /// Returns the series to read; `None` for formats without series.
    fn checked_series(&self) -> Result<Option<Vec<Series>>, TailError> {
        let message = match (&self.format, &self.series) {
            (_, Some(_)) if self.has_container_logs => {
                "series does not apply to the logs of containers; select files with `path`"
            }
            (Format::KurrentDb, None) => return Ok(Some(vec![Series::Log])),
            (Format::KurrentDb, Some(series)) if series.is_empty() => {
                "series is empty; set one or more of `log`, `log-err` and `log-stats`"
            }
            (_, None) => return Ok(None),
            (Format::KurrentDb, series) => return Ok(series.clone()),
            (_, Some(_)) => "series applies only to the format `kurrentdb`; select files with `path`",
        };
        Err(TailError::new(TailErrorKind::Series, message))
    }

    fn checked_times(&self) -> Result<Times, TailError> {
        let Some(zone) = Zone::parse(&self.time_zone) else {
            let zone = &self.time_zone;
            let message = format!(
                "time_zone is {zone:?}; set `local`, an offset such as `+02:00`, or a name such as `Europe/Berlin`"
            );
            return Err(TailError::new(TailErrorKind::TimeZone, message));
        };
        let has_error = |format: &&String| StrftimeItems::new(format).any(|item| item == Item::Error);
        if let Some(format) = self.time_format.as_ref().filter(has_error) {
            let message =
                format!("time_format is {format:?}, which has an unknown specifier; an example is `%m/%d/%Y %H:%M:%S`");
            return Err(TailError::new(TailErrorKind::TimeFormat, message));
        }
        if self.time_format.is_some() && matches!(self.format, Format::KurrentDb) {
            let message = "time_format applies only to the formats `json` and `text`; KurrentDB has one format";
            return Err(TailError::new(TailErrorKind::TimeFormat, message));
        }
        Ok(Times { zone, format: self.time_format.clone() })
    }

    /// Checks the settings of the format and returns the rule for the start of a record.
    fn checked_start(&self) -> Result<RecordStart, TailError> {
        let start = match &self.format {
            Format::KurrentDb => return Ok(RecordStart::NotIndented),
            Format::Json(names) => return check_fields(names).map(|()| RecordStart::NotIndented),
            Format::Text { start: None } => RecordStart::NotIndented,
            Format::Text { start: Some(start) } => RecordStart::Matches(Regex::new(start).map_err(|error| {
                let error = error.to_string();
                let reason = error.lines().last().unwrap_or_default().trim_start_matches("error: ");
                let message = format!("start is '{start}', which is not a valid regular expression: {reason}");
                TailError::new(TailErrorKind::Start, message)
            })?),
        };
        if self.min_level.is_some() && !start.has_level() {
            let message = "min_level needs lines with a level; for text, add a group `level` to `start`";
            return Err(TailError::new(TailErrorKind::MinLevel, message));
        }
        Ok(start)
    }
}

fn check_path(path: &Path) -> Result<(), TailError> {
    let message = match path.to_str() {
        Some("") => "path is empty; set a file, a folder or a pattern, such as `/var/log/kurrentdb`".to_owned(),
        None => format!("path {} is not UTF-8; use a parent folder", path.display()),
        Some(_) => return Ok(()),
    };
    Err(TailError::new(TailErrorKind::Path, message))
}

fn check_fields(names: &JsonNames) -> Result<(), TailError> {
    let all = [&names.time, &names.level, &names.message, &names.exception];
    let duplicate = all.iter().enumerate().find(|(index, name)| all[..*index].contains(name));
    let message = if all.iter().any(|name| name.is_empty()) {
        "fields has an empty name; leave it out to use the default".to_owned()
    } else if let Some((_, name)) = duplicate {
        format!("fields has {name:?} twice; the names must be unique")
    } else {
        return Ok(());
    };
    Err(TailError::new(TailErrorKind::Fields, message))
}

impl Settings {
    /// Returns a hash of the path and the resource, by which the source finds its cursor under another name.
    pub(crate) fn owner(&self) -> u64 {
        let names = [&self.resource.cluster, &self.resource.node].map(|name| name.as_deref().unwrap_or_default());
        let parts = [self.path.as_os_str().as_encoded_bytes(), names[0].as_bytes(), names[1].as_bytes()];
        tidegate_event::internal::stable_hash(parts.into_iter().flat_map(|part| part.iter().copied().chain([0])))
    }

    pub(crate) fn parser(&self) -> Parser {
        let parser = self.format_parser();
        if !self.has_container_logs && !self.joins_stack_traces {
            return parser;
        }
        Parser::Joined(Box::new(Joiner::new(parser, self.has_container_logs, self.joins_stack_traces)))
    }

    fn format_parser(&self) -> Parser {
        let (resource, min_level) = (self.resource.clone(), self.min_level);
        let (times, levels) = (self.times.clone(), LevelFilter::new(min_level));
        match &self.format {
            Format::KurrentDb => {
                let clef = Clef::new(resource).with_times(times);
                Parser::KurrentDb(Box::new(match min_level {
                    Some(level) => clef.with_min_level(level),
                    None => clef,
                }))
            }
            Format::Json(names) => Parser::Json(JsonParser::new(resource, names.clone(), times, levels)),
            Format::Text { .. } => Parser::Text(TextParser::new(resource, self.start.clone(), times, levels)),
        }
    }
}

impl fmt::Debug for TailBuilder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("TailBuilder").field("name", &self.name).field("path", &self.path).finish_non_exhaustive()
    }
}
