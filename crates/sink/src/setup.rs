/// The questions of `tidegate init` for a sink, and the keys that it writes. See [`Registration`](crate::Registration).
#[derive(Debug, Clone)]
pub struct Setup {
    keys: String,
    #[doc(hidden)]
    pub destination: Option<&'static str>,
    #[doc(hidden)]
    pub is_destination_private: bool,
    #[doc(hidden)]
    pub secret: Option<SecretQuestion>,
    #[doc(hidden)]
    pub is_secret_shared: bool,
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
            destination: None,
            is_destination_private: false,
            secret: None,
            is_secret_shared: false,
        }
    }

    /// Adds the question for `{destination}`, such as `ID of the Slack channel, such as C0123456789`. On the command line,
    /// the answer follows the name of the sink: `--integration slack=C0123456789`.
    pub fn with_destination(mut self, question: &'static str) -> Self {
        self.destination = Some(question);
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

    /// Returns the keys with the TOML values `destination` and `secret`. Each line ends with a line break.
    #[doc(hidden)]
    pub fn keys(&self, destination: &str, secret: &str) -> String {
        let fill = |line: &str| {
            // The values are never searched for placeholders.
            let parts: Vec<String> = line.split("{destination}").map(|part| part.replace("{secret}", secret)).collect();
            parts.join(destination) + "\n"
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
}
