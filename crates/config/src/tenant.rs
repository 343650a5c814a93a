//! Builds an integration from a tenant's JSON, which must not use anything of the machine.
//!
//! The conversion of the JSON removes references to files and variables. The reader refuses templates, and `PathConfig` refuses
//! paths, so those rules also hold for registered sinks.

mod json;

use std::collections::BTreeSet;
use std::net::SocketAddr;

use tidegate_base::Tenancy;
use tidegate_base::author::Author;
use tidegate_base::setting::SECRET_FORMS;
use tidegate_event::Name;
use tidegate_router::Integration;
use tidegate_sink::Metadata;

use self::json::{Keys, RESERVED};
use crate::build::FORWARDING_SINK;
use crate::build::parts::single_integration;
use crate::document::{Document, Masks};
use crate::report::{Problem, Report};
use crate::tree::Node;
use crate::{ConfigError, ConfigErrorKind, ConfigErrors, Registry, Section};

const CLUSTER_IDS: &str = "cluster_ids";

impl Registry {
    /// Lets the sinks of [tenants](Self::tenant_integration) connect only to the addresses for which `is_allowed` returns true.
    /// It replaces the default, which allows the [public addresses](crate::is_public_address).
    ///
    /// It sees each address that a host name resolves to, just before the connection, so a later change in DNS cannot bypass it.
    /// It applies to HTTP, SMTP, AWS and the buttons of all built-in sinks, and to a custom sink whose factory builds an
    /// `HttpTransport`. If no address is allowed, the delivery fails. It must not block.
    ///
    /// **With a proxy, it sees only the IP addresses in URLs, and the hosts that bypass the proxy.** The proxy looks up all other
    /// names itself, so deny your networks there.
    ///
    /// ```
    /// use std::net::SocketAddr;
    /// use tidegate_config::{Registry, is_public_address};
    ///
    /// let mail_relay = SocketAddr::from(([10, 0, 0, 25], 587));
    /// let registry =
    ///     Registry::standard().with_address_filter(move |address| is_public_address(address.ip()) || address == mail_relay);
    /// ```
    pub fn with_address_filter(self, is_allowed: impl Fn(SocketAddr) -> bool + Send + Sync + 'static) -> Self {
        Self { tenancy: Tenancy::with_filter(is_allowed), ..self }
    }

    /// Builds the integration `name` from the `settings` that a tenant has entered: an object with the keys of an `[[integration]]`.
    ///
    /// The integration has the [scope](tidegate_router::Subscription::with_tenant_scope) of `tenant`, with its `clusters`, and is
    /// [isolated](tidegate_router::Subscription::with_isolation). The key `cluster_ids` can select some of the clusters;
    /// absent or empty, it selects all. Another cluster is an error, so remove a
    /// deleted one from that key. If it was the only one there, delete the integration, or it would get all others.
    ///
    /// The settings cannot use anything of the machine. These are errors:
    /// - `{"env": …}` and `{"file": …}` at any depth, paths and templates;
    /// - the keys `name`, `tenant_scope`, `text` and `test_every`, and the sinks `console` and `tidegate`;
    /// - for AWS, `profile`, and a missing `region`, `access_key_id` or `secret_access_key`;
    /// - a Google key with another token service than Google's;
    /// - regular expressions that together need more than 1 MiB (about 90 like `prod-.*`), or would take long to compile.
    ///
    /// The sinks connect only to public addresses, unless you set an [address filter](Self::with_address_filter). A webhook follows no
    /// redirect to another host or port. In a custom sink, declare each
    /// path as a [`PathConfig`](crate::PathConfig): its plain strings and its defaults are not checked. The machine's proxy, CA
    /// certificates and AWS endpoint settings still apply.
    ///
    /// ```
    /// use serde_json::json;
    /// use tidegate_config::Registry;
    ///
    /// let registry = Registry::standard();
    /// let build = |settings| registry.tenant_integration("acme.pager", "acme", ["orders"], &settings);
    /// let integration = build(json!({ "sink": "opsgenie", "api_key": "a key", "min_severity": "error" }))?;
    /// assert_eq!(integration.subscription().clusters().count(), 1);
    ///
    /// let errors = build(json!({ "sink": "opsgenie", "api_key": { "file": "/etc/shadow" } })).unwrap_err();
    /// assert_eq!(errors.iter().map(|error| error.key()).collect::<Vec<_>>(), [Some("api_key")]);
    /// # Ok::<(), Box<dyn std::error::Error>>(())
    /// ```
    ///
    /// # Errors
    /// The first error of each [key](ConfigError::key). A sink's own checks can stop at their first error, and a key within
    /// `#[serde(flatten)]` is unknown. Unlike a file, valid settings get no warnings.
    ///
    /// The settings can have up to 256 KiB and 32 levels. A key with `null` or `""` counts as absent.
    pub fn tenant_integration<N: Into<Name>>(
        &self,
        name: &str,
        tenant: &str,
        clusters: impl IntoIterator<Item = N>,
        settings: &serde_json::Value,
    ) -> Result<Integration, ConfigErrors> {
        build(self, name, tenant, &clusters.into_iter().map(Into::into).collect(), settings)
    }
}

