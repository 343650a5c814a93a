//! The routes as an `alertmanager.yml`, which `amtool config routes` evaluates by itself.

use serde_json::{Value, json};
use tidegate_event::{EventKind, Severity};
use tidegate_router::{Integration, Matcher, Route};

use super::NO_RECEIVER;

/// amtool rejects an unknown key and prints its name. Other clients require a route, and ignore the key.
const NO_EQUIVALENT: &str = "these_routes_need_the_command_tidegate_route";

/// Returns a configuration that selects the same receivers, or else one that amtool rejects.
pub(super) fn original(integrations: &[Integration]) -> String {
    let names = integrations.iter().map(|integration| &**integration.name()).chain([NO_RECEIVER]);
    let receivers: Vec<Value> = names.map(|name| json!({ "name": name })).collect();
    let mut config = json!({ "route": { "receiver": NO_RECEIVER }, "receivers": receivers });
    match integrations.iter().map(routes).collect::<Option<Vec<_>>>() {
        Some(routes) => config["route"]["routes"] = routes.concat().into(),
        None => config[NO_EQUIVALENT] = true.into(),
    }
    // JSON is valid YAML.
    format!(
        "# This is tidegate. Only the matchers of the routes are shown; see tidegate.toml for the rest.\n{config:#}\n"
    )
}

/// Returns the routes to an integration; `None` if Alertmanager cannot express its filters.
fn routes(integration: &Integration) -> Option<Vec<Value>> {
    let subscription = integration.subscription();
    let kinds = subscription.kinds().intersection(integration.sink().profile().kinds());
    if subscription.is_muted() || !kinds.contains(EventKind::Issue) {
        return Some(Vec::new());
    }
    if subscription.min_severity() > Severity::Info
        || subscription.clusters().next().is_some()
        || subscription.tenant().is_some()
    {
        return None;
    }
    let all = [Route::default()];
    // Routes with `min_severity` have no equivalent, but do not matter next to one that selects everything.
    let has = |test: fn(&Route) -> bool| subscription.routes().iter().any(test);
    let selects_all = has(|route| route.min_severity().is_some())
        && has(|route| route.min_severity().is_none() && route.selector().is_empty());
    let routes = if subscription.routes().is_empty() || selects_all { &all[..] } else { subscription.routes() };
    let convert =
        |route| Some(json!({ "receiver": integration.name(), "matchers": matchers(route)?, "continue": true }));
    routes.iter().map(convert).collect()
}

/// Returns the conditions of a route; `None` for `min_severity`, and for an exception with several matchers, which has no
/// inverse.
fn matchers(route: &Route) -> Option<Vec<String>> {
    if route.min_severity().is_some() {
        return None;
    }
    let selector = route.selector();
    let required = selector.matchers.as_slice().iter().map(|matcher| text(matcher, false));
    let excepted = selector.except.iter().map(|except| match except.as_slice() {
        [matcher] => text(matcher, true),
        _ => None,
    });
    required.chain(excepted).collect()
}

/// Writes a matcher or its inverse; `None` if older clients cannot parse it.
fn text(matcher: &Matcher, is_inverted: bool) -> Option<String> {
    let name = matcher.name();
    let is_plain_name = name.chars().all(|letter| letter.is_ascii_alphanumeric() || letter == '_')
        && !name.starts_with(|letter: char| letter.is_ascii_digit());
    let is_plain_value =
        !matcher.value().contains(|letter: char| letter.is_control() || matches!(letter, '\u{2028}' | '\u{2029}'));
    let operator = match (matcher.operator().is_regex(), matcher.operator().is_negated() != is_inverted) {
        (false, false) => "=",
        (false, true) => "!=",
        (true, false) => "=~",
        (true, true) => "!~",
    };
    let value = matcher.value().replace('\\', "\\\\").replace('"', "\\\"");
    (is_plain_name && is_plain_value).then(|| format!("{name}{operator}\"{value}\""))
}
