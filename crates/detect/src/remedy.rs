//! Remedies with commands that name the real node and subject.

mod form;

use std::fmt::Write as _;
use std::sync::Arc;

use foldhash::HashSet;
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use tidegate_event::fleet;
use tidegate_event::internal::{Part, Pod, Sign, Trouble};
use tidegate_event::{Labels, Name, Resource, Sample};

pub(crate) use self::form::{Form, MAX_UNNUMBERED, with_note};
use crate::Condition;

/// The metric that is 1 if a node is polled over TLS, and 0 otherwise.
const TLS: &str = "kurrentdb.tls";
/// The characters that are encoded in a segment of a path: all but the unreserved ones.
const SEGMENT: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_').remove(b'~');
/// The most nodes without TLS that are remembered.
const MAX_NODES: usize = fleet::MAX_NODES;

/// The name in a text for a node whose log has none.
pub(crate) const THE_NODE: &str = "the node";

pub(crate) const NEW_LICENSE: &str =
    "Request a new license key from Kurrent, and set it as LicenseKey under Licensing on each node.";

/// The exception of a server whose heap is full. The server can wrap it in those about damaged files.
pub const OUT_OF_MEMORY: &str = "OutOfMemoryException";
/// The advice for a full heap. With a higher limit but no memory for it, the kernel would kill the server. A replica with its own
/// limit would seem to have more memory.
pub(crate) const MORE_MEMORY: &str =
    "Give the node more memory, or all nodes a higher heap limit if they have memory to spare.";

/// The conditions of a scavenge. Each node begins a new chunk, and exits if it has no room for that.
pub const SCAVENGE_NEEDS: &str = "needs at least 1 GiB free on each node, and no running backup";
/// The bytes in [`SCAVENGE_NEEDS`].
pub const SCAVENGE_ROOM: f64 = 1024.0 * 1024.0 * 1024.0;

/// A function that writes a remedy.
pub(crate) type WriteRemedy = fn(&Target<'_>) -> String;

/// The recommended action of a detector.
#[derive(Debug, Clone)]
pub(crate) enum Remedy {
    /// A text that is used as it is.
    Text(Name),
    /// A text that depends on the measurement.
    Command {
        write: WriteRemedy,
        /// The nodes that are polled without TLS.
        plain_nodes: HashSet<Resource>,
    },
}

/// The node and the subject of a measurement.
pub(crate) struct Target<'a> {
    resource: &'a Resource,
    labels: Option<&'a Labels>,
    scheme: &'static str,
}

impl From<Name> for Remedy {
    fn from(text: Name) -> Self {
        Self::Text(text)
    }
}

impl Remedy {
    pub(crate) fn command(write: WriteRemedy) -> Self {
        Self::Command { write, plain_nodes: HashSet::default() }
    }

    /// Returns the trouble of a finding whose built-in remedy starts no node, so that no ban removes it.
    pub(crate) fn as_repair(&self, resource: &Resource, condition: &Condition) -> Option<Arc<Trouble>> {
        let (Self::Command { .. }, Condition::Met(details)) = (self, condition) else { return None };
        Some(Arc::new(Trouble::new(Sign::Running, resource.node.clone()).with_repair(details.remedy.clone())))
    }

