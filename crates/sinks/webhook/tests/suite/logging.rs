use tidegate_base::Secret;
use tidegate_sink::Sink;
use tidegate_testkit::sample::{self, Episode};
use tidegate_testkit::server::{Fault, Point, text};

use crate::common::{OLD_SECRET, SECRET, clock, receiver, webhook};
use tidegate_testkit::acceptance::Log;
use tidegate_testkit::acceptance::serve;

#[tokio::test]
async fn logs_no_secrets_signatures_or_paths() {
    let (log, _guard) = Log::capture();
    let server = serve(&receiver()).await;
    let url = format!("{}/hook/s3cretPath?key=s3cretKey", server.url());
    let builder = webhook(&url).with_secret(Secret::literal(OLD_SECRET));
    let sink = builder.build().expect("a sink").with_clock(clock());
    let faults = [
        Fault::None,
        Fault::Instead(text(401, url.clone())),
        Fault::Instead(text(500, SECRET)),
        Fault::Reset(Point::Request),
        Fault::Garbage,
    ];
    let sent = faults.len();
    server.script(faults);
    let disk = Episode::new("disk-usage");
    for _ in 0..sent {
        let _ = sink.deliver(&[sample::delivery(disk.update())]).await;
    }
    sink.probe().await.expect("a probe");

    let signatures: Vec<String> = server
        .received()
        .iter()
        .filter_map(|one| one.request.headers().get("webhook-signature")?.to_str().ok().map(str::to_owned))
        .collect();
    assert_eq!(signatures.len(), sent);
    let keys = [SECRET, OLD_SECRET].map(|secret| &secret["whsec_".len()..]);
    let hidden = keys.into_iter().chain(["s3cretPath", "s3cretKey"]);
    log.assert_without(hidden.chain(signatures.iter().map(String::as_str)));
}
