use tokio::sync::watch;

/// A click on a button in Slack, and the reaction of the app. Clones are the same click.
#[derive(Debug, Clone, Default)]
pub struct SlackClick(watch::Sender<Reaction>);

#[derive(Debug, Default)]
struct Reaction {
    is_answered: bool,
    reply: Option<String>,
}

impl SlackClick {
    /// Returns whether the app has answered the envelope. Slack shows an error if that takes more than 3 s.
    pub fn is_answered(&self) -> bool {
        self.0.borrow().is_answered
    }

    /// Returns the last text that the app has shown to the user who clicked.
    pub fn reply(&self) -> Option<String> {
        self.0.borrow().reply.clone()
    }

    /// Waits until the app has answered the envelope and shown a text to the user. Returns the text.
    pub async fn wait_for_reply(&self) -> String {
        // Fails only without a sender, which is in `self`.
        let _ = self.0.subscribe().wait_for(|reaction| reaction.is_answered && reaction.reply.is_some()).await;
        self.reply().unwrap_or_default()
    }

    pub(super) fn set_answered(&self) {
        self.0.send_modify(|reaction| reaction.is_answered = true);
    }

    pub(super) fn set_reply(&self, text: &str) {
        self.0.send_modify(|reaction| reaction.reply = Some(text.to_owned()));
    }
}
