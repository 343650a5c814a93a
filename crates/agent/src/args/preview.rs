//! The arguments of `tidegate preview`.

use super::FileArgs;
use super::route::parse_label;

#[derive(Debug, clap::Args)]
pub(crate) struct PreviewArgs {
    #[command(flatten)]
    pub(crate) file: FileArgs,
    /// The integration
    #[arg(value_name = "NAME")]
    pub(crate) name: String,
    /// The labels of an alert, such as alertname=NodeDown team=db [default: an issue about a full disk]
    #[arg(value_name = "LABEL=VALUE", value_parser = parse_label)]
    pub(crate) labels: Vec<(String, String)>,
    /// An annotation of the alert, such as summary="The node is down"; can be repeated
    #[arg(long = "annotation", value_name = "NAME=VALUE", requires = "labels", value_parser = parse_label)]
    pub(crate) annotations: Vec<(String, String)>,
    /// Show the message for a resolved issue or group
    #[arg(long)]
    pub(crate) resolved: bool,
}
