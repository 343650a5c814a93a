//! Renders Markdown as plain text.

use pulldown_cmark::{Event, Tag, TagEnd};
use textwrap::{Options, WordSplitter};

use crate::{RECOVERY, markdown};

/// The longest line of a paragraph, in characters.
const WIDTH: usize = 80;

pub(crate) fn render(source: &str) -> String {
    let mut writer = Writer::default();
    markdown::parse(source).for_each(|event| writer.write(event));
    format!("{}\n", writer.output.trim_end())
}

#[derive(Default)]
struct Writer {
    output: String,
    /// The text of the current block.
    text: String,
    /// The next number of each open list; `None` for bullets.
    lists: Vec<Option<u64>>,
    /// The marker of each open list item. It becomes blanks after the first line.
    markers: Vec<String>,
    /// The target of the open link, and the start of its text.
    link: Option<(String, usize)>,
}

impl Writer {
    fn write(&mut self, event: Event<'_>) {
        match event {
            Event::Text(text) | Event::InlineHtml(text) => self.text.push_str(&text),
            Event::Code(code) => self.text.extend(["`", &code, "`"]),
            Event::SoftBreak | Event::HardBreak => self.text.push(' '),
            Event::Start(tag) => self.start(tag),
            Event::End(tag) => self.end(tag),
            _ => {}
        }
    }

    fn start(&mut self, tag: Tag<'_>) {
        match tag {
            Tag::List(first) => {
                self.wrap();
                self.lists.push(first);
            }
            Tag::Item => {
                let marker = match self.lists.last_mut() {
                    Some(Some(number)) => {
                        *number += 1;
                        format!("{}. ", *number - 1)
                    }
                    _ => "- ".to_owned(),
                };
                self.markers.push(marker);
            }
            Tag::CodeBlock(_) => {
                self.wrap();
                self.end_block();
            }
            Tag::Link { dest_url, .. } => self.link = Some((dest_url.into_string(), self.text.len())),
            Tag::TableCell if !self.text.is_empty() => self.text.push_str(" | "),
            _ => {}
        }
    }

    fn end(&mut self, tag: TagEnd) {
        match tag {
            TagEnd::Paragraph | TagEnd::Heading(_) | TagEnd::Table => {
                self.wrap();
                self.end_block();
            }
            TagEnd::List(_) => {
                self.lists.pop();
                self.end_block();
            }
            TagEnd::Item => {
                self.wrap();
                self.markers.pop();
            }
            TagEnd::CodeBlock => {
                self.indent();
                self.end_block();
            }
            TagEnd::TableHead | TagEnd::TableRow => self.indent(),
            TagEnd::Link => self.end_link(),
            _ => {}
        }
    }

    /// Adds the target of a link, unless its text is the same.
    fn end_link(&mut self) {
        let Some((target, start)) = self.link.take() else { return };
        let target = target.trim_start_matches('#');
        if target == RECOVERY {
            self.text.extend([" (`tidegate guide ", RECOVERY, "`)"]);
        } else if self.text.get(start..).is_some_and(|text| text.trim_matches('`') != target) {
            self.text.extend([" (see ", target, ")"]);
        }
    }

    /// Writes the current text in lines of at most `WIDTH` characters.
    fn wrap(&mut self) {
        let width = WIDTH.saturating_sub(self.markers.concat().len());
        // Commands and URLs stay whole.
        let options = Options::new(width).break_words(false).word_splitter(WordSplitter::NoHyphenation);
        let text = std::mem::take(&mut self.text).split_whitespace().collect::<Vec<_>>().join(" ");
        for line in textwrap::fill(&text, options).lines() {
            self.line(line);
        }
    }

    /// Writes the current text indented and without wrapping, so that commands can be copied.
    fn indent(&mut self) {
        for line in std::mem::take(&mut self.text).lines() {
            self.line(&format!("    {line}"));
        }
    }

    fn line(&mut self, line: &str) {
        let line = self.markers.concat() + line;
        self.output.extend([line.trim_end(), "\n"]);
        for marker in &mut self.markers {
            *marker = " ".repeat(marker.len());
        }
    }

    /// Separates the next block by one empty line.
    fn end_block(&mut self) {
        if !self.output.is_empty() && !self.output.ends_with("\n\n") {
            self.output.push('\n');
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn renders_lists_commands_links_and_tables() {
        let source = "\
**Stop** the [node](sources/host.md#limits), as for [`gc-pause`](#gc-pause).

1. [Free some space](#disk-usage). The database stops when its disk is full,
   so begin with `old` logs:
   ```sh
   df -h
   ```
2. Wait.
   - a

| key | value |
|---|---|
| a | 1 |
";
        let expected = "\
Stop the node (see docs/sources/host.md in the repository), as for `gc-pause`.

1. Free some space (see disk-usage). The database stops when its disk is full,
   so begin with `old` logs:

       df -h

2. Wait.
   - a

    key | value
    a | 1
";
        assert_eq!(render(source), expected);
    }
}
