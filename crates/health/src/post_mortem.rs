//! The export of an issue as Markdown.

use std::collections::BTreeSet;
use std::fmt::{self, Formatter};
use std::slice;

use chrono::{DateTime, TimeDelta, Utc};
use tidegate_detect::kinds::charts;
use tidegate_event::figure::{reading, span, time};
use tidegate_event::{IssueEvent, text};
use tidegate_router::{Course, Evidence, Mute, Records, RouterError, StoryEntry, TimelineEntry, TimelineKind};

/// The timeline starts this long before the issue, and ends this long after it.
const BEFORE: TimeDelta = TimeDelta::minutes(30);
const AFTER: TimeDelta = TimeDelta::minutes(5);
/// The most rows of a table.
const ROWS: usize = 100;
/// The most values of a metric.
const VALUES: u32 = 30;
const REMEDY: &str = "Suggested remedy";

/// The facts about an issue for a post-mortem or a support ticket. `Display` writes Markdown.
#[derive(Debug)]
pub struct PostMortem {
    last: IssueEvent,
    worst: IssueEvent,
    worst_at: Option<DateTime<Utc>>,
    recipients: String,
    evidence: Evidence,
    story: Vec<StoryEntry>,
    /// The whole timeline of the cluster.
    timeline: Vec<TimelineEntry>,
    now: DateTime<Utc>,
}

impl PostMortem {
    /// Reads the records of the episode that has the event `last`. `mutes` are those in effect `now`.
    ///
    /// # Errors
    /// When the store cannot be read.
    pub async fn read(
        records: &Records,
        last: IssueEvent,
        mutes: &[Mute],
        now: DateTime<Utc>,
    ) -> Result<Self, RouterError> {
        let mut recap = records.recaps(&[last.episode]).await?.remove(&last.episode).unwrap_or_default();
        if !last.is_closed() && recap.worst.is_some() {
            // The current value may not be saved yet.
            recap.observe(&IssueEvent { at: now, ..last.clone() });
        }
        let cluster = last.key.resource().cluster.as_deref().unwrap_or_default();
        Ok(Self {
            worst_at: recap.worst.as_ref().map(|worst| worst.at),
            recipients: String::new(),
            worst: recap.at_worst(last.clone()),
            evidence: records.evidence(last.episode).await?.unwrap_or_default(),
            story: records.stories(slice::from_ref(&last), mutes).await?.pop().unwrap_or_default(),
            timeline: records.timeline(cluster, mutes).await?,
            last,
            now,
        })
    }

    /// Adds a sentence on who was notified, also through a group, or why nobody was.
    #[must_use]
    pub fn with_recipients(self, recipients: String) -> Self {
        Self { recipients, ..self }
    }

    fn end(&self) -> DateTime<Utc> {
        if self.last.is_closed() { self.last.at } else { self.now }
    }

    fn write_summary(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let Self { last, worst, evidence, .. } = self;
        let lasted = last.duration_until(self.now);
        let versions: BTreeSet<_> =
            evidence.nodes.iter().chain(&evidence.changes).filter_map(|node| node.version.as_deref()).collect();
        let facts = [
            ("Highest severity", worst.severity.to_string()),
            ("Began", time(last.began_at())),
            ("Last seen", last.last_seen_at().map(time).unwrap_or_default()),
            ("Duration", if lasted.is_zero() { String::new() } else { span(lasted) }),
            (
                "Worst value",
                worst
                    .value()
                    .map(|value| format!("{}: {}", charts::title_in(last, &value.name), reading(value)))
                    .unwrap_or_default(),
            ),
            ("Opened", time(last.opened_at)),
            ("Resolved", if last.is_closed() { time(last.at) } else { "not yet".to_owned() }),
            ("At its start", evidence.opening.clone()),
            ("At its worst", self.worst_at.map(|at| format!("{} ({})", worst.cause, time(at))).unwrap_or_default()),
            // An acknowledgement repeats the last text with a later time.
            if last.is_closed() {
                ("At its end", format!("{} ({})", last.cause, time(last.at)))
            } else {
                ("Latest state", last.cause.clone())
            },
            ("Recipients", self.recipients.clone()),
            ("Cluster writes", evidence.writes.as_ref().and_then(|writes| self.impact(writes)).unwrap_or_default()),
            (REMEDY, worst.remedy.to_string()),
            ("Database version", Vec::from_iter(versions).join(", ")),
            ("Episode", last.episode.to_string()),
            ("Exported", format!("{} by tidegate {}", time(self.now), env!("CARGO_PKG_VERSION"))),
        ];
        writeln!(f, "# {}\n", escape(&worst.summary))?;
        facts.iter().filter(|(_, text)| !text.is_empty()).try_for_each(|(name, text)| {
            let text = if *name == REMEDY { remedy(text) } else { escape(text) };
            writeln!(f, "- **{name}:** {text}")
        })
    }

