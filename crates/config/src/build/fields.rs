//! The keys that a sink declares for an integration and its routes, such as `channel` or `priority`.

use std::collections::BTreeMap;
use std::ops::Range;

use serde::Deserialize;
use tidegate_event::Severity;
use tidegate_sink::{Field, Shape};
use tidegate_template::{FieldTemplate, MentionTemplate};

use crate::Section;
use crate::configured_sink::{FieldTemplates, TemplateTable, Value};
use crate::read::text_of;
use crate::tree::{self, Node};

type Table = BTreeMap<String, String>;

#[derive(Deserialize)]
struct BySeverity {
    info: Option<String>,
    warning: Option<String>,
    error: Option<String>,
    critical: Option<String>,
}

/// Reads the fields that an integration or a route sets.
pub(super) fn read(section: &Section<'_>, declared: &[Field]) -> FieldTemplates {
    declared.iter().filter_map(|field| Some((field.key, value(section, field)?))).collect()
}

/// Returns the templates in `text` that contain mentions.
pub(super) fn text_mentions(section: &Section<'_>, declared: &[Field]) -> Vec<MentionTemplate> {
    let find =
        declared.iter().find_map(|field| if let Shape::Mentions { find } = field.shape { Some(find) } else { None });
    // The errors of these templates are already recorded.
    let compile = |key| MentionTemplate::new(key, &text_of(section.find(key)?).ok()??, find?).ok();
    let keys = ["text.summary", "text.cause", "text.remedy"];
    let templates = keys.into_iter().filter_map(compile).filter(MentionTemplate::has_mentions);
    templates.map(|template| template.with_external_url(&section.external_url)).collect()
}

fn value(section: &Section<'_>, field: &Field) -> Option<Value> {
    let compile = |source: &String| {
        let template =
            FieldTemplate::new(field.key, source).map_err(|error| section.refuse_at(field.key, error)).ok()?;
        Some(template.with_external_url(&section.external_url).with_address(crate::audience::is_address(field)))
    };
    let compile_table = |table: &Table| -> Option<TemplateTable> {
        table.iter().map(|(name, source)| Some((name.clone(), compile(source)?))).collect()
    };
    match field.shape {
        Shape::Text { is_valid } => {
            let template = compile(&section.common(field.key)?)?.with_check(is_valid);
            if let Some(text) = template.literal().filter(|text| !text.is_empty() && !is_valid(text)) {
                section.refuse_at(field.key, format!("`{}` is {text:?}; it must be {}", field.key, field.expected));
            }
            Some(Value::Text(template))
        }
        Shape::List => {
            section.common::<Vec<String>>(field.key)?.iter().map(compile).collect::<Option<_>>().map(Value::List)
        }
        Shape::Map => compile_table(&section.common(field.key)?).map(Value::Map),
        Shape::Tables { is_valid } => {
            let tables: Vec<Table> = section.common(field.key)?;
            for (index, table) in tables.iter().enumerate().filter(|(_, table)| !is_valid(table)) {
                let message =
                    format!("entry {} of `{}` is {table:?}; it must have {}", index + 1, field.key, field.expected);
                section.refuse_at(field.key, message);
            }
            let tables = tables.iter().map(compile_table).collect::<Option<_>>()?;
            Some(Value::Tables { tables, is_valid })
        }
        Shape::Mentions { find } => mentions(section, field, find),
    }
}

fn mentions(section: &Section<'_>, field: &Field, find: fn(&str) -> Vec<Range<usize>>) -> Option<Value> {
    let is_table = |node: &Node| matches!(&node.value, tree::Value::Table(table) if table.get("env").is_none());
    let sources = if section.find(field.key).is_some_and(is_table) {
        let BySeverity { info, warning, error, critical } = section.common(field.key)?;
        vec![
            (Severity::Critical, critical),
            (Severity::Error, error),
            (Severity::Warning, warning),
            (Severity::Info, info),
        ]
    } else {
        vec![(Severity::Info, Some(section.common(field.key)?))]
    };
    let compile = |(severity, source): (Severity, Option<String>)| {
        let source = source?;
        let template = MentionTemplate::new(field.key, &source, find);
        let template = template.map_err(|error| section.refuse_at(field.key, error)).ok()?;
        if !template.has_mentions() && !source.is_empty() {
            let message =
                format!("`{}` is {source:?}, which mentions nobody; it must contain {}", field.key, field.expected);
            section.refuse_at(field.key, message);
        }
        Some((severity, template.with_external_url(&section.external_url)))
    };
    Some(Value::Mentions(sources.into_iter().filter_map(compile).collect()))
}
