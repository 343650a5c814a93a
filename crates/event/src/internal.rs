//! Items for the other crates of tidegate. They can change in any version.
//!
//! Their methods on the public types, such as `IssueEvent::seen_by`, are in `impl` blocks with `#[doc(hidden)]`.

pub use crate::addressee::Addressee;
pub use crate::alias::with_agent;
pub use crate::at_destination::AtDestination;
pub use crate::circumstances::{Circumstances, Precaution};
pub use crate::cluster::Replication;
pub use crate::facts::{Composed, Memo, Reported};
pub use crate::handover::{to_moved, without_text};
pub use crate::hash::stable_hash;
pub use crate::host_path::{has_host_path, without_host_paths};
pub use crate::issue::{is_permanent, issue_bytes};
pub use crate::issue_nodes::{
    MACHINE_LABEL, configured_resource, node, node_names, nodes, share_node, with_node_address, with_nodes,
};
pub use crate::kind::{
    API_INTEGRATIONS_FAILING, Incident, Kind, Machine, Metric, NOT_MEASURED, Need, Part, Request, SETTING_UNUSABLE,
    TITLE,
};
pub use crate::level_names::{parse_level, parse_level_number};
pub use crate::link::web_address;
pub use crate::log::{NAMESPACE_FIELD, POD_FIELD};
pub use crate::loss::LossReport;
pub use crate::machine::system;
pub use crate::markers::{
    ESSENTIAL_PREFIX, METRIC_LABEL, NAMED_VOLUME, NAMED_VOLUME_COUNT, SERIES_ENDED, desaturate, is_built_in_metric,
    is_only_for_detectors, saturate,
};
pub use crate::node_name::{NodeAgent, Pod, has_port, host, is_name_of, is_same_node, may_be_same_node, short_host};
pub use crate::origin::BASE_LABELS;
pub use crate::plain::{full, to_plain};
pub use crate::problem::{magnitude, map_times, set_times};
pub use crate::remarks::{Comeback, PagerText, Remark};
pub use crate::resource_labels::{ResourceLabels, TENANT_LABEL};
pub use crate::responses::{Given, GivenFor, Owner};
pub use crate::sample::Audience;
pub use crate::signal::{LOGS_PART, LOGS_READABLE, METRICS_PART, NODE_AGENT_PART};
pub use crate::stability::{RECOVERED, is_subsiding};
pub use crate::stated::{
    Hints, Stated, as_catching_up, as_raised, hints, is_own_or_raised, set_within_limit, stated, with_hints,
    with_incident, with_reason, with_source_labels, with_stated, with_values_of,
};
pub use crate::steady::{SteadyTimes, set_steady_times, steady_times};
pub use crate::supply::{Lack, SUPPLY, Shortage, Supply};
pub use crate::trace::{Resolution, Trace};
pub use crate::trouble::{Sign, Trouble};
pub use crate::wording::{has_same_counts, has_same_wording};
