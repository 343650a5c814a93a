//! The burst on PostgreSQL, next to `pgbench` with the same rows.

use std::process::Command;
use std::time::Duration;

use tidegate_harness::postgres::{Postgres, program};
use tokio::time::sleep;

use super::setup::Setup;
use super::{ALERTS, Run, measure, webhook};
use crate::process::Process;
use crate::report::{Values, count, row, table};
use crate::turns;

/// Records each change of a row with its transaction. A deletion has no value.
const RECORD: &str = "
    CREATE TABLE recorded (transaction bigint, space smallint, key bytea, value bytea);
    CREATE FUNCTION record_change() RETURNS trigger LANGUAGE plpgsql SECURITY DEFINER AS $$ BEGIN
        INSERT INTO recorded VALUES (txid_current(), coalesce(NEW.space, OLD.space), coalesce(NEW.key, OLD.key), NEW.value);
        RETURN NULL;
    END $$;
    CREATE TRIGGER record_change AFTER INSERT OR UPDATE OR DELETE ON tidegate_record
        FOR EACH ROW EXECUTE FUNCTION record_change()";

/// Numbers the recorded transactions from 1.
const NUMBER: &str = "
    DROP FUNCTION record_change CASCADE;
    CREATE TABLE saves AS SELECT dense_rank() OVER (ORDER BY transaction) AS save, space, key, value FROM recorded;
    CREATE INDEX ON saves (save);
    GRANT SELECT ON saves TO tidegate;
    ANALYZE saves";

/// Repeats one save, without a fence. The rows are already on the server, which favours `pgbench`.
const SCRIPT: &str = "\\set save :save + 1
    WITH written AS (
        INSERT INTO tidegate_record SELECT 'burst', space, key, value FROM saves WHERE save = :save AND value IS NOT NULL
        ON CONFLICT (shard, space, key) DO UPDATE SET value = excluded.value
    )
    DELETE FROM tidegate_record WHERE ctid = ANY (ARRAY(
        SELECT (SELECT ctid FROM tidegate_record r WHERE r.shard = 'burst' AND r.space = s.space AND r.key = s.key)
        FROM saves s WHERE save = :save AND value IS NULL));
";

/// Runs `postgres`.
pub(crate) async fn compare() {
    let database = Postgres::start();
    measure(async |url| {
        let setup = start(&database, url).await;
        database.query(RECORD);
        setup
    })
    .await;
    database.query(NUMBER);
    let number = |figure: &str| database.query(&format!("SELECT {figure} FROM saves")).parse().expect("a number");
    let (saves, rows, bytes): (usize, usize, usize) =
        (number("max(save)"), number("count(*)"), number("sum(length(key) + length(value))"));

    let (mut runs, mut floors) = (Vec::<Run>::new(), Vec::new());
    for _ in 0..turns() {
        clear(&database);
        runs.push(measure(async |url| start(&database, url).await).await);
        clear(&database);
        floors.push(pgbench(&database, saves));
    }

    let title = format!(
        "{} new alerts, which write {} rows of {} bytes in {} saves; median of {} turns:",
        count(ALERTS),
        count(rows),
        count(bytes / rows),
        count(saves),
        turns()
    );
    table(&title, &["program", "alerts/s", "delay, p50 / p99", "rate ratio"]);
    let median = |figure: fn(&Run) -> f64| Values::of(&runs, figure).median();
    let delay = format!("{:.0} / {:.0} ms", median(|run| run.p50), median(|run| run.p99));
    let (agent, floor) = (Values::of(&runs, |run| run.per_second), Values::of(&floors, |rate| *rate));
    row(&["tidegate", &agent.with_range(), &delay, "1.00"]);
    row(&["pgbench", &floor.with_range(), "", &format!("{:.2}", agent.median() / floor.median())]);
}

/// Starts an agent, and waits for the first save of its router.
async fn start(database: &Postgres, url: &str) -> Setup {
    let mut setup = Setup::start_with(|address, _| {
        let config = format!("[[source]]\ntype = 'alertmanager'\n{}", webhook(url));
        Process::agent_of_shard(address, &database.url(), "burst", &config)
    })
    .await;
    let is_true = |condition: &str| database.query(&format!("SELECT {condition}")) == "t";
    while !is_true("to_regclass('tidegate_record') IS NOT NULL") || !is_true("count(*) > 0 FROM tidegate_record") {
        setup.process.assert_running();
        sleep(Duration::from_millis(100)).await;
    }
    sleep(Duration::from_secs(1)).await;
    setup
}

fn clear(database: &Postgres) {
    database.query("TRUNCATE tidegate_shard, tidegate_fence, tidegate_record, tidegate_agent");
    database.query("CHECKPOINT");
}

/// Repeats the recorded saves, and returns the alerts per second that they stand for.
fn pgbench(database: &Postgres, saves: usize) -> f64 {
    let script = database.folder().join("save.sql");
    std::fs::write(&script, SCRIPT).expect("written");
    let mut command = Command::new(program("pgbench"));
    command.args(["--no-vacuum", "--protocol=prepared", "--define=save=0", &format!("--transactions={saves}")]);
    let output = command.arg("--file").arg(script).arg(database.url()).output().expect("pgbench");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let text = String::from_utf8_lossy(&output.stdout);
    let rate = text.lines().find_map(|line| line.strip_prefix("tps = ")?.split(' ').next()?.parse::<f64>().ok());
    rate.expect("transactions per second") * ALERTS as f64 / saves as f64
}
