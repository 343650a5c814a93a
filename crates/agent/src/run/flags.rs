//! The configuration of `tidegate run` without a file: a default file in which flags set single keys.

use std::path::Path;
use std::time::Duration;

use serde_json::{Value, json};
use tidegate::base::parse_share;
use tidegate::config::{Config, ConfigErrors, Plan, Registry};
use tidegate::detect::Threshold;
use tidegate::sinks::console::escape;

use crate::args::{DEFAULT_FILE, RuleArgs, RunArgs};
use crate::failure::Failure;
use crate::toml::format_value;

const DEFAULT: &str = include_str!("default.toml");

/// Builds the default configuration with the given flags.
pub(crate) fn build(args: &RunArgs, registry: &Registry) -> Result<Plan, Failure> {
    let text = render(&settings(args));
    let config = Config::parse("the command line", text.as_str()).and_then(|config| config.build(registry));
    let plan = config.map_err(|errors| Failure::Usage(describe(&errors, &text)))?;
    // Not a key of the file, because a path need not be UTF-8.
    Ok(match &args.state_dir {
        Some(dir) => plan.with_state_dir(dir),
        None => plan,
    })
}

/// Refuses a flag that sets a key of the default configuration, because the agent runs with `file` instead.
pub(crate) fn check_with_file(args: &RunArgs, file: &Path) -> Result<(), Failure> {
    let (flag, key) = match (&args.state_dir, given(args).first()) {
        (Some(_), _) => ("--state-dir", "`state_dir`".to_owned()),
        (None, Some((flag, _))) => (*flag, key_of(flag)),
        (None, None) => return Ok(()),
    };
    let file = file.display().to_string();
    Err(Failure::Usage(format!(
        "{flag} cannot be used with the configuration file {}; remove the flag, and set {key} in the file. To monitor only \
         this machine, run the command without a file, in a directory that has no {DEFAULT_FILE}",
        escape(&file)
    )))
}

/// Describes the first key that a flag sets, such as "`open.above` of [detector.disk-usage]".
fn key_of(flag: &str) -> String {
    let mut table = "";
    for line in DEFAULT.lines() {
        match setting(line) {
            Some((key, found)) if found == flag => return format!("`{key}` of {table}"),
            None if line.starts_with('[') => table = line,
            _ => {}
        }
    }
    "its key".to_owned()
}

/// Returns the values that differ from the default file: those of the flags, and those that follow from them.
fn settings(args: &RunArgs) -> Vec<(&'static str, Value)> {
    let mut settings = given(args);
    // The first value of a flag counts.
    settings.push(("--interval", seconds(fitting_interval(&args.rules))));
    // `--disk-for 0` does not change the number of samples, unlike `for = "0"` in a file.
    settings.extend(args.rules.disk_for.map(|_| ("--disk-samples", Threshold::disk_usage().open().samples().into())));
    settings
}

fn seconds(time: Duration) -> Value {
    format!("{}s", time.as_secs_f64()).into()
}

/// Returns the flags on the command line that set a key, with its value.
fn given(args: &RunArgs) -> Vec<(&'static str, Value)> {
    let RunArgs { monitor, print, rules, .. } = args;
    let text = |text: &Option<String>| text.as_deref().map(Value::from);
    let number = |number: Option<f64>| number.map(Value::from);
    let time = |time: Option<Duration>| time.map(seconds);
    let settings = [
        ("--interval", time(monitor.interval)),
        ("--volume", (!monitor.volumes.is_empty()).then(|| json!(monitor.volumes))),
        ("--machine-memory", monitor.machine_memory.then_some(Value::Bool(false))),
        ("--node", text(&monitor.node)),
        ("--cluster", text(&monitor.cluster)),
        ("--core-load-limit", number(rules.core_load_limit)),
        ("--core-load-for", time(rules.core_load_for)),
        ("--core-load-close", number(rules.core_load_close)),
        ("--core-load-close-for", time(rules.core_load_close_for)),
        ("--disk-limit", number(rules.disk_limit)),
        ("--disk-for", time(rules.disk_for)),
        ("--disk-samples", rules.disk_samples.map(Value::from)),
        ("--disk-critical", number(rules.disk_critical)),
        ("--disk-close", number(rules.disk_close)),
        ("--disk-close-for", time(rules.disk_close_for)),
        ("--memory-limit", number(rules.memory_limit)),
        ("--memory-for", time(rules.memory_for)),
        ("--memory-critical", number(rules.memory_critical)),
        ("--memory-close", number(rules.memory_close)),
        ("--memory-close-for", time(rules.memory_close_for)),
        ("--stale-after", time(rules.stale_after)),
        ("--metrics", print.metrics.then(|| json!(["issues", "notifications", "metrics"]))),
    ];
    settings.into_iter().filter_map(|(flag, value)| Some((flag, value?))).collect()
}

