use std::fmt;
use std::hash::{Hash, Hasher};
use std::sync::Arc;

use crate::alias::Alias;
use crate::stated::{Hints, Stated};
use crate::{GroupContent, Labels, Name, Resource};

/// The maximum length of an id: PagerDuty's `dedup_key` is the shortest field that holds it (255, Events API v2).
const LONGEST: usize = 255;

/// The identity of an issue: its kind, the affected resource, and the labels of an alert. Cheap to clone.
///
/// Two keys are equal exactly if their [ids](IssueKey::id) are.
#[derive(Clone)]
pub struct IssueKey {
    inner: Arc<Inner>,
}

#[derive(Debug, Clone, Default)]
struct Inner {
    kind: Name,
    resource: Resource,
    labels: Labels,
    /// The digest of the labels; zero without any.
    digest: [u8; 16],
    stated: Stated,
    hints: Hints,
    alias: Alias,
}

impl IssueKey {
    /// Creates the key for an issue of `kind`, such as `disk-usage`, at `resource`.
    pub fn new(kind: impl Into<Name>, resource: Resource) -> Self {
        Self { inner: Arc::new(Inner { kind: kind.into(), resource, ..Inner::default() }) }
    }

    /// Sets the labels. They distinguish issues of the same kind and resource, such as the alerts of a Prometheus rule.
    ///
    /// Mutes, inhibitions and groups treat an issue with labels like a Prometheus alert. To add labels only for matchers and
    /// templates, use [`with_extra_labels`](Self::with_extra_labels).
    pub fn with_labels(mut self, labels: Labels) -> Self {
        let inner = Arc::make_mut(&mut self.inner);
        (inner.digest, inner.labels) = (digest(&labels), labels);
        self
    }

    /// Sets the annotations, such as `runbook_url`. They are not part of the identity.
    pub fn with_annotations(mut self, annotations: Labels) -> Self {
        if self.stated().annotations != annotations {
            self.stated_mut().annotations = annotations;
        }
        self
    }

    /// Sets labels that an own issue has in its [view as labels](Self::label_view), such as those of a series. They are
    /// not part of the identity.
    pub fn with_extra_labels(mut self, labels: Labels) -> Self {
        if self.stated().extra_labels != labels {
            self.stated_mut().extra_labels = labels;
        }
        self
    }

    /// Sets the alerts of a group. They are not part of the identity.
    pub fn with_group(mut self, content: GroupContent) -> Self {
        self.stated_mut().group = Some(Arc::new(content));
        self
    }

    /// Returns the alerts of a group; `None` for other issues.
    pub fn group(&self) -> Option<&GroupContent> {
        self.stated().group.as_deref()
    }

    pub(crate) fn stated(&self) -> &Stated {
        &self.inner.stated
    }

    /// Copies the key if it is shared, as do the other methods that end in `_mut`.
    pub(crate) fn stated_mut(&mut self) -> &mut Stated {
        &mut Arc::make_mut(&mut self.inner).stated
    }

    pub(crate) fn hints(&self) -> &Hints {
        &self.inner.hints
    }

    pub(crate) fn hints_mut(&mut self) -> &mut Hints {
        &mut Arc::make_mut(&mut self.inner).hints
    }

    pub(crate) fn alias(&self) -> &Alias {
        &self.inner.alias
    }

    pub(crate) fn alias_mut(&mut self) -> &mut Alias {
        &mut Arc::make_mut(&mut self.inner).alias
    }

    /// Returns the labels. The issues of detectors have none.
    pub fn labels(&self) -> &Labels {
        &self.inner.labels
    }

    /// Returns the annotations.
    pub fn annotations(&self) -> &Labels {
        &self.stated().annotations
    }

    /// Returns the [extra labels](Self::with_extra_labels) of an own issue.
    pub fn extra_labels(&self) -> &Labels {
        &self.stated().extra_labels
    }

    /// Returns the kind of issue.
    pub fn kind(&self) -> &Name {
        &self.inner.kind
    }

    /// Returns the affected resource.
    pub fn resource(&self) -> &Resource {
        &self.inner.resource
    }