    /// Returns the metric that [`observe`](Self::observe) reads.
    pub(crate) fn metric(&self) -> Option<&'static str> {
        matches!(self, Self::Command { .. }).then_some(TLS)
    }

    /// Records the scheme of a node if `sample` reports it.
    #[inline]
    pub(crate) fn observe(&mut self, sample: &Sample) {
        let Self::Command { plain_nodes, .. } = self else { return };
        if *sample.name != *TLS {
            return;
        }
        if sample.value() > 0.0 {
            plain_nodes.remove(&sample.resource);
        } else if plain_nodes.len() < MAX_NODES {
            plain_nodes.insert(sample.resource.clone());
        }
    }

    /// Returns the text for the issue that `sample` opens or updates.
    pub(crate) fn text(&self, sample: &Sample) -> Name {
        self.write(&sample.resource, Some(&sample.labels), None)
    }

    /// Returns the text for an issue of `resource` that does not come from a sample.
    pub(crate) fn text_for(&self, resource: &Resource) -> Name {
        self.write(resource, None, None)
    }

    /// Like [`text_for`](Self::text_for). `special`: the text for the cause, unless a text is configured.
    pub(crate) fn for_cause(&self, resource: &Resource, special: Option<WriteRemedy>) -> Name {
        self.write(resource, None, special)
    }

    /// Returns the text without a sample; `None` if a command would lack the node. `special`: the command for the cause.
    pub(crate) fn of_node(&self, resource: &Resource, special: Option<WriteRemedy>) -> Option<Name> {
        (matches!(self, Self::Text(_)) || resource.node.is_some()).then(|| self.for_cause(resource, special))
    }

    /// Returns the text for a cause with its own command, unless a text is configured.
    pub(crate) fn text_with(&self, write: WriteRemedy, sample: &Sample) -> Name {
        self.write(&sample.resource, Some(&sample.labels), Some(write))
    }

    fn write(&self, resource: &Resource, labels: Option<&Labels>, special: Option<WriteRemedy>) -> Name {
        match self {
            Self::Text(text) => text.clone(),
            Self::Command { write, plain_nodes } => {
                special.unwrap_or(*write)(&Target::new(resource, labels, plain_nodes)).into()
            }
        }
    }
}

impl<'a> Target<'a> {
    fn new(resource: &'a Resource, labels: Option<&'a Labels>, plain_nodes: &HashSet<Resource>) -> Self {
        let node = resource.without_part();
        Self { resource, labels, scheme: if plain_nodes.contains(&node) { "http" } else { "https" } }
    }

    /// Creates the target of a remedy without a URL.
    pub(crate) fn of(resource: &'a Resource) -> Self {
        Self { resource, labels: None, scheme: "https" }
    }

    /// Returns a trouble of the node.
    pub(crate) fn trouble(&self, sign: Sign) -> Trouble {
        Trouble::new(sign, [self.resource.node.clone().unwrap_or_else(|| THE_NODE.into())])
    }

    /// Returns the node for a sentence: `node 10.0.0.1:2113`, or `the node` if it has no name.
    pub(crate) fn node(&self) -> String {
        self.resource.node.as_ref().map_or_else(|| THE_NODE.to_owned(), |node| format!("node {}", plain_name(node)))
    }

    /// Returns the entry for the node in `nodes` or `removed` of the source `agents`.
    pub(crate) fn entry(&self) -> String {
        let names = [&self.resource.cluster, &self.resource.node].into_iter().flatten();
        names.map(|name| plain_name(name)).collect::<Vec<_>>().join("/")
    }

    /// Returns the command that starts a scavenge, or only the request if the name of the node has no port, as that of a
    /// machine.
    pub(crate) fn scavenge(&self) -> String {
        let port = self.resource.node.as_ref().and_then(|node| node.rsplit_once(':')?.1.parse::<u16>().ok());
        if port.is_some() { self.post("/admin/scavenge") } else { "POST /admin/scavenge".to_owned() }
    }

    /// Returns the step before each restart of the node. A restart can end the writes while another node has a fault.
    pub(crate) fn check_restart(&self) -> String {
        format!("Check that {} may stop: `{}`", self.node(), self.stop_check())
    }

    /// Returns the step that follows [`check_restart`](Self::check_restart). That never approves a single node.
    pub(crate) fn restart(&self) -> String {
        format!("Restart {} only if the check approves, or if you accept the risk that it names.", self.node())
    }

    /// Returns the sentences for a node whose heap is full.
    pub(crate) fn add_memory(&self) -> String {
        format!("{}. {MORE_MEMORY} {}", self.check_restart(), self.restart())
    }

