//! Common errors and their exact messages: `tests/mistakes/NAME.toml` and `NAME.txt`. To update the messages, run
//! `TIDEGATE_GOLDEN=1 cargo test -p tidegate-config --test suite` and review the diff.

use std::path::Path;

use tidegate_config::{Config, ConfigErrorKind, ConfigErrors, Registry};

use crate::pager::with_pager;

/// Returns a registry with a fixed set of sinks. The messages list them, and must not change with a new standard sink.
fn registry() -> Registry {
    with_pager(Registry::standard().without_sinks())
        .with_registration(tidegate_sink_cloudwatch_logs::registration())
        .with_registration(tidegate_sink_cloudwatch_metrics::registration())
        .with_registration(tidegate_sink_opsgenie::registration())
        .with_registration(tidegate_sink_pagerduty::registration())
        .with_registration(tidegate_sink_slack::registration())
        .with_registration(tidegate_sink_webhook::registration())
}

fn errors(text: &str) -> ConfigErrors {
    let config = match Config::parse("tidegate.toml", text) {
        Ok(config) => config,
        Err(errors) => return errors,
    };
    config.build(&registry()).expect_err("invalid")
}

#[test]
fn messages_match_the_expected_files() {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/mistakes");
    let entries = std::fs::read_dir(&folder).expect("the folder of this test");
    let paths = entries.map(|entry| entry.expect("readable").path());
    let mut files: Vec<_> = paths.filter(|path| path.extension().is_some_and(|end| end == "toml")).collect();
    files.sort();
    assert!(files.len() >= 12, "{files:?}");
    for file in files {
        let text = std::fs::read_to_string(&file).expect("readable");
        let found = errors(&text).to_string() + "\n";
        assert!(!found.contains("secret-"), "{}: {found}", file.display());
        let golden = file.with_extension("txt");
        if std::env::var_os("TIDEGATE_GOLDEN").is_some() {
            std::fs::write(&golden, &found).expect("written");
        }
        let expected = std::fs::read_to_string(&golden).unwrap_or_default();
        assert!(found == expected, "{}:\n{found}\ninstead of\n{expected}", file.display());
    }
}

#[test]
fn errors_have_a_kind_a_location_and_help() {
    let errors = errors("[[integration]]\nname = \"ops\"\nsink = \"consol\"\n");
    let error = errors.iter().next().expect("one");
    assert_eq!((error.kind(), error.line(), error.column()), (ConfigErrorKind::UnknownKind, Some(3), Some(8)));
    assert_eq!(error.to_string(), "tidegate.toml:3:8: unknown sink `consol`; did you mean `console`?");
    assert_eq!(
        error.help(),
        Some("valid: cloudwatch-logs, cloudwatch-metrics, console, opsgenie, pager, pagerduty, slack, webhook")
    );
}

#[test]
fn reports_unreadable_files_in_one_line() {
    let folder = tempfile::tempdir().expect("a folder");
    let write = |name: &str, bytes: &[u8]| {
        let path = folder.path().join(name);
        std::fs::write(&path, bytes).expect("written");
        path
    };
    let garbage: Vec<u8> = (0_u32..1 << 20).map(|n| (n.wrapping_mul(2_654_435_761) >> 24) as u8).collect();
    let table = [
        (folder.path().join("none.toml"), "file not found"),
        (folder.path().to_path_buf(), "it is a folder; name a file in it"),
        (write("garbage", &garbage), "line 1 is not UTF-8 text; save the file as UTF-8"),
        (write("latin-1", b"a = 1\nb = '\xe9'"), "line 2 is not UTF-8 text; save the file as UTF-8"),
        (write("utf-16le", b"[\0[\0"), "line 1 is not UTF-8 text; save the file as UTF-8"),
        (write("large", &vec![b'#'; 33 << 20]), "the file is larger than 32 MiB; is it the right file?"),
    ];
    for (path, why) in table {
        let errors = Config::read(&path).expect_err("unreadable");
        assert_eq!(errors.iter().len(), 1);
        let error = errors.iter().next().expect("one");
        assert_eq!((error.kind(), error.line()), (ConfigErrorKind::Unreadable, None));
        assert_eq!(error.to_string(), format!("cannot read {}: {why}", path.display()));
    }
}

#[test]
fn rejects_lines_that_end_with_a_carriage_return_only() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    std::fs::write(&file, "# Alerts\r[[integration]]\rname = 'ops'\rsink = 'console'\r").expect("written");
    let errors = Config::read(&file).expect_err("not TOML").to_string();
    assert!(errors.contains("carriage return"), "{errors}");
}

#[test]
fn reports_one_error_for_a_file_that_is_not_toml() {
    let log = "2026-11-24 03:02:00 GET /health 200\n".repeat(30_000);
    let errors = errors(&log);
    assert_eq!(errors.iter().len(), 1);
    let error = errors.iter().next().expect("one");
    assert_eq!((error.kind(), error.line()), (ConfigErrorKind::Syntax, Some(1)));
    assert!(error.help().is_some_and(|help| help.ends_with("is this the right file?")), "{errors}");
}

#[test]
fn stops_collecting_at_two_thousand_errors() {
    let keys: String = (0..5_000).flat_map(|n| [format!("key{n}"), " = 1\n".to_owned()]).collect();
    let errors = errors(&format!("[[integration]]\nname = \"ops\"\nsink = \"console\"\n{keys}"));
    assert!(errors.to_string().ends_with("at least 2000 errors in tidegate.toml; 50 are shown"));
}

#[test]
fn prints_the_first_of_a_thousand_errors() {
    let keys: String = (0..1_000).flat_map(|n| [format!("key{n}"), format!(" = {n}\n")]).collect();
    let errors = errors(&format!("{keys}[[integration]]\nname = \"ops\"\nsink = \"console\"\n"));
    assert_eq!(errors.iter().len(), 1_000);
    assert!(errors.to_string().ends_with("1000 errors in tidegate.toml; the first 50 are shown"));
}
