//! Healthy read models that resemble stale ones.

use chrono::TimeDelta;
use tidegate_base::Random;
use tidegate_mock_kurrentdb::streams::Streams;
use tidegate_source_kurrentdb::{Checkpoint, Consumer};

use crate::plan::{MINUTE, Stretch};
use crate::routines::{Script, rolling_restart};

pub(crate) const NAME: &str = "read-models";
pub(crate) const LENGTH: u32 = 45 * MINUTE;
const MODELS: [&str; 4] = ["idle", "rebuilt", "deployed", "batched"];

/// Returns the consumers that the agent has during a stretch. Measuring them all month would take too long.
pub(crate) fn consumers(stretch: &Stretch) -> Vec<Consumer> {
    if stretch.name != NAME {
        return stretch.fault.and_then(|fault| fault.consumer()).into_iter().collect();
    }
    let consumer =
        |name: &str, stream| Consumer::new(name, stream, Checkpoint::stream(format!("checkpoint_{name}"), "position"));
    let model = |name| {
        consumer(name, "$all").with_stream_prefixes([name]).with_checkpoint_every(if name == "batched" {
            100
        } else {
            1
        })
    };
    MODELS.into_iter().map(model).chain([consumer("expired", "sessions")]).collect()
}

pub(crate) fn script(random: Random) -> Script {
    let mut script = Script::new(random);
    change(&mut script, start);
    script.wait(MINUTE..2 * MINUTE);
    change(&mut script, |streams| streams.read_model("idle").writes = 0);
    change(&mut script, |streams| streams.read_model("deployed").speed = 0);
    script.wait(2 * MINUTE..4 * MINUTE);
    change(&mut script, |streams| streams.read_model("deployed").speed = 2);
    change(&mut script, |streams| streams.clock_offset = TimeDelta::hours(-1));
    script.wait(10 * MINUTE..12 * MINUTE);
    change(&mut script, |streams| streams.clock_offset = TimeDelta::zero());
    change(&mut script, |streams| streams.read_model("rebuilt").handled = 0);
    rolling_restart(&mut script);
    script.second = LENGTH - 1;
    for name in MODELS {
        script.cluster(move |cluster| cluster.streams(|streams| streams.read_model(name).writes = 0));
    }
    script
}

fn start(streams: &mut Streams) {
    for name in MODELS {
        streams.read_model(name).speed = 2;
    }
    streams.read_model("batched").checkpoint_every = 100;
    for _ in 0..3 {
        streams.append("sessions", "Opened", "{}");
    }
    streams.save_checkpoint("expired", Some(0));
    streams.expire("sessions", 3);
}

fn change(script: &mut Script, step: fn(&mut Streams)) {
    script.cluster(move |cluster| cluster.streams(step));
}
