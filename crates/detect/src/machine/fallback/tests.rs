use tidegate_base::Random;
use tidegate_event::{Event, Reading, Severity};

use super::*;
use crate::machine::Usage;
use crate::test_util::{at, node};
use crate::{Condition, Finding, IssueDetails};

const GIB: f64 = (1 << 30) as f64;

/// One node, with a round every 10 s.
struct Run {
    fallback: Fallback,
    ledger: Ledger,
    second: i64,
}

impl Run {
    fn new() -> Self {
        Self { fallback: Fallback::new(Vec::new()), ledger: Ledger::new(Random::seeded(1)), second: 0 }
    }

    /// Runs rounds of a response and the samples of the host source. Returns the last result.
    fn pass(&mut self, rounds: u32, figures: &ServerFigures, host: &[(&str, f64)]) -> Selected {
        let mut round = |_| {
            self.second += 10;
            let now = at(self.second);
            let carrier = Sample::carrying(ServerFigures::METRIC, node("a"), (), now);
            let selected = self.fallback.select(&carrier, figures, &self.ledger, &|_| Some(0.9), now);
            for (name, value) in host {
                self.fallback.observe(&Sample::new(*name, node("a"), *value, "1", now).expect("finite"), || now);
            }
            selected
        };
        (0..rounds).map(&mut round).reduce(|_, last| last).expect("a round")
    }

    /// Returns the selected memory, as in `container 3.9/4.0, 8.0/16.0`. The node's has no name.
    fn memory(&mut self, rounds: u32, memory: ServerMemory, host: Option<Usage>) -> String {
        let host = host.map(|host| vec![(system::MEMORY_TOTAL, host.size), (system::MEMORY_USED, host.used)]);
        let selected = self.pass(rounds, &ServerFigures { memory, ..figures() }, &host.unwrap_or_default());
        let describe = |(total, used): (&Sample, &Sample)| {
            let part = used.resource.part.as_deref().unwrap_or_default();
            format!("{part} {:.1}/{:.1}", used.value() / GIB, total.value() / GIB).trim().to_owned()
        };
        let pairs = samples(&selected, system::MEMORY_TOTAL).zip(samples(&selected, system::MEMORY_USED));
        pairs.map(describe).collect::<Vec<_>>().join(", ")
    }

    fn open_memory_issue(&mut self, resource: Resource, usage: Usage) {
        let evidence = [(system::MEMORY_USED, usage.used), (system::MEMORY_TOTAL, usage.size)];
        let evidence = evidence.map(|(name, value)| Reading::new(name, value, "By"));
        let details = IssueDetails::new(Severity::Error, "full").with_evidence(evidence);
        self.ledger.apply(Finding::new(IssueKey::new("memory-usage", resource), Condition::Met(details), at(0)));
    }
}

fn samples<'a>(selected: &'a Selected, name: &'a str) -> impl Iterator<Item = &'a Sample> {
    selected.signals.iter().filter_map(move |signal| match signal {
        Signal::Event(Event::Metric(sample)) if *sample.name == *name => Some(sample),
        _ => None,
    })
}

fn figures() -> ServerFigures {
    ServerFigures { is_fallback: true, ..ServerFigures::default() }
}

fn usage(used: f64, size: f64) -> Usage {
    Usage { used: used * GIB, size: size * GIB }
}

/// A server from 25.1 on a machine with 16 GiB. It reports no total.
fn unlimited(free: f64) -> ServerMemory {
    ServerMemory {
        free: Some(free * GIB),
        heap_limit: Some(9.6 * GIB),
        is_limit_assumed: true,
        ..ServerMemory::default()
    }
}

/// The same with `physical_memory`.
fn configured(free: f64) -> ServerMemory {
    ServerMemory { usage: Some(usage(16.0 - free, 16.0)), is_limit_assumed: false, ..unlimited(free) }
}

/// A server with `physical_memory` in a container. The machine has 8 GiB free.
fn container(used: f64, limit: f64) -> ServerMemory {
    let own = Some(usage(used, limit));
    ServerMemory { usage: own, process: own, heap_limit: Some(limit * 0.75 * GIB), is_limited: true, ..configured(8.0) }
}