/// Returns the longest interval at which every rule can be met within its duration: from 100 ms to the default of 10 s.
fn fitting_interval(rules: &RuleArgs) -> Duration {
    let disk = Threshold::disk_usage().open();
    let samples = rules.disk_samples.unwrap_or(disk.samples()).max(2);
    let disk = rules.disk_for.unwrap_or(disk.duration()) / samples;
    let others = [
        rules.disk_close_for,
        rules.core_load_for,
        rules.core_load_close_for,
        rules.memory_for,
        rules.memory_close_for,
    ];
    // A duration needs two samples at least.
    let intervals = others.into_iter().flatten().map(|duration| duration / 2).chain([disk]);
    let shortest = intervals.filter(|interval| !interval.is_zero()).min().unwrap_or(Duration::MAX);
    shortest.clamp(Duration::from_millis(100), Duration::from_secs(10))
}

/// Returns the default file with the values of the given flags.
fn render(settings: &[(&str, Value)]) -> String {
    let line = |line: &str| {
        let (key, flag) = setting(line)?;
        let (_, value) = settings.iter().find(|(given, _)| *given == flag)?;
        Some(format!("{key} = {} # {flag}\n", format_value(value)))
    };
    DEFAULT.lines().map(|text| line(text).unwrap_or_else(|| format!("{text}\n"))).collect()
}

/// Returns the key in a line of the file and the flag that sets it.
fn setting(line: &str) -> Option<(&str, &str)> {
    let (setting, flag) = line.rsplit_once(" # ").filter(|(_, flag)| flag.starts_with("--"))?;
    let (key, _) = setting.trim_start_matches("# ").split_once(" = ")?;
    Some((key, flag))
}

/// Describes the first error in the generated file, with flags in place of its keys.
fn describe(errors: &ConfigErrors, text: &str) -> String {
    let Some(error) = errors.iter().next() else { return errors.to_string() };
    let line = error.line().unwrap_or(1);
    let is_header = |line: &&str| line.starts_with('[');
    let before = text.lines().take(line).collect::<Vec<_>>().into_iter().rev().take_while(|line| !is_header(line));
    let table = before.chain(text.lines().skip(line).take_while(|line| !is_header(line)));
    // The message ends with the name of the table in parentheses.
    let message = error.message().rsplit_once(" (").map_or(error.message(), |(message, _)| message);
    let settings: Vec<_> = table.filter_map(setting).collect();
    let rename = |text: &str| settings.iter().fold(text.to_owned(), |text, (key, flag)| text.replace(key, flag));
    // Double quotes enclose the value of the flag, which may contain the name of a key.
    let message = match (message.find('"'), message.rfind('"')) {
        (Some(start), Some(end)) => rename(&message[..start]) + &message[start..end] + &rename(&message[end..]),
        _ => rename(message),
    };
    match text.lines().nth(line - 1).and_then(setting) {
        Some((_, flag)) if !message.contains(flag) => format!("{flag}: {message}"),
        _ => message,
    }
}

/// Parses a share as a limit. A limit of 100 % could never be exceeded.
pub(crate) fn parse_limit(text: &str) -> Result<f64, String> {
    let share = parse_share(text)?;
    if share < 1.0 { Ok(share) } else { Err("the limit must be below 100 %, such as 0.99 or 99%".to_owned()) }
}

