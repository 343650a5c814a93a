//! Runs the official Python client against the mock. `TIDEGATE_PYTHON` names an interpreter that has `kurrentdbclient`.

use std::process::Command;

use tidegate_mock_kurrentdb::Cluster;

#[tokio::test]
async fn official_client_reads_from_the_mock() {
    let cluster = Cluster::builder().insecure().build();
    cluster.streams(|streams| {
        streams.append("order-1", "Placed", "{}");
        streams.append("mail-1", "Sent", "{}");
        streams.append("order-1", "Paid", "{}");
        streams.append("$ce-order", "$>", "1@order-1");
        streams.set_readable("private", false);
    });
    let nodes = cluster.serve().await.expect("free ports");
    let mut python = Command::new(std::env::var("TIDEGATE_PYTHON").expect("TIDEGATE_PYTHON is set"));
    python
        .args(["-c", include_str!("python_client.py"), &nodes.address(1).to_string()])
        .env("no_grpc_proxy", "127.0.0.1");
    let status = tokio::task::spawn_blocking(move || python.status()).await.expect("no panic");
    assert!(status.expect("Python starts").success());
}
