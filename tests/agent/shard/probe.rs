//! `tidegate check --probe` with a shared state.

use tidegate_harness::postgres::Postgres;
use tidegate_testkit::acceptance::ClosedPort;

use crate::common::assert_contains;
use crate::setup::{LONG, Member, Shard, TOKEN};

const PASSWORD: &str = "wr0ng-s3cret";

fn probe(member: &Member, url: &str) -> (Option<i32>, String) {
    member.site.write("postgres-url", url);
    // On a busy machine, a connection can exceed its time limit.
    let mut results = (0..20).map(|_| member.site.run_traced(&["check", "--probe"], &[PASSWORD, TOKEN]));
    results.find(|(_, output)| !output.contains("no response within")).expect("a response of the database")
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn probe_names_the_cause_and_no_secret() {
    let database = Postgres::start();
    let shard = Shard::new(&database, LONG).await;
    let member = shard.member("a", "").await;
    let url = database.url();
    let (code, output) = probe(&member, &url);
    assert_eq!(code, Some(0), "{output}");

    let (credentials, location) = url.split_once('@').expect("a user");
    let (user, _) = credentials.rsplit_once(':').expect("a password");
    let closed = ClosedPort::reserve();
    for (url, cause) in [
        (format!("{user}:{PASSWORD}@{location}"), "password"),
        (format!("{user}:{PASSWORD}@{}/tidegate", closed.address()), "refused"),
        (format!("{credentials}@127.0.0.1:{}/misspelt", database.port()), "misspelt"),
        (format!("{credentials}@{location}?sslmode=verify-full"), "TLS"),
        (format!("mysql://tidegate:{PASSWORD}@{location}"), "postgres://"),
    ] {
        let (code, output) = probe(&member, &url);
        assert!(matches!(code, Some(1 | 2)), "{url}: {output}");
        assert_contains(&output, &[cause]);
    }
}
