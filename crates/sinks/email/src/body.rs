//! The plain text and the HTML of a message.
//!
//! Mail programs ignore most style sheets, so each element has its own style. Outlook needs tables for the layout.

use tidegate_chat::{Message, Part, escape_html};

const FONT: &str = "font-family:-apple-system,'Segoe UI',Roboto,Helvetica,Arial,sans-serif";
const LABEL: &str = "margin:16px 0 2px;font-size:13px;font-weight:600;color:#59636e";
const CODE: &str = "padding:1px 4px;border-radius:4px;background:#eff1f3;font-size:14px;white-space:pre-wrap";
const BUTTON: &str = "display:inline-block;margin:0 8px 8px 0;padding:10px 18px;border:1px solid #0b5cad;\
                      border-radius:6px;color:#0b5cad;font-weight:600;text-decoration:none";

pub(crate) fn plain(message: &Message) -> String {
    let lines = |lines: Vec<String>| lines.join("\n");
    let mut paragraphs = vec![message.headline(), lines(message.fields.iter().map(Part::plain_text).collect())];
    paragraphs.extend(message.texts.iter().map(Part::plain_text));
    paragraphs.push(lines(message.links.iter().map(|link| format!("{}: {}", link.title, link.url)).collect()));
    paragraphs.extend(message.guide_command.iter().map(|command| format!("Guide: {command}")));
    paragraphs.push(message.footer.clone());
    paragraphs.retain(|paragraph| !paragraph.is_empty());
    paragraphs.join("\n\n")
}

pub(crate) fn html(message: &Message) -> String {
    let section = |title: &str, html: &str| format!("<div style=\"{LABEL}\">{title}</div>\n<div>{html}</div>");
    let parts = message.fields.iter().chain(&message.texts);
    let mut sections: Vec<String> = parts.map(|part| section(part.title, &with_code(part))).collect();
    if let Some(command) = &message.guide_command {
        sections.push(section("Guide", &format!("<code style=\"font-size:14px\">{}</code>", escaped(command))));
    }
    let button = |title: &str, url: &str| format!("<a href=\"{}\" style=\"{BUTTON}\">{title}</a>", escaped(url));
    let buttons: Vec<String> = message.links.iter().map(|link| button(link.title, &link.url)).collect();
    format!(
        r#"<!DOCTYPE html>
<html lang="en">
<head><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1"></head>
<body style="margin:0;padding:0;background:#ffffff">
<table role="presentation" width="100%" cellpadding="0" cellspacing="0" style="max-width:640px;table-layout:fixed">
<tr><td style="padding:16px;border-top:6px solid #{color:06x};{FONT};font-size:16px;line-height:1.45;color:#1f2328;overflow-wrap:break-word">
<div style="font-weight:700"><span style="color:#{color:06x}">&#9679;</span> {status}</div>
<h1 style="margin:4px 0 0;font-size:20px;line-height:1.3">{title}</h1>
{sections}
<div style="margin-top:20px">{buttons}</div>
<div style="margin-top:12px;padding-top:12px;border-top:1px solid #d1d9e0;font-size:12px;color:#59636e">{footer}</div>
</td></tr>
</table>
</body>
</html>"#,
        color = message.color,
        status = escaped(&message.status),
        title = escaped(&message.title),
        sections = sections.join("\n"),
        buttons = buttons.join("\n"),
        footer = escaped(&message.footer),
    )
}

/// Escapes the text of a part, and formats its code.
fn with_code(part: &Part) -> String {
    let spans = part.spans().into_iter().map(|span| {
        let html = escaped(span.text);
        if span.is_code { format!("<code style=\"{CODE}\">{html}</code>") } else { html }
    });
    spans.collect()
}

/// Escapes a text for an element or an attribute in double quotes, and keeps its line breaks.
fn escaped(text: &str) -> String {
    let mut html = String::with_capacity(text.len());
    for letter in text.chars() {
        match (letter, escape_html(letter)) {
            (_, Some(entity)) => html.push_str(entity),
            ('"', _) => html.push_str("&quot;"),
            ('\n', _) => html.push_str("<br>\n"),
            _ => html.push(letter),
        }
    }
    html
}
