//! The channel of a sink. Slack posts to a name, but edits and searches only by ID.

use std::collections::HashMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use tidegate_base::setting::{SettingError, SettingErrorKind};
use tidegate_sink::{Delivery, Field, FieldValues};

/// The longest name of a channel, in characters.
const MAX_NAME: usize = 80;
/// The most channels whose IDs are kept. Labels can name any number of channels.
const MAX_CHANNELS: usize = 1_000;

const KEY: &str = "channel";

pub(crate) fn field() -> Field {
    let expected = "the ID of a channel, such as \"C0123456789\", or its name, such as \"#ops\"";
    Field::checked_text(KEY, expected, |text| as_channel_id(text).is_some()).with_setting().for_recipients()
}

/// Converts a value of `channel` to one of `channel_id`, which needs the `#`. Returns `None` for a template.
pub(crate) fn as_channel_id(text: &str) -> Option<String> {
    let channel = if is_id(text) || text.starts_with('#') { text.to_owned() } else { format!("#{text}") };
    (!text.contains('{') && (is_id(&channel) || is_name(&channel))).then_some(channel)
}

/// Returns the value of `channel` for a delivery. After the first message, it is `in_receipt`, so that an issue stays in
/// its channel. Only a higher severity selects the channel again, because it may be meant for other people.
pub(crate) fn selected(delivery: &Delivery, fields: &FieldValues, in_receipt: Option<String>) -> Option<String> {
    if delivery.prior.is_some() && !delivery.raises_severity() {
        in_receipt
    } else {
        fields.text(KEY).map(str::to_owned)
    }
}

/// The channels that `channel` has selected, by name. Clones share them.
#[derive(Debug, Clone, Default)]
pub(crate) struct Channels(Arc<Mutex<HashMap<String, Channel>>>);

impl Channels {
    pub(crate) fn get(&self, name: &str) -> Option<Channel> {
        let channel = Channel::new(as_channel_id(name)?).ok()?;
        let mut channels = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if channels.len() > MAX_CHANNELS {
            channels.clear();
        }
        Some(channels.entry(channel.configured.clone()).or_insert(channel).clone())
    }
}

/// Returns the note for the delivery history about a channel that Slack has refused.
pub(crate) fn refusal_note(channel: &str) -> String {
    format!("posted to the default channel, because Slack refused the channel {channel:?}")
}

/// A channel's ID, or its name with `#`. Clones share the ID that Slack has returned for the name.
#[derive(Debug, Clone)]
pub(crate) struct Channel {
    configured: String,
    id: Arc<Mutex<Option<String>>>,
}

/// The relation of an earlier message's channel to a configured one.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Relation {
    Same,
    /// The name may lead to another channel by now, such as in another workspace.
    SameName,
    Former,
}

impl Channel {
    pub(crate) fn new(configured: String) -> Result<Self, SettingError> {
        let id = if is_id(&configured) {
            Some(configured.clone())
        } else if is_name(&configured) {
            None
        } else {
            let message = format!(
                "`channel_id` is {configured:?}; it must be the ID of a channel, such as \"C0123456789\", or its name \
                 with #, such as \"#ops\""
            );
            return Err(SettingError::new(SettingErrorKind::Invalid, "channel_id", message));
        };
        Ok(Self { configured, id: Arc::new(Mutex::new(id)) })
    }

    /// Returns the ID or name in the settings.
    pub(crate) fn configured(&self) -> &str {
        &self.configured
    }

    /// Compares it with the channel `id`, which was configured as `name` when the message was posted.
    pub(crate) fn relation(&self, id: &str, name: Option<&str>) -> Relation {
        match name {
            _ if self.configured == id => Relation::Same,
            _ if is_id(&self.configured) => Relation::Former,
            Some(name) if name != self.configured => Relation::Former,
            // Receipts of earlier versions have no name.
            _ => Relation::SameName,
        }
    }

    pub(crate) fn has_id(&self) -> bool {
        self.lock().is_some()
    }

    /// Returns the ID, or the name until Slack has returned the ID.
    pub(crate) fn id_or_name(&self) -> String {
        self.lock().clone().unwrap_or_else(|| self.configured.clone())
    }

    /// Records the ID for the name. The latest one applies, because a name can move to another channel.
    pub(crate) fn set_id(&self, id: &str) {
        if is_name(&self.configured) && is_id(id) {
            *self.lock() = Some(id.to_owned());
        }
    }

    fn lock(&self) -> MutexGuard<'_, Option<String>> {
        self.id.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

pub(crate) fn is_id(text: &str) -> bool {
    text.starts_with(|first: char| first.is_ascii_uppercase())
        && text.bytes().all(|byte| byte.is_ascii_uppercase() || byte.is_ascii_digit())
}

fn is_name(text: &str) -> bool {
    let is_invalid = |letter: char| letter.is_whitespace() || letter.is_control() || matches!(letter, '#' | ',');
    text.strip_prefix('#')
        .is_some_and(|name| (1..=MAX_NAME).contains(&name.chars().count()) && !name.contains(is_invalid))
}