    /// Describes the longest time without writes during the issue, or else their range.
    fn impact(&self, writes: &Course) -> Option<String> {
        let lines = writes.points.lines();
        let stops = lines.iter().flat_map(|line| line.split(|(_, rate)| *rate > 0.0));
        let stops = stops.filter_map(|stop| Some((stop.first()?.0, stop.last()?.0)));
        if let Some((from, to)) = stops
            .filter(|(from, to)| to > from && *to >= self.last.began_at() && *from <= self.end())
            .max_by_key(|(from, to)| *to - *from)
        {
            return Some(format!("zero from {} to {} (at least {})", time(from), time(to), span(to - from)));
        }
        let during: Vec<_> =
            lines.into_iter().flatten().filter(|(at, _)| (self.last.began_at()..=self.end()).contains(at)).collect();
        let mut range = [f64::min, f64::max]
            .map(|select| writes.text(during.iter().map(|(_, rate)| *rate).reduce(select).unwrap_or_default()))
            .to_vec();
        range.dedup();
        Some(format!(
            "{} in the measurements from {} to {}",
            range.join(" to "),
            time(during.first()?.0),
            time(during.last()?.0)
        ))
    }

    fn write_timeline(&self, f: &mut Formatter<'_>) -> fmt::Result {
        let is_early = |at: DateTime<Utc>| self.last.began_at() - at > BEFORE;
        let is_late = |at: DateTime<Utc>| at - self.end() > AFTER;
        let of_kind = |kind| self.timeline.iter().filter(move |entry| entry.kind == kind);
        let ends: std::collections::BTreeMap<_, _> =
            of_kind(TimelineKind::Resolved).map(|entry| (entry.episode, entry.at)).collect();
        let related = of_kind(TimelineKind::Opened).filter_map(|start| {
            let end = ends.get(&start.episode).copied();
            let overlaps = start.episode != Some(self.last.episode) && !is_late(start.at) && !end.is_some_and(is_early);
            // The entry of a resolution has the worst state.
            let course = self.timeline.iter().take_while(|_| overlaps).filter(|entry| entry.episode == start.episode);
            let worst = course.max_by_key(|entry| entry.severity)?;
            let severity = worst.severity.map(|severity| severity.to_string()).unwrap_or_default();
            Some([time(start.at), end.map_or("not yet".to_owned(), time), severity, worst.summary.clone()])
        });
        table(f, "Related issues", ["Opened", "Resolved", "Highest severity", "Summary"], related)?;
        let mut entries: Vec<_> =
            self.timeline.iter().filter(|entry| !is_early(entry.at) && !is_late(entry.at)).collect();
        let is_own = |entry: &TimelineEntry| entry.episode == Some(self.last.episode);
        // The entries of other issues and the notifications are the first to be left out.
        entries.sort_by_cached_key(|entry| (!is_own(entry), entry.name.is_some()));
        let listed = entries.len().min(ROWS);
        entries[..listed].sort_by_key(|entry| (entry.at, entry.kind));
        let entries = entries.into_iter().map(|entry| {
            let text = match &entry.details {
                _ if is_own(entry) && entry.kind == TimelineKind::Opened && !self.evidence.opening.is_empty() => {
                    self.evidence.opening.clone()
                }
                Some(details) => format!("{} ({details})", entry.summary),
                None => entry.summary.clone(),
            };
            [time(entry.at), entry.kind.label().to_owned(), text]
        });
        let updates = self.evidence.updates.iter().map(|one| [time(one.at), one.summary.clone(), one.remedy.clone()]);
        table(f, "How the problem changed", ["Time", "Summary", REMEDY], updates)?;
        table(f, "Timeline", ["Time", "Event", "Description"], entries)
    }

    fn write_values(&self, f: &mut Formatter<'_>, course: &Course) -> fmt::Result {
        let mut points = course.points.clone();
        points.thin(VALUES);
        let rows =
            |line: Vec<_>| line.into_iter().map(|(at, value)| [time(at), course.text(value)]).collect::<Vec<_>>();
        let rows =
            points.lines().into_iter().map(rows).collect::<Vec<_>>().join(&["…".to_owned(), "no data".to_owned()]);
        table(
            f,
            &format!("Measurements: {}", charts::title_in(&self.last, &course.metric)),
            ["Time", "Value"],
            rows.into_iter(),
        )
    }

