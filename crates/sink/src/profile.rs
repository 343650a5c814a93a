use std::time::Duration;

use tidegate_base::Secret;
use tidegate_event::Name;

use crate::{DeliveryId, EventKinds, Rate, SeriesPrice};

/// The capabilities and limits of a sink. The router reads them to batch and pace deliveries.
///
/// | | default |
/// |---|---|
/// | [`kinds`](Profile::kinds) | all four |
/// | [`batch`](Profile::batch) | 1 item |
/// | [`batch_bytes`](Profile::batch_bytes) | 1 MiB |
/// | [`has_separate_requests`](Profile::has_separate_requests) | no |
/// | [`concurrency`](Profile::concurrency), [`batch_concurrency`](Profile::batch_concurrency) | 1 |
/// | [`rate`](Profile::rate) | none |
/// | [`update_interval`](Profile::update_interval) | zero |
/// | [`linger`](Profile::linger) | 1 s |
/// | [`deduplicates`](Profile::deduplicates) | no |
/// | [`keeps`](Profile::keeps) | [`Keeps::Messages`] |
/// | [`can_edit`](Profile::can_edit) | yes |
/// | [`has_separate_updates`](Profile::has_separate_updates) | no |
/// | [`has_whole_groups`](Profile::has_whole_groups) | no |
#[derive(Debug, Clone, PartialEq)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Profile {
    destination: Name,
    is_destination_known: bool,
    is_log_service: bool,
    address_hash: Option<u32>,
    credential_hash: Option<u32>,
    kinds: EventKinds,
    batch: usize,
    batch_bytes: usize,
    has_separate_requests: bool,
    concurrency: usize,
    batch_concurrency: usize,
    rate: Option<Rate>,
    update_interval: Duration,
    linger: Duration,
    deduplicates: bool,
    keeps: Keeps,
    updates: Updates,
    has_whole_groups: bool,
    has_mute_notes: bool,
    has_shared_ids: bool,
    has_portable_receipts: bool,
    has_exact_rejections: bool,
    has_strict_order: bool,
    early_batch: Option<usize>,
    largest_batch: (usize, usize),
    forwards: bool,
    series_price: Option<Box<SeriesPrice>>,
}

/// What an update does at the service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Updates {
    /// It changes the existing message or alert.
    Edit,
    /// It is a new event, which notifies nobody.
    Event,
    /// It is a new message for people.
    Message,
}

impl Profile {
    /// Creates a profile with the default limits. `destination` names the target, such as `slack:C0123456789`, and must
    /// not contain a secret. A receipt is passed back only to the destination that returned it.
    pub fn new(destination: impl Into<Name>) -> Self {
        Self {
            destination: destination.into(),
            is_destination_known: true,
            is_log_service: false,
            address_hash: None,
            credential_hash: None,
            kinds: EventKinds::ALL,
            batch: 1,
            batch_bytes: 1024 * 1024,
            has_separate_requests: false,
            concurrency: 1,
            batch_concurrency: 1,
            rate: None,
            update_interval: Duration::ZERO,
            linger: Duration::from_secs(1),
            deduplicates: false,
            keeps: Keeps::Messages,
            updates: Updates::Edit,
            has_whole_groups: false,
            has_mute_notes: false,
            has_shared_ids: false,
            has_portable_receipts: false,
            has_exact_rejections: false,
            has_strict_order: false,
            early_batch: None,
            largest_batch: (0, 0),
            forwards: false,
            series_price: None,
        }
    }

    /// Declares that the destination depends on a secret that cannot be read now. A router then keeps the saved destination.
    pub fn with_unknown_destination(mut self) -> Self {
        self.is_destination_known = false;
        self
    }

    /// Returns whether the destination is [known](Self::with_unknown_destination).
    pub fn is_destination_known(&self) -> bool {
        self.is_destination_known
    }

    /// Declares that the service bills for each series. The router and the commands then warn about high costs.
    pub fn with_series_price(mut self, price: SeriesPrice) -> Self {
        self.series_price = Some(Box::new(price));
        self
    }

    /// Returns the price, if the service bills for each series.
    #[doc(hidden)]
    pub fn series_price(&self) -> Option<&SeriesPrice> {
        self.series_price.as_deref()
    }

    /// Replaces the destination.
    #[doc(hidden)]
    pub fn with_destination(mut self, destination: Name) -> Self {
        self.destination = destination;
        self
    }

    /// Declares that the service only records events, such as a log. It cannot report the failure of another integration,
    /// and does not affect the escalation to people.
    pub fn for_log_service(mut self) -> Self {
        self.is_log_service = true;
        self
    }

    /// Returns whether the service [only records events](Self::for_log_service). Default: false.
    pub fn is_log_service(&self) -> bool {
        self.is_log_service
    }

    /// Declares a secret that selects the recipient within the destination, such as a routing key, and reads it.
    ///
    /// A router that gets another value sends the open issues again. It keeps their receipts, because the new value
    /// may lead to the same recipient. The state has 32 bits of its hash, so do not pass a password that can be guessed.
    pub fn with_secret_address(mut self, secret: &Secret) -> Self {
        self.address_hash = secret.reveal().ok().map(|text| DeliveryId::new("address", &text).as_uuid().as_fields().0);
        self
    }

