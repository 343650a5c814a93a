//! The events that a consumer handles, and the server's filter that finds them.

use crate::grpc::Filter;

/// The start of the name of a secondary index.
const INDEX: &str = "$idx-";
const CATEGORY_INDEX: &str = "$idx-ce-";
const TYPE_INDEX: &str = "$idx-et-";
const DEFAULT_INDEX: &str = "$idx-all";

#[derive(Debug, Clone, Default)]
pub(super) struct Selection {
    pub(super) streams: Option<Vec<String>>,
    pub(super) types: Option<Vec<String>>,
}

impl Selection {
    pub(super) fn has_prefixes(&self) -> bool {
        self.streams.is_some() || self.types.is_some()
    }

    /// Returns the filter for a scan of `$all`. Built-in indexes become prefixes, so that they share scans, and so that a stalled
    /// index shows as lag.
    pub(super) fn filter(&self) -> Filter {
        let streams = self.streams.as_deref().filter(|all| *all != [DEFAULT_INDEX]);
        if let Some([only]) = streams
            && let Some(event_type) = only.strip_prefix(TYPE_INDEX)
        {
            return Filter::TypePrefixes(vec![event_type.to_owned()]);
        }
        let plain = |prefix: &String| {
            prefix.strip_prefix(CATEGORY_INDEX).map_or_else(|| prefix.clone(), |name| format!("{name}-"))
        };
        match streams {
            Some(streams) => Filter::StreamPrefixes(streams.iter().map(plain).collect()),
            None => self.types.clone().map_or(Filter::NoSystemTypes, Filter::TypePrefixes),
        }
    }

    /// Returns whether only the server can apply it. The server refuses an index together with any other prefix.
    pub(super) fn needs_index(&self) -> bool {
        matches!(self.filter(), Filter::StreamPrefixes(all) if all.iter().any(|prefix| prefix.starts_with(INDEX)))
    }

    pub(super) fn matches(&self, stream: &str, event_type: &str) -> bool {
        self.streams.as_ref().is_none_or(|all| all.iter().any(|prefix| has_stream_prefix(prefix, stream, event_type)))
            && self.types.as_ref().is_none_or(|all| all.iter().any(|prefix| event_type.starts_with(prefix)))
    }

    /// Returns the prefixes that match none of the `events`, which are pairs of a stream and a type.
    pub(super) fn unmatched(&self, events: &[(&str, &str)]) -> Vec<&str> {
        let lacks_stream =
            |prefix: &&String| !events.iter().any(|(stream, name)| has_stream_prefix(prefix, stream, name));
        let lacks_type = |prefix: &&String| !events.iter().any(|(_, name)| name.starts_with(*prefix));
        let streams = self.streams.iter().flatten().filter(lacks_stream);
        streams.chain(self.types.iter().flatten().filter(lacks_type)).map(String::as_str).collect()
    }
}

fn has_stream_prefix(prefix: &str, stream: &str, event_type: &str) -> bool {
    if let Some(category) = prefix.strip_prefix(CATEGORY_INDEX) {
        stream.split_once('-').is_some_and(|(own, _)| own == category)
    } else if prefix.starts_with(INDEX) {
        !stream.starts_with('$') && prefix.strip_prefix(TYPE_INDEX).is_none_or(|name| name == event_type)
    } else {
        stream.starts_with(prefix)
    }
}