    /// Returns the sentences for a task of the leader that has failed for lack of memory. Each node can become the leader.
    pub(crate) fn add_memory_to_voters(&self) -> String {
        format!(
            "The leader ran out of memory. Before you restart a node, run `{}`, with its address, and read the risks that it names. Give each voting \
             node more memory, or all nodes a higher heap limit if they have memory to spare.",
            self.stop_check()
        )
    }

    /// Returns the step before each `reload` of the leader's groups, such as `A new leader`.
    pub(crate) fn check_reload(&self, reload: &str) -> String {
        format!(
            "{reload} can skip waiting subscription messages. Check whether any are at risk, with the address of the current leader: `{}`",
            self.stop_check()
        )
    }

    /// Returns the step that follows [`check_reload`](Self::check_reload), and lets another node lead.
    pub(crate) fn resign(&self) -> String {
        format!("Only if no messages are at risk, let that leader resign: `{}`", self.post("/admin/node/resign"))
    }

    pub(crate) fn stop_check(&self) -> String {
        let cluster = self.resource.cluster.as_deref().map(|name| format!(" --cluster {}", shell_word(name)));
        let node = shell_word(self.resource.node.as_deref().unwrap_or("localhost:2113"));
        format!("tidegate health{} --ok-to-stop {node}", cluster.unwrap_or_default())
    }

    /// Returns the part of the resource, such as a mount point, as a word for a shell.
    pub(crate) fn part(&self) -> Option<String> {
        self.resource.part.as_deref().map(Part::mount_point).map(shell_word)
    }

    /// Returns the command that posts to `path` on the node.
    pub(crate) fn post(&self, path: &str) -> String {
        format!("curl -u admin -f -d '{{}}' {}", self.url(path))
    }

    /// Returns the URL of `path` on the node, as a word for a shell. A segment such as `{projection}` stands for a label.
    pub(crate) fn url(&self, path: &str) -> String {
        let node = self.resource.node.as_deref().unwrap_or("localhost:2113");
        let segments: Vec<String> = path.split('/').map(|segment| self.segment(segment)).collect();
        shell_word(&format!("{}://{node}{}", self.scheme, segments.join("/")))
    }

    fn segment(&self, segment: &str) -> String {
        let label = segment.strip_prefix('{').and_then(|rest| rest.strip_suffix('}'));
        let value = label.and_then(|label| self.labels?.value(label));
        utf8_percent_encode(value.map_or(segment, |value| value), SEGMENT).to_string()
    }
}

/// Returns the remedy for a node that does not replicate, and refuses credentials that the other nodes accept.
pub(crate) fn repair_replication(node: &str) -> String {
    format!(
        "Check the log of {node} for replication errors, and its disk and its network to the leader. Keep the other nodes \
         running until it has caught up. Leave the credentials as they are: a node receives a new password through replication."
    )
}

/// Returns the sentences for a volume that fills. `scavenge`: the command; `None` if the volume has no room for that.
pub(crate) fn if_database_volume(scavenge: Option<&str>) -> String {
    let advice = match scavenge {
        Some(command) => format!("A scavenge can free space, but {SCAVENGE_NEEDS}: `{command}`"),
        None => format!("Do not start a scavenge now: it {SCAVENGE_NEEDS}."),
    };
    format!(
        "Never delete database files. If the database is on this volume, KurrentDB exits when less than 256 MiB are free. {advice}"
    )
}

/// Returns a remedy that another sentence can follow.
pub(crate) fn with_period(remedy: &str) -> String {
    if remedy.ends_with('.') { remedy.to_owned() } else { format!("{remedy}.") }
}

/// Returns a name for a sentence. A backtick in it would start code, or shift the start of the next command.
pub(crate) fn plain_name(name: &str) -> String {
    name.replace('`', "'")
}

