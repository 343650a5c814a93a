//! Volumes and statuses whose series remain after they are gone.

use tidegate_source_kurrentdb::metrics::{Figure, Reader};

use super::{TEXT, at, options, read};

/// Reads a response with `volumes` (mount point, used bytes of 100) and returns those with samples.
fn live(reader: &mut Reader, volumes: &[(&str, u32)]) -> Vec<String> {
    let series = |(disk, used): &(&str, u32)| {
        let size = if *disk == "Unknown" { 0 } else { 100 };
        let line = |kind, bytes| format!("kurrentdb_sys_disk_bytes{{disk=\"{disk}\",kind=\"{kind}\"}} {bytes} 1\n");
        line("used", *used) + &line("total", size)
    };
    let body: Vec<String> = volumes.iter().map(series).collect();
    let body = body.concat();
    let scrape = reader.read(body.as_bytes(), TEXT, at()).expect("a scrape");
    let used = scrape.samples.iter().filter(|sample| &*sample.name == "system.filesystem.used");
    used.filter_map(|sample| sample.resource.part.as_deref().map(str::to_owned)).collect()
}

#[test]
fn ignores_former_volumes() {
    let mut reader = Reader::new(options());
    assert_eq!(live(&mut reader, &[("Unknown", 0)]), [""; 0]);
    assert_eq!(live(&mut reader, &[("Unknown", 0), ("/old", 90)]), ["/old"]);
    assert_eq!(live(&mut reader, &[("Unknown", 0), ("/old", 90), ("/new", 10)]), ["/new"]);
    assert_eq!(live(&mut reader, &[("Unknown", 0), ("/old", 90), ("/new", 10)]), ["/new"]);

    let mut later = Reader::new(options());
    assert_eq!(live(&mut later, &[("/old", 90), ("/new", 10)]), ["/new", "/old"], "either may be the former one");
    assert_eq!(live(&mut later, &[("/old", 90), ("/new", 11)]), ["/new"]);
}

#[test]
fn invalid_values_of_a_volume_are_reported() {
    for (used, total, reason) in [
        ("5", "3", "the server reports invalid values for /data: used 5 B, total 3 B"),
        ("5", "Nan", "the server reports invalid values for /data: used 5 B, total no value"),
        ("0", "0", "the server reports invalid values for /data: used 0 B, total 0 B"),
    ] {
        let body = format!(
            "kurrentdb_sys_disk_bytes{{disk=\"/data\",kind=\"used\"}} {used}\n\
             kurrentdb_sys_disk_bytes{{disk=\"/data\",kind=\"total\"}} {total}\n"
        );
        let scrape = read(&body, options()).expect("a scrape");
        let missing = scrape.missing.iter().find(|missing| missing.figure == Figure::Filesystem).expect("missing");
        assert_eq!(
            missing.to_string(),
            format!("disk-usage is unknown: {reason}; run an agent with a host source on the node")
        );
    }
}

#[test]
fn latest_status_of_each_component_counts() {
    let body = "kurrentdb_statuses{name=\"Node\",status=\"Leader\"} 1785058150\n\
                kurrentdb_statuses{name=\"Node\",status=\"PreLeader - WaitingForChaser\"} 1785058212\n\
                kurrentdb_statuses{name=\"Node\",status=\"Follower\"} 1785058100\n\
                kurrentdb_statuses{name=\"Scavenge\",status=\"Chunk Execution\"} 1785058212\n\
                kurrentdb_statuses{name=\"Odd\",status=\"x\"} 1e300\n\
                kurrentdb_statuses{status=\"x\"} 1\n";
    let scrape = read(body, options()).expect("a scrape");
    let statuses: Vec<_> = scrape
        .statuses
        .iter()
        .map(|status| (&*status.name, &*status.status, status.detail.as_deref(), status.at.timestamp()))
        .collect();
    assert_eq!(
        statuses,
        [
            ("Node", "PreLeader", Some("WaitingForChaser"), 1_785_058_212),
            ("Scavenge", "Chunk Execution", None, 1_785_058_212)
        ]
    );
    assert_eq!(scrape.role().map(|role| &**role), Some("PreLeader"));
    assert_eq!(scrape.samples.iter().filter(|sample| &*sample.name == "kurrentdb.statuses").count(), 6);
}

#[test]
fn former_leader_reports_no_subscriptions_and_projections() {
    let body = "kurrentdb_persistent_sub_parked_messages{group_name=\"billing\"} 7\n\
                kurrentdb_projection_running{projection=\"totals\"} 1\n\
                kurrentdb_elections_count_total 3\n";
    for (role, expected) in
        [(None, 3), (Some("Leader"), 4), (Some("Follower"), 2), (Some("PreLeader - WritingEpoch"), 2)]
    {
        let status = role.map(|role| format!("kurrentdb_statuses{{name=\"Node\",status=\"{role}\"}} 1785058212\n"));
        let scrape = read(&format!("{body}{}", status.unwrap_or_default()), options()).expect("a scrape");
        assert_eq!(scrape.samples.len(), expected, "{role:?}: {:?}", scrape.samples);
    }
}
