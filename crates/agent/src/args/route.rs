//! The arguments of `tidegate route`.

use super::StateArgs;

#[derive(Debug, clap::Args)]
pub(crate) struct RouteArgs {
    #[command(flatten)]
    pub(crate) state: StateArgs,
    /// The labels of the alert, such as alertname=NodeDown team=db
    #[arg(value_name = "LABEL=VALUE", required = true, value_parser = parse_label)]
    pub(crate) labels: Vec<(String, String)>,
}

/// Parses `team=db`, or `team="db"` as Prometheus prints it.
pub(super) fn parse_label(text: &str) -> Result<(String, String), String> {
    let label = text.split_once('=').filter(|(name, _)| !name.is_empty() && !name.ends_with('!'));
    let (name, value) = label.ok_or("expected a name and a value, such as team=db")?;
    let unquoted = value.strip_prefix('"').and_then(|value| value.strip_suffix('"'));
    Ok((name.to_owned(), unquoted.unwrap_or(value).to_owned()))
}
