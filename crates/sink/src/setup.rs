/// The questions of `tidegate init` for a sink, and the keys that it writes. See [`Registration`](crate::Registration).
#[derive(Debug, Clone)]
pub struct Setup {
    keys: String,
    destination_parts: usize,
    #[doc(hidden)]
    pub destination: Option<&'static str>,
    #[doc(hidden)]
    pub is_destination_private: bool,
    #[doc(hidden)]
    pub secret: Option<SecretQuestion>,
    #[doc(hidden)]
    pub is_secret_shared: bool,
    #[doc(hidden)]
    pub role: SinkRole,
}

/// How the alerts of a sink reach people. `tidegate init` chooses the routes by it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
#[non_exhaustive]
pub enum SinkRole {
    /// People read its messages, as in a chat or by email. It receives all alerts at once.
    Chat,
    /// It pages the person on call. Next to a chat, it receives only critical alerts at once.
    Pager,
    /// It may only store alerts, so no pager waits for it.
    #[default]
    Other,
}

/// The question for the secret of a sink.
#[doc(hidden)]
#[derive(Debug, Clone, Copy)]
pub struct SecretQuestion {
    pub question: &'static str,
    pub suffix: &'static str,
    sample: &'static str,
}

impl Setup {
    /// Creates a setup without questions. `keys` are the lines of TOML that follow `name` and `sink`. In them,
    /// `{destination}` and `{secret}` stand for the answers, including their quotes.
    pub fn new(keys: impl Into<String>) -> Self {
        Self {
            keys: keys.into(),
            destination_parts: 1,
            destination: None,
            is_destination_private: false,
            secret: None,
            is_secret_shared: false,
            role: SinkRole::Other,
        }
    }

    /// Adds the question for `{destination}`, such as `ID of the Slack channel, such as C0123456789`. On the command line,
    /// the answer follows the name of the sink: `--integration slack=C0123456789`.
    pub fn with_destination(mut self, question: &'static str) -> Self {
        self.destination = Some(question);
        self
    }

    /// Declares that the destination has `count` parts, separated by commas. In the keys, `{1}`, `{2}` and so on stand for
    /// them, at most one in a line. The last part may contain commas.
    pub fn with_destination_parts(mut self, count: usize) -> Self {
        self.destination_parts = count.max(1);
        self
    }

    /// Declares that the destination may contain a secret. Only its owner can then read the configuration file.
    pub fn with_private_destination(mut self) -> Self {
        self.is_destination_private = true;
        self
    }

    /// Adds the question for `{secret}`. The answer is not shown, and is saved in the file `INTEGRATION-suffix`.
    ///
    /// `sample` is a secret of a valid form, to check the other settings without the real one. In it, `{number}` stands
    /// for twelve digits that differ between integrations.
    pub fn with_secret(mut self, question: &'static str, suffix: &'static str, sample: &'static str) -> Self {
        self.secret = Some(SecretQuestion { question, suffix, sample });
        self
    }

    /// Declares that all integrations with this sink use the same secret, such as the token of a bot.
    pub fn with_shared_secret(mut self) -> Self {
        self.is_secret_shared = true;
        self
    }

    /// Declares how the alerts reach people. Default: [`SinkRole::Other`].
    pub fn with_role(mut self, role: SinkRole) -> Self {
        self.role = role;
        self
    }

    /// Returns the keys with the TOML values `destination` and `secret`. Each line ends with a line break.
    #[doc(hidden)]
    pub fn keys(&self, destination: &str, secret: &str) -> String {
        self.keys_for_answer(destination, str::to_owned, secret)
    }

    /// Returns the [keys](Self::keys) for the answer `destination`. `quote` turns it or its parts into TOML values.
    #[doc(hidden)]
    pub fn keys_for_answer(&self, destination: &str, quote: impl Fn(&str) -> String, secret: &str) -> String {
        let parts: Vec<&str> = destination.splitn(self.destination_parts, ',').map(str::trim).collect();
        let fill = |line: &str| {
            let mut numbered = (0..self.destination_parts).map(|index| (format!("{{{}}}", index + 1), index));
            let (placeholder, value) = match numbered.find(|(placeholder, _)| line.contains(placeholder)) {
                Some((placeholder, index)) => (placeholder, parts.get(index).copied().unwrap_or_default()),
                None => ("{destination}".to_owned(), destination),
            };
            // The values are never searched for placeholders.
            let pieces: Vec<String> = line.split(&placeholder).map(|piece| piece.replace("{secret}", secret)).collect();
            pieces.join(&quote(value)) + "\n"
        };
        self.keys.lines().map(fill).collect()
    }

    /// Returns a secret of a valid form for the integration with this number.
    #[doc(hidden)]
    pub fn sample_secret(&self, number: usize) -> String {
        let sample = self.secret.map_or("", |secret| secret.sample);
        sample.replace("{number}", &format!("{number:012}"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn placeholders_in_answers_stay_text() {
        let setup = Setup::new("to = {destination}\ntoken = {secret}");
        assert_eq!(setup.keys("'{secret}'", "'{destination}'"), "to = '{secret}'\ntoken = '{destination}'\n");
    }

    #[test]
    fn the_last_part_of_a_destination_has_the_rest() {
        let setup = Setup::new("host = {1}\nto = [{2}]").with_destination_parts(2);
        let keys = |answer| setup.keys_for_answer(answer, |text| format!("'{text}'"), "");
        assert_eq!(keys("{2}, b,c"), "host = '{2}'\nto = ['b,c']\n");
        assert_eq!(keys("a"), "host = 'a'\nto = ['']\n");
    }
}