    /// Returns a stable text id for other services, such as Opsgenie's alias or PagerDuty's dedup key.
    ///
    /// It has at most 255 bytes of `[A-Za-z0-9._-]`, differs for different keys, and never changes between versions.
    /// Its parts are the kind, `_c.` and the cluster, `_n.` and the node, `_p.` and the part, `_l.` and a digest of
    /// the labels, each if present.
    ///
    /// Other bytes than `[A-Za-z0-9.-]` are written as `_` and two upper-case hexadecimal digits. A longer id is cut after at
    /// most 188 bytes, followed by `_h.` and the SHA-256 of the whole id.
    pub fn id(&self) -> String {
        if let Some(full) = &self.alias().full {
            return full.id();
        }
        let Resource { cluster, node, part } = &self.inner.resource;
        let mut id = String::with_capacity(LONGEST.min(self.inner.kind.len() + self.inner.resource.text_bytes() + 64));
        escape(&mut id, &self.inner.kind);
        for (mark, name) in [("_c.", cluster), ("_n.", node), ("_p.", part)] {
            if let Some(name) = name {
                id.push_str(mark);
                escape(&mut id, name);
            }
        }
        if !self.inner.labels.is_empty() {
            push_hex(&mut id, "_l.", &self.inner.digest, false);
        }
        if id.len() > LONGEST { shorten(&id) } else { id }
    }

    /// Returns the ID for a pager: the [id](Self::id), followed by `_a.` and a hash of the router's name if another router can
    /// have a different issue with the same id. It has the same limits, and never changes within an episode.
    pub fn pager_id(&self) -> String {
        let Some(agent) = self.alias().agent else { return self.id() };
        let id = format!("{}_a.{agent:08x}", self.id());
        if id.len() > LONGEST { shorten(&id) } else { id }
    }

    /// Returns the bytes of its names, without regard to sharing.
    pub(crate) fn text_bytes(&self) -> usize {
        let Inner { kind, resource, labels, stated, .. } = &*self.inner;
        let all = [labels, &stated.annotations, &stated.extra_labels, &stated.source_labels];
        let pairs: usize = all.into_iter().map(Labels::text_bytes).sum();
        let group = self.group().map_or(0, GroupContent::text_bytes);
        kind.len() + resource.text_bytes() + pairs + group
    }

    fn identity(&self) -> (&Name, &Resource, &[u8; 16]) {
        (&self.inner.kind, &self.inner.resource, &self.inner.digest)
    }
}

/// Returns the first half of the SHA-256 of the names and values. Each ends with a byte that UTF-8 does not use.
fn digest(labels: &Labels) -> [u8; 16] {
    if labels.is_empty() {
        return [0; 16];
    }
    let mut hash = hmac_sha256::Hash::new();
    for text in labels.iter().flat_map(<[&Name; 2]>::from) {
        hash.update(text.as_bytes());
        hash.update([0xff]);
    }
    hash.finalize().first_chunk().copied().unwrap_or_default()
}

fn escape(id: &mut String, name: &str) {
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || byte == b'.' || byte == b'-';
    if name.bytes().all(is_plain) {
        return id.push_str(name);
    }
    for byte in name.bytes() {
        if is_plain(byte) {
            id.push(char::from(byte));
        } else {
            push_hex(id, "_", &[byte], true);
        }
    }
}

/// Shortens an id with a hash. `_h.` never occurs in a full id, so the two forms cannot collide.
fn shorten(id: &str) -> String {
    let mut cut = LONGEST - "_h.".len() - 64;
    // A cut escape sequence could read as another one.
    while id.as_bytes()[cut - 2..cut].contains(&b'_') {
        cut -= 1;
    }
    let mut short = id[..cut].to_owned();
    push_hex(&mut short, "_h.", &hmac_sha256::Hash::hash(id.as_bytes()), false);
    short
}

fn push_hex(text: &mut String, mark: &str, bytes: &[u8], upper: bool) {
    text.push_str(mark);
    let digits = if upper { b"0123456789ABCDEF" } else { b"0123456789abcdef" };
    for byte in bytes {
        text.push(char::from(digits[usize::from(byte >> 4)]));
        text.push(char::from(digits[usize::from(byte & 15)]));
    }
}

impl PartialEq for IssueKey {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.inner, &other.inner) || self.identity() == other.identity()
    }
}

impl Eq for IssueKey {}

impl Hash for IssueKey {
    fn hash<H: Hasher>(&self, state: &mut H) {
        self.identity().hash(state);
    }
}

impl PartialOrd for IssueKey {
    fn partial_cmp(&self, other: &Self) -> Option<std::cmp::Ordering> {
        Some(self.cmp(other))
    }
}

impl Ord for IssueKey {
    fn cmp(&self, other: &Self) -> std::cmp::Ordering {
        self.identity().cmp(&other.identity())
    }
}

impl fmt::Debug for IssueKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "IssueKey({} at {})", self.inner.kind, self.inner.resource)
    }
}

/// `disk-usage at /var on node 10.0.0.1:2113 of cluster orders`, or only the kind if the resource is empty.
impl fmt::Display for IssueKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        if self.inner.resource.is_empty() {
            return write!(f, "{}", self.inner.kind);
        }
        write!(f, "{} at {}", self.inner.kind, self.inner.resource)
    }
}