/// Returns the names of pods, and the namespace of the first.
pub(crate) fn kubectl_arguments(pods: &[Pod<'_>]) -> String {
    let namespace = pods.first().and_then(|pod| pod.namespace).map(|name| format!("-n {}", shell_word(name)));
    pods.iter().map(|pod| shell_word(pod.name)).chain(namespace).collect::<Vec<_>>().join(" ")
}

/// Quotes `text` if a shell would interpret it. The result can be part of a code span.
pub fn shell_word(text: &str) -> String {
    if !text.is_empty() && text.chars().all(|letter| letter.is_ascii_alphanumeric() || "%-./:_".contains(letter)) {
        return text.to_owned();
    }
    // A backtick or a line break would end the code inside the quotes, and messages omit control characters.
    let needs_escape = |letter: char| letter.is_control() || matches!(letter, '`' | '\u{2028}' | '\u{2029}');
    if text.contains(needs_escape) {
        // Quotes are octal too, so the word stays one harmless word in a shell without `$'…'`.
        let mut word = "$'".to_owned();
        for letter in text.chars() {
            if needs_escape(letter) || matches!(letter, '\'' | '\\') {
                for byte in letter.encode_utf8(&mut [0; 4]).bytes() {
                    let _ = write!(word, "\\{byte:03o}");
                }
            } else {
                word.push(letter);
            }
        }
        return word + "'";
    }
    format!("'{}'", text.replace('\'', r"'\''"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_util::{at, node};

    fn sample(name: &str, resource: Resource, value: f64) -> Sample {
        Sample::new(name, resource, value, "1", at(0)).expect("finite")
    }

    #[test]
    fn commands_are_safe_in_a_url_and_in_a_shell() {
        let remedy = Remedy::command(|target| target.url("/projection/{projection}/state"));
        for (address, projection, expected) in [
            ("a:2113", "$by_category", "https://a:2113/projection/%24by_category/state"),
            ("a:2113", "a/b c?'`ü", "https://a:2113/projection/a%2Fb%20c%3F%27%60%C3%BC/state"),
            ("[::1]:2113", "totals", "'https://[::1]:2113/projection/totals/state'"),
            ("it's", "{projection}", r"'https://it'\''s/projection/%7Bprojection%7D/state'"),
        ] {
            let sample =
                sample("x", node(address), 1.0).with_labels([("projection", projection)].into_iter().collect());
            assert_eq!(&*remedy.text(&sample), expected);
        }
    }

    #[test]
    fn a_name_cannot_end_or_start_code() {
        assert_eq!(shell_word(""), "''");
        assert_eq!(shell_word("/a`; reboot; `'\\\n"), r"$'/a\140; reboot; \140\047\134\012'");
        let remedy = Remedy::command(|target| format!("On {}: `du {}`", target.node(), target.part().expect("a part")));
        assert_eq!(&*remedy.text_for(&node("`a`").with_part("/`b")), r"On node 'a': `du $'/\140b'`");
    }

    #[test]
    fn a_scavenge_needs_the_address_of_the_node() {
        let mut remedy = Remedy::command(|target| format!("Run {}", target.scavenge()));
        remedy.observe(&sample(TLS, node("a:2113"), 0.0));
        let volume = node("a:2113").with_part("/data");
        assert_eq!(&*remedy.text_for(&volume), "Run curl -u admin -f -d '{}' http://a:2113/admin/scavenge");
        assert_eq!(&*remedy.text_for(&node("a")), "Run POST /admin/scavenge");
    }

    #[test]
    fn commands_have_the_scheme_of_their_node() {
        let mut remedy = Remedy::command(|target| target.url("/info"));
        let texts = |remedy: &Remedy| ["a", "b"].map(|name| remedy.text(&sample("x", node(name), 1.0)).to_string());
        remedy.observe(&sample(TLS, node("a"), 0.0));
        assert_eq!(texts(&remedy), ["http://a/info", "https://b/info"]);
        remedy.observe(&sample(TLS, node("a"), 1.0));
        assert_eq!(texts(&remedy), ["https://a/info", "https://b/info"]);
    }
}
