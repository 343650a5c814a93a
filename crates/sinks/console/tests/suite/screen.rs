//! Events, messages and the status line on one terminal.

use std::io::{BufRead, BufReader};

use futures::FutureExt;
use futures::executor::block_on;
use tidegate_sink::Sink;
use tidegate_sink_console::{Colour, Console, Output, Screen};
use tidegate_testkit::sample;

use crate::common::{Memory, deliver, delivery, screen, terminal};

/// The lines that a terminal shows after `text`. Supports line feeds and "clear line".
fn shown(text: &str) -> Vec<String> {
    let text = text.replace("\u{1b}[?7l", "").replace("\u{1b}[?7h", "");
    text.split('\n').map(|line| line.rsplit("\r\u{1b}[2K").next().unwrap_or_default().to_owned()).collect()
}

fn flushed(screen: &Screen, memory: &Memory) -> Vec<String> {
    block_on(screen.flush());
    shown(&memory.text())
}

#[test]
fn the_status_line_stays_last_and_other_lines_complete() {
    let (screen, memory) = terminal(40);
    let console = Console::new(screen.clone()).with_colour(Colour::Never);
    screen.print("Monitoring.\n");
    screen.set_status(Some("load 1".to_owned()));
    assert_eq!(flushed(&screen, &memory), ["Monitoring.", "load 1"]);

    deliver(&console, &[delivery(1, sample::log("one"))]);
    screen.print("two\n");
    screen.set_status(Some("load 2".to_owned()));
    let lines = flushed(&screen, &memory);
    assert_eq!(lines.len(), 4, "{lines:?}");
    assert!(lines[1].contains("one"));
    assert_eq!(lines[2..], ["two", "load 2"]);

    screen.set_status(None);
    screen.print("Stopped.\n");
    assert_eq!(flushed(&screen, &memory)[3..], ["Stopped.", ""]);
}

#[test]
fn the_status_line_is_cut_to_the_width() {
    let (screen, memory) = terminal(10);
    screen.set_status(Some("0123456789abc".to_owned()));
    assert_eq!(flushed(&screen, &memory), ["01234567…"]);
}

#[test]
fn only_a_terminal_has_a_status_line() {
    let (screen, memory) = screen();
    assert!(!screen.shows_status());
    screen.set_status(Some("load 1".to_owned()));
    assert_eq!(flushed(&screen, &memory), [""]);
}

#[test]
fn the_last_clone_removes_the_status_line() {
    let (screen, memory) = terminal(40);
    screen.set_status(Some("load 1".to_owned()));
    block_on(screen.flush());
    drop(screen);
    for _ in 0..1_000_000 {
        if shown(&memory.text()) == [""] {
            return;
        }
        std::thread::yield_now();
    }
    panic!("still visible: {:?}", memory.text());
}

#[test]
fn a_burst_of_messages_is_complete_and_in_order() {
    let (screen, memory) = terminal(40);
    let lines: Vec<String> = (0..20_000).map(|number| format!("message {number}\n")).collect();
    // The output is blocked meanwhile.
    memory.while_locked(|| lines.iter().for_each(|line| screen.print(line)));
    block_on(screen.flush());
    assert!(memory.text() == lines.concat());
}

#[test]
fn a_message_does_not_overtake_an_event() {
    let (screen, memory) = terminal(40);
    let console = Console::new(screen.clone()).with_colour(Colour::Never);
    let batch = [delivery(1, sample::log("third"))];
    let mut delivering = console.deliver(&batch);
    memory.while_locked(|| {
        // The thread waits in the first message, so the second one stays in the queue.
        screen.print("first\n");
        screen.set_status(None);
        screen.print("second\n");
        assert!((&mut delivering).now_or_never().is_none());
        screen.print("fourth\n");
    });
    let lines = flushed(&screen, &memory);
    assert!(lines[2].contains("third"), "{lines:?}");
    assert_eq!([&lines[0], &lines[1], &lines[3]], ["first", "second", "fourth"]);
}

#[test]
fn a_single_message_is_written_without_a_flush() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    let screen = Screen::new(Output::nowhere(), Output::new("pipe", writer)).expect("a thread");
    screen.print("Monitoring.\n");
    assert_eq!(BufReader::new(reader).lines().next().expect("a line").expect("readable"), "Monitoring.");
}