fn build(
    registry: &Registry,
    name: &str,
    tenant: &str,
    clusters: &BTreeSet<Name>,
    settings: &serde_json::Value,
) -> Result<Integration, ConfigErrors> {
    let document = Document::untrusted(&format!("the settings of `{}`", name.escape_debug()));
    let report = Report::new(&document);
    let (node, keys) = json::convert(settings, [("name", name), ("tenant_scope", tenant)], &report);
    let built = node.and_then(|node| {
        check_clusters(&report, &node, clusters);
        Author::Tenant(registry.tenancy.clone()).read(|| single_integration(&report, &node, registry))
    });
    let problems = report.into_problems();
    let Some(planned) = built.filter(|_| problems.is_empty()) else { return Err(errors(problems, &keys, &document)) };
    let subscription = planned.integration.subscription().clone().with_isolation();
    if subscription.clusters().next().is_some() {
        return Ok(planned.integration.with_subscription(subscription));
    }
    Ok(planned.integration.with_subscription(subscription.with_clusters(clusters.iter().cloned())))
}

/// Refuses the clusters that the tenant does not have.
fn check_clusters(report: &Report<'_>, node: &Node, clusters: &BTreeSet<Name>) {
    // The integration reports an invalid value.
    let ignored = Report::new(report.document);
    let selected = Section::new(&ignored, node, &[], "").common::<Vec<String>>(CLUSTER_IDS).unwrap_or_default();
    let section = Section::new(report, node, &[], "");
    let unknown: Vec<_> = selected.iter().filter(|cluster| !clusters.contains(cluster.as_str())).collect();
    if !unknown.is_empty() {
        let message = format!("`{CLUSTER_IDS}` has unknown clusters: {unknown:?}; remove them");
        report.record(Problem::new(ConfigErrorKind::InvalidValue, section.span_of(CLUSTER_IDS), message));
    }
}

/// Returns whether a tenant can use a sink. The others write to the program's output, or to its own agents.
pub(crate) fn may_use(sink: &str) -> bool {
    !["console", FORWARDING_SINK].contains(&sink)
}

/// Returns the keys whose presence or absence makes a sink use the machine's identity.
pub(crate) fn machine_keys<'a>(section: &'a Section<'_>, sink: &'a Metadata) -> impl Iterator<Item = &'a str> {
    let present = sink.machine_keys.iter().filter(|key| section.has(key));
    present.chain(sink.machine_defaults.iter().filter(|key| !section.has(key))).map(|key| &**key)
}

/// Refuses the settings with which a sink would use the machine's identity.
pub(crate) fn check_machine_keys(section: &Section<'_>, sink: &Metadata) {
    for key in machine_keys(section, sink) {
        if section.has(key) {
            section.refuse_at(key, format_args!("`{key}` is not allowed; remove it"));
        } else {
            section.report_missing(key, "");
        }
    }
}

/// Returns the first error of each key. Later ones follow from it: a value that was removed is also missing.
fn errors(problems: Vec<Problem>, keys: &Keys, document: &Document) -> ConfigErrors {
    let mut seen = BTreeSet::new();
    let error = |problem: Problem| {
        let key = keys.of(&problem);
        let error = Problem { span: None, ..problem }.into_error(document, &Masks::default());
        let (message, help) = (without_references(&error.message), error.help.as_deref().map(without_reserved_keys));
        ConfigError { key, message, help, ..error }
    };
    let is_first = |error: &ConfigError| error.key.clone().is_none_or(|key| seen.insert(key));
    ConfigErrors::new(problems.into_iter().map(error).filter(is_first).collect())
}

/// Removes the advice to read a secret from a file or a variable.
fn without_references(message: &str) -> String {
    let message = message.replace(SECRET_FORMS, "a secret in quotes");
    let example = |start| {
        let (before, rest) = message.split_once(start)?;
        Some([before, rest.split_once(" }")?.1].concat())
    };
    example(", such as { env = ").or_else(|| example(", such as { file = ")).unwrap_or_else(|| message.clone())
}

fn without_reserved_keys(help: &str) -> String {
    help.split(", ").filter(|key| !RESERVED.contains(key)).collect::<Vec<_>>().join(", ")
}
