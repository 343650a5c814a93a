//! Consumers whose store fails, or whose settings are wrong.

use std::sync::{Arc, Mutex};

use super::*;

#[tokio::test]
async fn last_known_checkpoint_outlasts_its_store_and_a_restart() {
    let status = Arc::new(Mutex::new(200));
    let served = Arc::clone(&status);
    let metrics = Server::start(move |_| text(*served.lock().unwrap(), "position 1\n")).await;
    let metric = Checkpoint::metric(tidegate_base::Secret::literal(metrics.url()), "position", Labels::default());
    let append = |streams: &mut Streams| _ = streams.append("order-1", "Placed", "");
    let consumers = ["a", "b"].map(|name| Consumer::new(name, "order-1", metric.clone()));
    let mut setup = Setup::new(consumers, |streams| (0..2).for_each(|_| append(streams))).await;
    setup.expect(&["up to date"; 2]).await;
    *status.lock().unwrap() = 503;
    setup.expect(&["lag unknown, checkpoint unreadable"; 2]).await;
    setup.cluster.streams(append);
    setup.intakes = setup.source.open(setup.cursor.clone()).await.unwrap();
    setup.expect(&["2@order-1"; 2]).await;
    let [a, b] = &*setup.readings else { panic!("two readings") };
    assert!(
        matches!(a.note, Some(LagNote::Unreadable { has_new_events: true, .. }))
            && a.incident.is_some()
            && a.incident == b.incident,
        "{a:?}"
    );
    *status.lock().unwrap() = 401;
    setup.expect(&["not watched"; 2]).await;
}

#[tokio::test]
async fn only_a_selected_event_after_the_first_failed_read_is_new_also_after_an_edit() {
    for stream in ["$all", "shop"] {
        let status = Arc::new(Mutex::new(200));
        let served = Arc::clone(&status);
        let position = Arc::new(AtomicU64::new(0));
        let exported = Arc::clone(&position);
        let body = move || format!("position {}\n", exported.load(Ordering::Relaxed));
        let metrics = Server::start(move |_| text(*served.lock().unwrap(), body())).await;
        let metric = Checkpoint::metric(tidegate_base::Secret::literal(metrics.url()), "position", Labels::default());
        let consumer = |types: &[&str]| Consumer::new("a", stream, metric.clone()).with_type_prefixes(types.to_vec());
        let fill = |streams: &mut Streams| {
            let appended = [(); 3].map(|()| streams.append("shop", "Placed", ""));
            position.store(if stream == "$all" { appended[1] } else { 1 }, Ordering::Relaxed);
        };
        let mut setup = Setup::new([consumer(&["Placed"])], fill).await;
        setup.expect(&["2@shop"]).await;
        *status.lock().unwrap() = 503;
        while setup.readings[0].note.is_none() {
            setup.round().await;
        }
        setup.cluster.streams(|streams| streams.append("shop", "LoggedIn", ""));
        for (types, has_new_events) in [(&["Placed"][..], false), (&["Placed", "LoggedIn"], true)] {
            setup.edit([consumer(types)]).await;
            setup.expect(&["2@shop"]).await;
            let LagReading { note, event_type, .. } = &setup.readings[0];
            assert!(
                matches!(note, Some(LagNote::Unreadable { has_new_events: new, .. }) if *new == has_new_events),
                "{note:?}"
            );
            assert_eq!(event_type.as_deref(), Some("Placed"));
        }
    }
}

#[tokio::test]
async fn types_and_indexes_select_events_and_refusals_affect_no_other_consumer() {
    let of_log = |name: &str, prefix| {
        Consumer::new(name, "$all", Checkpoint::stream("checkpoint_a", "position")).with_stream_prefixes([prefix])
    };
    let consumers = [
        consumer("a", "order-1").with_type_prefixes(["Paid"]),
        of_log("b", "order-").with_type_prefixes(["Paid"]),
        of_log("c", "$idx-ce-order"),
        of_log("d", "$idx-et-Paid"),
        of_log("e", "$idx-all"),
    ];
    let refused = (10..30).map(|number| of_log(&number.to_string(), "$idx-user-missing"));
    let mut setup = Setup::new(refused.chain(consumers), |streams| {
        streams.save_checkpoint("a", None);
        for (stream, event_type) in
            [("orders-1", "PaidOut"), ("bill-1", "Paid"), ("order-1", "Placed"), ("order-1", "Paid")]
        {
            streams.append(stream, event_type, "");
        }
    })
    .await;
    let found = ["1@order-1", "1@order-1", "0@order-1", "0@bill-1", "0@orders-1"];
    setup.expect(&[&["not watched"; 20][..], &found].concat()).await;
}

#[tokio::test]
async fn probe_shows_each_checkpoint_and_the_settings_that_do_not_fit() {
    let consumers =
        [consumer("a", "$all"), consumer("b", "$all").with_stream_prefixes(["order-"]), consumer("c", "Order-1")];
    let mut position = 0;
    let mut setup = Setup::new(consumers.clone(), |streams| {
        position = streams.append("Order-1", "Placed", "SECRET");
        for name in ["a", "b", "c"] {
            streams.save_checkpoint(name, Some(position));
        }
        streams.append("Order-1", "Paid", "SECRET");
    })
    .await;
    setup.expect(&["1@Order-1", UNMATCHED, "checkpoint beyond the end"]).await;
    // A probe has only one round, which would scan for just 50 ms at the pace of the tests.
    setup.source = super::source(&setup.nodes.0, &setup.nodes.1, 1.0, consumers);
    let probe = setup.source.inspect().await;
    let first = format!("consumer a: checkpoint {position} at 0@Order-1 (Placed); next event 1@Order-1 (Paid); ");
    assert!(probe.found[0].starts_with(&first), "{probe:?}");
    assert!(
        matches!(&*probe.warnings, [b, c] if b.contains("`order-`") && c.contains("Order-1 ends at 1")),
        "{probe:?}"
    );
    setup.cluster.streams(|streams| ["$all", "Order-1"].map(|stream| streams.set_readable(stream, false)));
    assert_eq!(setup.source.inspect().await.failures.concat().matches("python3").count(), 1);
}
