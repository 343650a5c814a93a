//! Stack traces that are joined to their first line.

use std::time::Duration;

use tidegate_event::{LogLevel, LogRecord};
use tidegate_source_tail::{Format, StartFrom, Tail, TailBuilder};

use super::{Reader, append, line, record, text_tail};

async fn read(tail: TailBuilder, text: &str) -> Vec<LogRecord> {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("app.log");
    append(&path, text);
    Reader::new(tail.with_path(path).with_from(StartFrom::Beginning).with_join_stack_traces(true)).records().await
}

#[tokio::test(start_paused = true)]
async fn traces_of_common_languages_are_one_record() {
    let expected = [
        "failed\njava.lang.IllegalStateException: no\n\tat a.B.c(B.java:1)\nCaused by: java.io.IOException\n\t... 2 more",
        "failed\nTraceback (most recent call last):\n  File \"a.py\", line 1\nKeyError: 'a'\n\n\
         During handling of the above exception, another exception occurred:\n\nValueError",
        "failed\nSystem.IO.IOException (28): full\n ---> System.Exception: a\n--- End of stack trace from previous location ---",
        "panic: no\n\ngoroutine 1 [running]:\nmain.(*Server).run(0x1, {0x2})\n\t/a.go:1\nmain.main()\ncreated by a.b",
        "thread 'main' panicked\nstack backtrace:\n   0: main\nnote: Some details are omitted",
        "Error: a record of its own",
        "calling a.b()",
    ];
    let records = read(Tail::builder().with_format(Format::Text { start: None }), &(expected.join("\n") + "\n")).await;
    assert_eq!(records.iter().map(|record| &record.message).collect::<Vec<_>>(), expected);
}

#[tokio::test(start_paused = true)]
async fn trace_after_json_is_its_exception_and_is_never_skipped() {
    let trace = "System.IO.IOException: full\n   at A.B()";
    let text = format!("{}{trace}\n\n{}", line("a"), line("b"));
    let records = read(Tail::builder(), &text).await;
    let found: Vec<_> = records.iter().map(|record| (&*record.message, record.exception.as_deref())).collect();
    assert_eq!(found, [("a", Some(trace)), ("b", None)]);
    let records = read(Tail::builder().with_min_level(LogLevel::Error), &text).await;
    assert_eq!(records.iter().map(|record| &record.message).collect::<Vec<_>>(), [trace]);
}

#[tokio::test(start_paused = true)]
async fn trace_beyond_the_limit_is_split() {
    let text = format!("crash\n{}", format!("   at {}\n", "x".repeat(1_000)).repeat(2_500));
    let messages: Vec<String> = read(Tail::builder(), &text).await.into_iter().map(|record| record.message).collect();
    assert_eq!(messages.len(), 3);
    assert!(messages.join("\n") + "\n" == text);
}

#[tokio::test(start_paused = true)]
async fn trace_that_keeps_growing_is_sent_after_five_seconds() {
    for joins in [false, true] {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("app.log");
        append(&path, "crash\n");
        let mut reader = Reader::new(text_tail(&path).with_from(StartFrom::Beginning).with_join_stack_traces(joins));
        let start = tokio::time::Instant::now();
        let first = loop {
            assert!(start.elapsed() < Duration::from_secs(6), "joins: {joins}");
            append(&path, "  at x\n");
            let signals = reader.next(Duration::from_millis(220)).await.unwrap_or_default();
            if let Some(first) = signals.into_iter().find_map(record) {
                break first;
            }
        };
        assert!(start.elapsed() >= Duration::from_secs(5) && first.message.starts_with("crash\n  at x\n"));
    }
}
