//! A console sink for tidegate: readable text for people, or JSON lines for programs.
//!
//! A [`Console`] prints to a [`Screen`], usually standard output. A program can share the screen to print its own
//! [messages](Screen::print) and a [status line](Screen::set_status) that updates in place, without breaking up the
//! events.
//!
//! ```
//! use tidegate_sink::Sink;
//! use tidegate_sink_console::{Colour, Console, Screen};
//!
//! let screen = Screen::standard()?;
//! screen.print("Monitoring this machine.\n");
//! let console = Console::new(screen.clone()).with_colour(Colour::Never);
//! assert_eq!(&**console.profile().destination(), "stdout");
//! # Ok::<(), std::io::Error>(())
//! ```
//!
//! # Text
//! Each event of an issue is a block that ends with an empty line:
//! ```text
//! 2026-11-24 03:02:00 UTC  OPEN     warning      Disk over 80 % full at /var on node a
//!     cause     412.3 GiB of 500.0 GiB used (82.5 %, limit 80 %) at /var on node a.
//!     remedy    Delete what is not needed, or move to a larger disk.
//!     guide     tidegate guide disk-usage
//!     measured  tidegate.disk_usage     82.5 % (limit 80 %)
//!               system.filesystem.used  412.3 GiB
//!               system.filesystem.size  500.0 GiB
//!     since     2026-11-24 03:02:00 UTC
//!     issue     disk-usage, episode 71c60a9df218
//! ```
//!
//! | state | meaning |
//! |---|---|
//! | `OPEN` | the first event of the issue on this console |
//! | `UPDATED` | the issue is still open, with new data |
//! | `REMINDER` | the issue is still open after `repeat_interval` |
//! | `STALE` | the issue is still open, without recent measurements |
//! | `CLOSED` | the issue is closed |
//!
//! The episode is the last group of its ID. A notification, log record or metric sample takes one line. Control
//! characters are [escaped](escape) everywhere.
//!
//! # JSON lines
//! Each line is the JSON form of one [`Event`](tidegate_event::Event). Control characters are written as `\uXXXX`.
//! Lines may repeat after a failed write: an issue event is identified by `episode` and `sequence`, a notification by
//! `id` and `revision`.
//!
//! # Limits
//! Text is wrapped by the number of its characters, so the terminal may wrap a line with wide characters once more.
//! Times are in UTC.
#![cfg_attr(not(test), warn(clippy::unwrap_used, clippy::expect_used, clippy::panic))]

mod colour;
mod config;
mod console;
mod escape;
mod output;
mod registration;
mod screen;
mod text;

pub use colour::Colour;
pub use config::{ConsoleConfig, Format};
pub use console::Console;
pub use escape::{escape, escape_json};
pub use output::Output;
pub use registration::{registration, registration_with, registration_with_overrides};
pub use screen::Screen;
