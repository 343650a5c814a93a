//! The trouble of an open issue, together with the words that people have given it.

use tidegate_event::Name;
use tidegate_event::internal::{Sign, Trouble};

/// The part of an open issue that a plan reads.
#[derive(Debug, Clone, Default)]
pub(crate) struct Statement {
    pub(crate) trouble: Trouble,
    pub(crate) custom: Option<Custom>,
    /// Whether it is about a node of the alert that shows the plan.
    pub(crate) is_near: bool,
}

/// Words from the configuration, a wrapper, or a detector that states no trouble. They may say to start or restart a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Custom {
    /// They stand before or after the built-in remedy.
    Added(Name),
    /// They are the whole remedy, and so decide on the start.
    Replaced(Name),
}

impl Statement {
    pub(crate) fn built_in(trouble: &Trouble) -> Self {
        Self { trouble: trouble.clone(), ..Self::default() }
    }

    /// Creates the statement of a finding with this `remedy`.
    pub(crate) fn new(trouble: &Trouble, remedy: &Name) -> Self {
        let written = super::remedy(trouble);
        let custom = match remedy.split_once(&*written).filter(|_| !written.is_empty()) {
            Some(("", "")) => None,
            Some((before, after)) => {
                // A wrapper can end the last sentence, if that ends with a command.
                let added = format!("{} {}", before.trim(), after.trim_start_matches('.').trim());
                Some(Custom::Added(added.trim().into()))
            }
            None => Some(Custom::Replaced(remedy.clone())),
        };
        Self { custom, ..Self::built_in(trouble) }
    }

    pub(super) fn names(&self) -> impl Iterator<Item = &Name> {
        self.trouble.nodes.iter()
    }

    /// Returns the node to which its repair applies, if that is exactly one.
    pub(super) fn node(&self) -> Option<&Name> {
        let [node] = self.trouble.nodes.as_slice() else { return None };
        (self.trouble.sign != Sign::Outage).then_some(node)
    }

    /// Returns whether its alert is about the start of a node.
    pub(super) fn would_start(&self) -> bool {
        !matches!(self.trouble.sign, Sign::Running | Sign::Planned | Sign::Surplus)
    }

    /// Returns whether it is the cause that a node has logged.
    pub(crate) fn is_logged(&self) -> bool {
        use Sign::{Crash, Damage, Refusal, Truncated, Truncation};
        matches!(self.trouble.sign, Crash { .. } | Truncation | Truncated | Refusal | Damage { .. })
    }

    /// Keeps either the built-in or the custom words. `is_restricted`: a ban or a last copy removes all that may start a node.
    pub(super) fn settle(&mut self, is_restricted: bool) {
        let trouble = &mut self.trouble;
        if is_restricted {
            (self.custom, trouble.afterwards, trouble.guess) = (None, None, None);
        } else if let Some(Custom::Replaced(_)) = self.custom {
            *trouble = Trouble::new(trouble.sign.clone(), std::mem::take(&mut trouble.nodes));
        }
    }

    pub(super) fn repairs(&self) -> impl Iterator<Item = &Name> {
        let custom = self.custom.iter().map(|(Custom::Added(text) | Custom::Replaced(text))| text);
        let custom = custom.filter(|_| self.own_text().is_none());
        self.trouble.repair.iter().chain(custom).filter(|text| !text.is_empty())
    }

    /// Returns the whole remedy of an alert without a logged cause. It takes the place of the remaining starts.
    pub(super) fn own_text(&self) -> Option<&Name> {
        let Some(Custom::Replaced(text)) = &self.custom else { return None };
        (!self.is_logged() && !text.is_empty()).then_some(text)
    }

    /// Returns the nodes whose start the custom words describe.
    pub(super) fn nodes_with_custom_start(&self) -> &[Name] {
        // The words of the gossip's alert do not know the cause that its node has logged.
        match self.custom {
            Some(Custom::Replaced(_)) if self.is_logged() => &self.trouble.nodes,
            _ => &[],
        }
    }
}