/// Parses a load per core.
pub(crate) fn parse_load(text: &str) -> Result<f64, String> {
    match text.parse::<f64>() {
        Ok(load) if load.is_finite() && load > 0.0 => Ok(load),
        _ => Err("use a number above 0, such as 2.0".to_owned()),
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsStr;

    use chrono::{DateTime, TimeDelta};
    use clap::{CommandFactory, Parser};
    use tidegate::base::parse_duration;
    use tidegate::detect::Condition;
    use tidegate::event::{Resource, Sample, Signal};
    use tidegate::sinks::console::{Output, Screen};

    use super::*;
    use crate::args::{Args, Command};

    fn plan(flags: &[&str]) -> Result<Plan, String> {
        parse(flags.iter().map(OsStr::new))
    }

    fn parse<'a>(flags: impl Iterator<Item = &'a OsStr>) -> Result<Plan, String> {
        let words = ["tidegate", "run"].into_iter().map(OsStr::new).chain(flags);
        let Command::Run(args) = Args::try_parse_from(words).expect("valid flags").command else { panic!("not run") };
        let screen = Screen::new(Output::nowhere(), Output::nowhere()).expect("a thread");
        build(&args, &Registry::standard().with_console(screen)).map_err(|failure| match failure {
            Failure::Usage(why) => why,
            other => panic!("{other:?}"),
        })
    }

    /// Returns the rule of each detector, and its report if measurements are missing. Only the report names `stale_after`.
    fn rules(plan: Plan) -> Vec<String> {
        let mut rules: Vec<_> = plan.detectors().map(|kind| format!("{kind} {}", plan.detector_rule(kind))).collect();
        let start = DateTime::UNIX_EPOCH;
        let signals = [
            "system.load.1m",
            "system.cpu.physical.count",
            "system.memory.used",
            "system.memory.total",
            "system.filesystem.used",
            "system.filesystem.size",
        ]
        .map(|name| Signal::from(Sample::new(name, Resource::new(), 1.0, "1", start).expect("finite")));
        plan.map_detectors(|mut detector| {
            let mut findings = Vec::new();
            detector.tick(start, &mut findings);
            for signal in &signals {
                detector.observe(signal, &mut findings);
            }
            detector.tick(start + TimeDelta::minutes(30), &mut findings);
            rules.extend(findings.into_iter().filter_map(|finding| match finding.condition {
                Condition::Unknown { why } => Some(format!("{} {why}", detector.kind())),
                _ => None,
            }));
            detector
        });
        rules
    }

    #[test]
    fn detectors_and_defaults_equal_those_of_a_file() {
        let file =
            "state_dir = \"\"\n[[source]]\ntype = \"host\"\n[[integration]]\nname = \"console\"\nsink = \"console\"\n";
        let screen = Screen::new(Output::nowhere(), Output::nowhere()).expect("a thread");
        let registry = Registry::standard().with_console(screen);
        let file = Config::parse("tidegate.toml", file).expect("valid TOML").build(&registry).expect("valid");
        let flags = plan(&[]).expect("valid");
        assert_eq!(flags.storage(), file.storage());
        let [one, other] = [&flags, &file].map(|plan| plan.integrations()[0].integration());
        assert_eq!((one.subscription(), one.policy()), (other.subscription(), other.policy()));
        let rules = [flags, file].map(rules);
        assert_eq!(rules[0], rules[1]);
        assert_eq!(rules[0].len(), tidegate::detect::standard().len() + 4, "{rules:#?}");
    }

    #[test]
    fn documented_defaults_are_the_defaults() {
        let command = Args::command();
        let run = command.find_subcommand("run").expect("a command");
        let standard = rules(plan(&[]).expect("valid"));
        let (_, detectors) = DEFAULT.split_once("[detector").expect("detectors");
        let mut flags = 0;
        for line in detectors.lines().take_while(|line| !line.starts_with("[[")) {
            let Some((_, flag)) = setting(line) else { continue };
            let (_, value) = line.split_once(" = ").expect("a value");
            let value = value.split(" # ").next().expect("a value").trim_matches('"');
            assert_eq!(rules(plan(&[flag, value]).expect("valid")), standard, "{flag} {value}");
            let argument = run.get_arguments().find(|argument| argument.get_long() == flag.strip_prefix("--"));
            let help = argument.and_then(clap::Arg::get_help).expect(flag).to_string();
            let follows_limit = flag.ends_with("-close");
            assert!(help.contains(&format!("[default: {value}")) || follows_limit, "{flag}: {help}");
            flags += 1;
        }
        assert_eq!(flags, 19);
    }

    #[test]
    fn interval_fits_the_shortest_duration_unless_set() {
        let table: [(&[&str], &str); 7] = [
            (&[], "10 s"),
            (&["--disk-for", "2s"], "500 ms"),
            (&["--disk-for", "0"], "10 s"),
            (&["--disk-for", "100ms"], "100 ms"),
            (&["--memory-close-for", "3s"], "1500 ms"),
            (&["--core-load-for", "1m", "--disk-for", "20s", "--disk-samples", "2"], "10 s"),
            (&["--disk-for", "2s", "--interval", "30s"], "30 s"),
        ];
        for (flags, interval) in table {
            let plan = plan(flags).expect("valid");
            let source = format!("{:?}", plan.sources()[0]);
            let measured = parse_duration(&interval.replace(' ', "")).expect("a duration");
            assert!(source.contains(&format!("measure_interval: Some({measured:?})")), "{flags:?}: {source}");
        }
    }

    #[test]
    fn rules_follow_the_flags() {
        let table: [(&[&str], &str); 5] = [
            (&["--disk-limit", "95%"], "disk-usage opens above 95 % for 2 min, critical from 95 %, closes below 95 %"),
            (&["--disk-for", "0"], "disk-usage opens above 80 % in 4 samples, critical from 90 %, closes below 80 %"),
            (
                &["--disk-for", "2s", "--interval", "10s"],
                "disk-usage opens above 80 % for 2 s (at least 30 s: 4 samples, one every 10 s), critical from 90 %, \
                 closes below 80 %",
            ),
            (
                &["--memory-critical", "1", "--memory-close", "50%", "--memory-close-for", "0"],
                "memory-usage opens above 90 %, critical from 100 %, closes below 50 %",
            ),
            (&["--core-load-limit", "3"], "core-load opens above 3 per core, closes below 3 per core for 5 min"),
        ];
        for (flags, rule) in table {
            let rules = rules(plan(flags).expect("valid"));
            assert!(rules.iter().any(|found| found == rule), "{flags:?}: {rules:#?}");
        }
    }

    #[test]
    fn errors_name_the_flags() {
        let table: [(&[&str], &str); 7] = [
            (&["--disk-close", "90%"], "--disk-close is 0.9; it must be at most --disk-limit, which is 0.8"),
            (
                &["--memory-critical", "0.5"],
                "--memory-critical is 0.5; it must be at least --memory-limit, which is 0.9",
            ),
            (&["--core-load-close", "3"], "--core-load-close is 3; it must be at most --core-load-limit, which is 2"),
            (&["--stale-after", "5s"], "--stale-after is 5 s; it must be at least 30 s"),
            (&["--interval", "0"], "--interval is too short; it must be at least 100ms"),
            (&["--volume", "node1/data"], "--volume: volume \"node1/data\" is not an absolute path"),
            (&["--node", ""], "--node"),
        ];
        for (flags, message) in table {
            let error = plan(flags).map(drop).expect_err("invalid");
            assert!(error.starts_with(message), "{flags:?}: {error}");
        }
    }

    #[test]
    fn each_flag_applies_to_a_file_or_is_refused_with_its_key() {
        let command = Args::command();
        let run = command.find_subcommand("run").expect("a command");
        let mut accepted = Vec::new();
        for argument in run.get_arguments() {
            let Some(flag) = argument.get_long().map(|name| format!("--{name}")) else { continue };
            let parse = |value: &[&str]| Args::try_parse_from([&["tidegate", "run", &flag], value].concat()).ok();
            let values: [&[&str]; 6] = [&[], &["0.5"], &["1s"], &["1"], &["never"], &["json"]];
            let Command::Run(args) = values.into_iter().find_map(parse).expect(&flag).command else {
                panic!("not run")
            };
            match check_with_file(&args, Path::new("a.toml")) {
                Ok(()) => accepted.push(flag),
                Err(Failure::Usage(why)) => assert!(why.starts_with(&flag) && why.contains("and set `"), "{why}"),
                Err(other) => panic!("{other:?}"),
            }
        }
        assert_eq!(accepted, ["--config", "--watch-config", "--log-format", "--json", "--color", "--no-color"]);
    }

    #[test]
    fn text_is_quoted() {
        for node in ["a\"\u{1b}\u{7f}\n#", "ä", "\\"] {
            let plan = plan(&["--node", node, "--cluster", node]).expect("valid");
            let resource = &plan.sources()[0].resources()[0];
            assert_eq!((resource.node.as_deref(), resource.cluster.as_deref()), (Some(node), Some(node)));
        }
    }

    #[cfg(unix)]
    #[test]
    fn state_dir_need_not_be_utf8() {
        let dir: &OsStr = std::os::unix::ffi::OsStrExt::from_bytes(b"state-\xff");
        let plan = parse([OsStr::new("--state-dir"), dir].into_iter()).expect("valid");
        assert_eq!(plan.storage().dir(), Some(std::path::Path::new(dir)));
    }

    #[test]
    fn limits_are_below_one_hundred_percent() {
        assert!(parse_limit("99.9%").is_ok() && parse_limit("2%").is_ok());
        for text in ["1", "100%", "1.0"] {
            assert!(parse_limit(text).is_err(), "{text}");
        }
    }
}