    /// Returns the hash of the [secret address](Self::with_secret_address); `None` if there is none, or it was unreadable.
    pub fn address_hash(&self) -> Option<u32> {
        self.address_hash
    }

    /// Declares the secrets that identify the sender, such as a token, and reads them.
    ///
    /// An integration with other values and other clusters belongs to another team, and inherits no alerts. The state has 16
    /// bits of the hash of each.
    pub fn with_credentials<'a>(mut self, secrets: impl IntoIterator<Item = &'a Secret>) -> Self {
        let texts: Option<Vec<_>> = secrets.into_iter().map(|secret| secret.reveal().ok()).collect();
        let hash = |hash: u32, text: &str| {
            hash.rotate_left(1) ^ u32::from(DeliveryId::new("credential", text).as_uuid().as_fields().1)
        };
        self.credential_hash = texts.map(|texts| texts.iter().fold(0, |all, text| hash(all, text)));
        self
    }

    /// Returns the hash of the [credentials](Self::with_credentials); `None` if there are none, or one was unreadable.
    pub fn credential_hash(&self) -> Option<u32> {
        self.credential_hash
    }

    /// Declares that an account has one open alert for each ID, whichever key has created it.
    pub fn with_shared_ids(mut self) -> Self {
        self.has_shared_ids = true;
        self
    }

    /// Returns whether the keys of an account [share their IDs](Self::with_shared_ids).
    pub fn has_shared_ids(&self) -> bool {
        self.has_shared_ids
    }

    /// Declares that the sink can edit the messages of another destination with the same credentials.
    pub fn with_portable_receipts(mut self) -> Self {
        self.has_portable_receipts = true;
        self
    }

    /// Returns whether the sink accepts [the receipts of another destination](Self::with_portable_receipts).
    pub fn has_portable_receipts(&self) -> bool {
        self.has_portable_receipts
    }

    /// Sets the accepted kinds of events.
    pub fn with_kinds(mut self, kinds: EventKinds) -> Self {
        self.kinds = kinds;
        self
    }

    /// Sets the maximum number of events in a batch, at least 1.
    pub fn with_batch(mut self, items: usize) -> Self {
        self.batch = items.max(1);
        self
    }

    /// Sets the approximate maximum size of a batch, as counted by
    /// [`Event::size_bytes`](tidegate_event::Event::size_bytes). A single event may be larger.
    pub fn with_batch_bytes(mut self, bytes: usize) -> Self {
        self.batch_bytes = bytes.max(1);
        self
    }

    /// Declares that each issue and notification in a batch takes a request of its own. The router then divides them among
    /// the concurrent calls. With a [rate](Self::with_rate), it passes one per call.
    pub fn with_separate_requests(mut self) -> Self {
        self.has_separate_requests = true;
        self
    }

    /// Sets the maximum number of concurrent calls, at least 1.
    pub fn with_concurrency(mut self, calls: usize) -> Self {
        self.concurrency = calls.max(1);
        self.batch_concurrency = self.concurrency;
        self
    }

    /// Sets the maximum number of concurrent calls, of which only one has logs or metrics, so that these stay in order. It
    /// replaces [`with_concurrency`](Self::with_concurrency).
    pub fn with_issue_concurrency(mut self, calls: usize) -> Self {
        self.concurrency = calls.max(1);
        self.batch_concurrency = 1;
        self
    }

    /// Sets the maximum rate of calls.
    pub fn with_rate(mut self, rate: Rate) -> Self {
        self.rate = Some(rate);
        self
    }

    /// Sets the minimum time between two updates of an issue. It does not delay an issue that opens, closes or gets
    /// worse.
    pub fn with_update_interval(mut self, interval: Duration) -> Self {
        self.update_interval = interval;
        self
    }

    /// Sets how long a batch of logs or metrics may wait for more events.
    pub fn with_linger(mut self, linger: Duration) -> Self {
        self.linger = linger;
        self
    }

    /// Declares that the service recognises repeated deliveries by their id.
    pub fn with_deduplication(mut self) -> Self {
        self.deduplicates = true;
        self
    }

    /// Sets what the service stores.
    pub fn with_keeps(mut self, keeps: Keeps) -> Self {
        self.keeps = keeps;
        self
    }

    /// Declares that every delivery is a new message for people. The router then leaves out the updates that only change
    /// texts or values.
    pub fn without_edits(mut self) -> Self {
        self.updates = Updates::Message;
        self
    }

    /// Declares that every update is a new event, as for a webhook or a log. The sink gets all updates, but no close of a
    /// route with `send_resolved = false`.
    pub fn with_separate_updates(mut self) -> Self {
        self.updates = Updates::Event;
        self
    }

    /// Declares that the service tracks each alert of a group. The event of a group then lists up to 1,000 open and 1,000
    /// closed alerts, and no closed ones for a route with `send_resolved = false`.
    pub fn with_whole_groups(mut self) -> Self {
        self.has_whole_groups = true;
        self
    }

    /// Returns whether the service tracks each alert of a group.
    pub fn has_whole_groups(&self) -> bool {
        self.has_whole_groups
    }

    /// Declares that the sink finds the invalid log records and samples of a batch itself, and rejects only those. They become
    /// dead letters at once. By default, the router halves a rejected batch and sends it again.
    pub fn with_exact_rejections(mut self) -> Self {
        self.has_exact_rejections = true;
        self
    }

    /// Returns whether the sink rejects only log records and samples that are invalid.
    pub fn has_exact_rejections(&self) -> bool {
        self.has_exact_rejections
    }

    /// Lets no log record or sample overtake a failed one of its node, even if the rest of the batch was accepted. Use it if a
    /// batch takes several requests. By default, only a batch that fails as a whole delays later events.
    pub fn with_strict_order(mut self) -> Self {
        self.has_strict_order = true;
        self
    }

    /// Returns whether later log records and samples wait for the retry of a failed one of their node.
    pub fn has_strict_order(&self) -> bool {
        self.has_strict_order
    }

    /// Declares that people read the messages, and that an edit is silent. When an open issue is muted, the sink then gets an
    /// edit whose cause says by whom and until when. It has no effect on a sink [without edits](Self::without_edits).
    pub fn with_mute_notes(mut self) -> Self {
        self.has_mute_notes = true;
        self
    }

    /// Returns whether the sink gets an edit when an issue is muted. See [`with_mute_notes`](Self::with_mute_notes).
    pub fn has_mute_notes(&self) -> bool {
        self.has_mute_notes && self.updates == Updates::Edit
    }

    /// Returns whether an update leaves the earlier message unchanged.
    pub fn has_separate_updates(&self) -> bool {
        self.updates != Updates::Edit
    }

    /// Returns whether the service accepts an update without notifying people.
    pub fn can_edit(&self) -> bool {
        self.updates != Updates::Message
    }

    /// Returns the name of the target. It contains no secret.
    pub fn destination(&self) -> &Name {
        &self.destination
    }

    /// Returns the accepted kinds of events.
    pub fn kinds(&self) -> EventKinds {
        self.kinds
    }

    /// Returns the maximum number of events in a batch.
    pub fn batch(&self) -> usize {
        self.batch
    }

    /// Sends this many log records or samples without waiting for more. Batches then grow only while the service is slow.
    pub fn with_early_batch(mut self, events: usize) -> Self {
        self.early_batch = Some(events.max(1));
        self
    }

    /// Returns the number of waiting events that starts a call at once.
    #[doc(hidden)]
    pub fn early_batch(&self) -> usize {
        self.early_batch.unwrap_or(self.batch).min(self.batch)
    }

    /// Lets batches of logs and metrics grow up to this number of events and bytes while the sink falls behind.
    ///
    /// [`Delivery::grown_bytes`](crate::Delivery::grown_bytes) identifies such a batch.
    pub fn with_largest_batch(mut self, events: usize, bytes: usize) -> Self {
        self.largest_batch = (events, bytes);
        self
    }

    /// Returns the events and bytes up to which a batch can grow.
    #[doc(hidden)]
    pub fn largest_batch(&self) -> (usize, usize) {
        (self.largest_batch.0.max(self.batch), self.largest_batch.1.max(self.batch_bytes))
    }

    /// Declares that the service is a central agent. It receives reports about lost lines, and can ask for a repetition.
    #[doc(hidden)]
    pub fn for_central_agent(mut self) -> Self {
        self.forwards = true;
        self
    }

    /// Returns whether the service [is a central agent](Self::for_central_agent).
    #[doc(hidden)]
    pub fn forwards(&self) -> bool {
        self.forwards
    }

    /// Returns the approximate maximum size of a batch.
    pub fn batch_bytes(&self) -> usize {
        self.batch_bytes
    }

    /// Returns whether each issue and notification in a batch takes a request of its own.
    pub fn has_separate_requests(&self) -> bool {
        self.has_separate_requests
    }

    /// Returns the maximum number of concurrent calls.
    pub fn concurrency(&self) -> usize {
        self.concurrency
    }

    /// Returns how many of the concurrent calls may have logs or metrics.
    pub fn batch_concurrency(&self) -> usize {
        self.batch_concurrency
    }

    /// Returns the maximum rate of calls, if there is one.
    pub fn rate(&self) -> Option<Rate> {
        self.rate
    }

    /// Returns the minimum time between two updates of an issue.
    pub fn update_interval(&self) -> Duration {
        self.update_interval
    }

    /// Returns how long a batch of logs or metrics may wait for more events.
    pub fn linger(&self) -> Duration {
        self.linger
    }

    /// Returns whether the service recognises repeated deliveries by their id.
    pub fn deduplicates(&self) -> bool {
        self.deduplicates
    }

    /// Returns what the service stores.
    pub fn keeps(&self) -> Keeps {
        self.keeps
    }
}

/// What a service stores for an issue. It decides how to deliver an issue that closed before the service received it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Keeps {
    /// Messages to read. The issue is delivered once, as closed.
    Messages,
    /// Alerts that need an action. The issue is not delivered.
    Alerts,
}
