//! The arguments of `tidegate simulate`.

use std::path::PathBuf;

use clap::builder::{PossibleValuesParser, TypedValueParser};

use super::path;
use crate::commands::simulate::Simulation;

#[derive(Debug, clap::Args)]
pub(crate) struct SimulateArgs {
    /// The scenario to play: the overview, or a single issue kind
    #[arg(value_name = "SCENARIO", default_value = "overview", value_parser = scenario())]
    pub(crate) scenario: Simulation,
    /// Replay a recording from "{program} record" instead of a scenario
    #[arg(long, value_name = "FILE", conflicts_with = "scenario")]
    pub(crate) recording: Option<PathBuf>,
    /// Use the integrations and detectors of this configuration file [default: print issues on the terminal]
    #[arg(short, long, value_name = "FILE", value_parser = path())]
    pub(crate) config: Option<PathBuf>,
    /// How many times faster than real time to play, from 0.1 to 120
    #[arg(long, value_name = "FACTOR", default_value_t = DEFAULT_SPEED)]
    pub(crate) speed: f64,
}

fn scenario() -> impl TypedValueParser<Value = Simulation> {
    let find = |name: String| Simulation::all().find(|simulation| simulation.name() == name).unwrap_or_default();
    PossibleValuesParser::new(Simulation::all().map(Simulation::name)).map(find)
}

/// Plays 15 minutes in 37.5 seconds.
const DEFAULT_SPEED: f64 = 24.0;