    fn write_log(&self, f: &mut Formatter<'_>) -> fmt::Result {
        writeln!(f, "\n## Log lines\n")?;
        if self.evidence.lines.is_empty() {
            writeln!(f, "No log lines were saved with this issue.")?;
        }
        // Unlike a fenced block, an indented one cannot be ended by its content.
        for line in &self.evidence.lines {
            let level = line.level.map(|level| format!("{level:?}")).unwrap_or_default();
            let node = line.resource.node.as_deref().unwrap_or_default();
            writeln!(f, "    {}", text::line(&format!("{} {node} {level} {}", time(line.at), line.message), 1_000))?;
            for part in line.exception.iter().flat_map(|exception| exception.lines()) {
                writeln!(f, "        {}", text::line(part, 1_000))?;
            }
        }
        Ok(())
    }
}

impl fmt::Display for PostMortem {
    fn fmt(&self, f: &mut Formatter<'_>) -> fmt::Result {
        self.write_summary(f)?;
        let Evidence { nodes, changes, .. } = &self.evidence;
        for (title, nodes) in [("Nodes", nodes), ("Node changes", changes)] {
            let rows = nodes.iter().map(|node| {
                [
                    time(node.at),
                    node.name.to_string(),
                    node.state.clone(),
                    node.version.as_deref().unwrap_or_default().to_owned(),
                ]
            });
            table(f, title, ["Time", "Node", "State", "Version"], rows)?;
        }
        self.write_timeline(f)?;
        let story = self.story.iter().map(|entry| [time(entry.at), entry.to_string()]);
        table(f, "Notifications and responses", ["Time", "Event"], story)?;
        self.evidence.courses().try_for_each(|course| self.write_values(f, course))?;
        self.write_log(f)
    }
}

/// Writes a section with a table, unless it has no rows.
fn table<const N: usize>(
    f: &mut Formatter<'_>,
    title: &str,
    head: [&str; N],
    rows: impl Iterator<Item = [String; N]>,
) -> fmt::Result {
    let mut rows = rows.peekable();
    if rows.peek().is_none() {
        return Ok(());
    }
    writeln!(f, "\n## {}\n\n| {} |\n|{}", escape(title), head.join(" | "), "---|".repeat(N))?;
    for row in rows.by_ref().take(ROWS) {
        let cells =
            row.iter().zip(head).map(|(cell, name)| if name == REMEDY { remedy_cell(cell) } else { escape(cell) });
        writeln!(f, "| {} |", cells.collect::<Vec<_>>().join(" | "))?;
    }
    match rows.count() {
        0 => Ok(()),
        rest => writeln!(f, "\n{rest} more rows are left out."),
    }
}

/// Makes a text one line without Markdown or HTML.
fn escape(words: &str) -> String {
    text::cut_escaped(&text::line(words, 2_000), 4_000, escape_letter)
}

fn escape_letter(letter: char) -> Option<&'static str> {
    const ESCAPED: [&str; 11] = [r"\\", r"\`", r"\*", r"\_", r"\[", r"\]", r"\<", r"\|", r"\&", r"\~", r"\$"];
    match letter {
        '\n' | '\t' => Some(" "),
        _ => ESCAPED.into_iter().find(|escaped| escaped.ends_with(letter)),
    }
}

/// Makes a remedy one line whose only Markdown is its code.
fn remedy(words: &str) -> String {
    text::cut_with_code(words, 4_000, escape_letter, |_| None)
}

/// Formats a remedy for a table, where `|` ends a cell even in code.
fn remedy_cell(words: &str) -> String {
    // Renderers differ on whether `\\|` ends a cell, so code cannot contain `\|`.
    if text::cut(words, words.len()).contains(r"\|") {
        return escape(words);
    }
    text::cut_with_code(words, 4_000, escape_letter, |letter| (letter == '|').then_some(r"\|"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_code_of_a_remedy_is_markdown() {
        let words = "<b> `a_b | c` [d]\n`e\nf`";
        assert_eq!(remedy(words), r"\<b> `a_b | c` \[d\] \`e f\`");
        assert_eq!(remedy_cell(words), r"\<b> `a_b \| c` \[d\] \`e f\`");
        assert_eq!(remedy_cell(r"`a\|<b>`"), r"\`a\\\|\<b>\`");
    }

    #[test]
    fn a_command_is_never_cut() {
        assert_eq!(remedy(&format!("Run `rm /{}`", "x".repeat(5_000))), "Run …");
    }
}
