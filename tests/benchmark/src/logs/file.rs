//! A log file of KurrentDB with numbered lines.

use std::fs::File;
use std::io::{BufWriter, Write as _};
use std::path::PathBuf;
use std::time::Duration;

use chrono::{DateTime, Utc};
use tempfile::TempDir;

/// The length of each line, with its line end.
pub(super) const LINE_BYTES: usize = 336;
/// The text before the number of a line. It is in no template, so each program sends it once.
pub(super) const MARKER: &str = "line#";
pub(super) const DIGITS: usize = 9;

pub(super) struct LogFile {
    pub(super) path: PathBuf,
    pub(super) lines: usize,
    _folder: TempDir,
}

impl LogFile {
    pub(super) fn write(lines: usize) -> Self {
        let folder = TempDir::new().expect("a folder");
        let path = folder.path().join("log20260725.json");
        let mut writer = BufWriter::with_capacity(1 << 20, File::create(&path).expect("a file"));
        // The last line is from now, because rules ignore old lines.
        let now = Utc::now();
        for number in 0..lines {
            let at = now - Duration::from_millis((lines - number) as u64);
            writer.write_all(line(number, at).as_bytes()).expect("written; `long` needs 5 GB in TMPDIR");
        }
        // Otherwise the kernel writes the file during the first measurement.
        writer.into_inner().expect("written").sync_all().expect("synced");
        Self { path, lines, _folder: folder }
    }
}

pub(crate) fn line(number: usize, at: DateTime<Utc>) -> String {
    let value = number % 1_000;
    let event = match number % 4 {
        0 => format!(
            r#""@mt":"SLOW QUEUE MSG [{{queue}}]: {{message}} - {{elapsed}}ms. Q: {{before}}/{{after}}.","@l":"Debug","@i":642274653,"queue":"MainQueue","message":"SystemInit","elapsed":{value},"before":0,"after":4"#
        ),
        1 => format!(
            r#""@mt":"External TCP connection accepted: [{{security}}, {{remote}}, L{{local}}].","@i":1730514202,"security":"Secure","remote":"10.0.7.21:50{value:03}","local":"10.0.0.1:1113""#
        ),
        2 => format!(
            r#""@mt":"Subscription {{id}} to {{stream}} has caught up at {{position}}.","@l":"Debug","@i":2241873390,"id":"billing-{value}","stream":"$ce-orders","position":{number}"#
        ),
        _ => format!(
            r#""@mt":"Client {{client}} closed the connection after {{seconds}} s: {{reason}}","@l":"Warning","@i":905513847,"client":"shop-{value}","seconds":12.5,"reason":"Socket closed""#
        ),
    };
    let time = at.format("%Y-%m-%dT%H:%M:%S%.3f0000+00:00");
    let mut line = format!(r#"{{"@t":"{time}",{event},"SourceContext":"KurrentDB.Core.Bus.Queue","ThreadId":9,"#);
    let trace = format!("{MARKER}{number:0DIGITS$}");
    let width = LINE_BYTES - line.len() - "\"Trace\":\"\"}\n".len();
    line.extend(["\"Trace\":\"", &trace, &"-".repeat(width - trace.len()), "\"}\n"]);
    assert_eq!(line.len(), LINE_BYTES);
    line
}