/// A server up to 25.0 with a heap limit, and without `physical_memory`. It reports a container of `heap / 0.75`.
fn with_heap_limit(used: f64, heap: f64) -> ServerMemory {
    ServerMemory { is_limit_assumed: true, ..container(used, heap / 0.75) }
}

#[test]
fn memory_of_each_setup() {
    let half = usage(8.0, 16.0);
    // The setup, the server, the host source, and the selected memory while that is up and after it has stopped.
    for (setup, server, host, while_up, while_down) in [
        ("both on the machine", unlimited(7.0), half, "", "9.0/16.0"),
        ("the server reports no free memory", ServerMemory { free: None, ..configured(7.0) }, half, "", "9.0/16.0"),
        // A known limit: if the difference is a cache, the page is false.
        ("the server is full, and shows 9 % more", unlimited(1.0), usage(13.5, 16.0), "", "15.0/16.0"),
        ("the server is full with the cache of ZFS", unlimited(1.0), usage(13.3, 16.0), "", ""),
        ("the server is at 91 % with that cache", unlimited(1.5), half, "", ""),
        ("the server is at 89 % with that cache", unlimited(1.7), half, "", "14.3/16.0"),
        (
            "the same next to a container",
            ServerMemory { free: Some(GIB), ..container(3.0, 4.0) },
            half,
            "container 3.0/4.0",
            "container 3.0/4.0",
        ),
        ("the server reports nothing", ServerMemory::default(), half, "", ""),
        ("both in one container", container(3.0, 4.0), usage(3.1, 4.0), "", "3.0/4.0"),
        // A known limit: the server has no figure without those files, so the memory is not watched.
        ("both in one container, with mapped files", container(3.9, 4.0), usage(2.4, 4.0), "", ""),
        ("the process includes mapped files", container(15.3, 16.0), half, "", "8.0/16.0"),
        ("the server in a container", container(3.9, 4.0), half, "container 3.9/4.0", "container 3.9/4.0, 8.0/16.0"),
        ("the host source in a container", configured(7.0), usage(0.1, 0.5), "machine 9.0/16.0", "machine 9.0/16.0"),
        (
            "the same with a heap limit",
            with_heap_limit(9.0, 9.6),
            usage(0.1, 0.5),
            "machine 4.8/12.8",
            "machine 4.8/12.8",
        ),
        ("the recommended heap limit", with_heap_limit(12.0, 9.6), half, "", "8.0/16.0"),
        ("a round heap limit", with_heap_limit(10.0, 8.0), half, "", "8.0/16.0"),
        // A known limit: there is no container. Both sizes are round, so it is assumed, and can page.
        ("a heap limit of 6 GiB", with_heap_limit(7.8, 6.0), half, "container 7.8/8.0", "container 7.8/8.0, 8.0/16.0"),
        // A known limit: its heap limit is the recommended one for the machine, so the full container is missed.
        ("a container with 80 % of the machine", with_heap_limit(12.7, 12.8 * 0.75), half, "", "8.0/16.0"),
    ] {
        let mut run = Run::new();
        assert_eq!(run.memory(3, server, Some(host)), while_up, "{setup}");
        assert_eq!(run.memory(5, server, None), while_down, "{setup}");
    }
}

#[test]
fn memory_without_any_sample_of_the_host_source() {
    for (setup, server, while_overdue) in [
        ("the total is unknown", unlimited(7.0), ""),
        ("the total is configured", configured(7.0), "9.0/16.0"),
        ("a configured container", container(3.9, 4.0), "container 3.9/4.0"),
        ("an assumed container", with_heap_limit(3.9, 3.0), "3.9/4.0"),
        ("a heap limit", with_heap_limit(12.0, 9.6), "4.8/12.8"),
    ] {
        let mut run = Run::new();
        assert_eq!(run.memory(3, server, None), "", "{setup}");
        assert_eq!(run.memory(1, server, None), while_overdue, "{setup}");
    }
}

