//! Reads the route tree.

use std::collections::BTreeMap;
use std::rc::Rc;

use crate::duration::{self, HOUR, MINUTE, SECOND};
use crate::error::Result;
use crate::field::Field;
use crate::matcher::{self, Matcher};

pub(crate) struct Route<'a> {
    pub(crate) field: Field<'a>,
    pub(crate) matchers: Vec<Matcher>,
    pub(crate) continues: bool,
    pub(crate) options: Options<'a>,
    pub(crate) mute_intervals: Vec<Field<'a>>,
    pub(crate) active_intervals: Vec<Field<'a>>,
    pub(crate) children: Vec<Self>,
}

/// The settings that a route inherits from its parent.
#[derive(Clone)]
pub(crate) struct Options<'a> {
    pub(crate) receiver: &'a str,
    /// `None` for a message for each alert.
    pub(crate) group_by: Option<Rc<[&'a str]>>,
    pub(crate) group_wait: u64,
    pub(crate) group_interval: u64,
    pub(crate) repeat_interval: u64,
}

impl<'a> Route<'a> {
    pub(crate) fn root(field: Field<'a>, receivers: &BTreeMap<&str, Field<'_>>) -> Result<Self> {
        let receiver = field.require("receiver")?.text()?;
        let defaults = Options {
            receiver,
            group_by: Some(Rc::new([])),
            group_wait: 30 * SECOND,
            group_interval: 5 * MINUTE,
            repeat_interval: 4 * HOUR,
        };
        let root = Self::read(field, defaults, receivers)?;
        if !root.matchers.is_empty() {
            return Err(root.field.error("found matchers in the top route; move them to an entry of `routes`"));
        }
        Ok(root)
    }

    fn read(field: Field<'a>, mut options: Options<'a>, receivers: &BTreeMap<&str, Field<'_>>) -> Result<Self> {
        if let Some(receiver) = field.get("receiver")? {
            receiver.look_up("receiver", receivers)?;
            options.receiver = receiver.text()?;
        }
        if let Some(labels) = field.read("group_by", Field::texts)? {
            options.group_by = (!labels.contains(&"...")).then(|| labels.into());
        }
        options.group_wait = field.read("group_wait", duration::read)?.unwrap_or(options.group_wait);
        options.group_interval = field.read("group_interval", duration::read)?.unwrap_or(options.group_interval);
        options.repeat_interval = field.read("repeat_interval", duration::read)?.unwrap_or(options.repeat_interval);
        let children = field.list("routes")?.into_iter().map(|child| Self::read(child, options.clone(), receivers));
        Ok(Self {
            matchers: matcher::read(&field, "")?,
            continues: field.read("continue", Field::flag)?.unwrap_or(false),
            mute_intervals: field.list("mute_time_intervals")?,
            active_intervals: field.list("active_time_intervals")?,
            children: children.collect::<Result<_>>()?,
            options,
            field,
        })
    }

    pub(crate) fn has_intervals(&self) -> bool {
        !self.mute_intervals.is_empty() || !self.active_intervals.is_empty()
    }
}