#[test]
fn full_memory_after_each_history_of_comparisons() {
    // The history has rounds, and the used GiB of the server and the host source. Then the node agent stops, and the
    // server reports 15.8 GiB.
    for (situation, history, is_selected) in [
        ("the memory fills, and ends the node agent", &[(5, 8.0, 8.0)][..], true),
        ("the same just after the start of the agent", &[(1, 8.0, 8.0)], true),
        ("the same, and its last measurement arrives late", &[(5, 8.0, 8.0), (1, 15.8, 8.0)], true),
        ("it fills steadily", &[(3, 2.0, 2.0), (1, 4.0, 4.0), (1, 7.0, 7.0), (1, 10.0, 10.0), (1, 13.0, 13.0)], true),
        ("the host source last measured during a reboot", &[(5, 15.0, 15.0), (1, 15.0, 1.0)], true),
        ("the server is in a crash loop", &[(5, 13.0, 13.0), (4, 13.0, 2.0)], true),
        // A known limit: if only the cache has grown while the node agent is down, the page is false.
        ("the cache is small", &[(5, 9.6, 7.2)], true),
        ("the cache has shrunk", &[(5, 15.0, 8.0), (1, 8.0, 8.0)], true),
        ("the cache has grown", &[(5, 8.0, 8.0), (2, 15.0, 8.0)], false),
        // A known limit: on ZFS, the server's figure is the same if the memory really fills.
        ("the cache is always large", &[(5, 15.0, 8.0)], false),
    ] {
        let mut run = Run::new();
        for &(rounds, server, host) in history {
            run.memory(rounds, unlimited(16.0 - server), Some(usage(host, 16.0)));
        }
        assert_eq!(run.memory(5, unlimited(0.2), None), if is_selected { "15.8/16.0" } else { "" }, "{situation}");
    }
}

#[test]
fn server_continues_an_issue_only_after_it_has_shown_the_problem() {
    let mut run = Run::new();
    run.open_memory_issue(node("a"), usage(15.2, 16.0));
    for (free, expected) in [(8.0, ""), (1.0, "15.0/16.0"), (8.0, "8.0/16.0")] {
        assert_eq!(run.memory(4, unlimited(free), None), expected, "{free}");
    }
}

#[test]
fn part_with_an_issue_is_measured_until_its_size_is_unknown_or_the_host_source_is_removed() {
    let mut run = Run::new();
    run.open_memory_issue(node("a").with_part(ServerMemory::CONTAINER), usage(3.9, 4.0));
    assert_eq!(run.memory(3, container(3.0, 4.0), Some(usage(3.0, 4.0))), "container 3.0/4.0");
    for (figures, expected) in [
        (figures(), None),
        (ServerFigures { memory: unlimited(7.0), ..figures() }, Some("The limit is no longer known")),
        (ServerFigures::default(), Some("The host source was removed")),
    ] {
        let ended = run.pass(1, &figures, &[]).ended;
        assert_eq!(ended.first().and_then(|(_, cause)| cause.split('.').next()), expected);
    }
}

#[test]
fn load_in_each_state_of_the_host_source() {
    let server = |heap: f64, cores| {
        let memory = ServerMemory { heap_limit: Some(heap * GIB), ..ServerMemory::default() };
        ServerFigures { cores, load: [Some(9.0), None, None], memory, ..figures() }
    };
    let (both, only_load) = (&[(system::CORES, 4.0), (system::LOAD, 1.0)][..], &[(system::LOAD, 1.0)][..]);
    let mut run = Run::new();
    // One node over time. The last column has the selected cores and load.
    for (state, rounds, figures, host, expected) in [
        ("awaited", 3, server(8.0, Some(2.0)), &[][..], &[][..]),
        ("overdue", 1, server(8.0, Some(2.0)), &[], &[2.0, 9.0]),
        ("overdue, without cores", 1, server(8.0, None), &[], &[9.0]),
        ("it measures no cores", 2, server(8.0, Some(2.0)), only_load, &[2.0, 9.0]),
        ("it measures both", 2, server(8.0, Some(2.0)), both, &[]),
        ("stopped", 4, server(8.0, Some(2.0)), &[], &[4.0, 9.0]),
        ("resized, so it is awaited again", 3, server(16.0, Some(8.0)), &[], &[]),
        ("resized", 1, server(16.0, Some(8.0)), &[], &[8.0, 9.0]),
        ("resized, without cores", 1, server(16.0, None), &[], &[]),
    ] {
        let selected = run.pass(rounds, &figures, host);
        let values = samples(&selected, system::CORES).chain(samples(&selected, system::LOAD)).map(Sample::value);
        assert_eq!(values.collect::<Vec<_>>(), expected, "{state}");
    }
}
