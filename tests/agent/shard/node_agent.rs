//! A failover while a node agent forwards its log.

use std::fs::File;
use std::io::Write as _;

use tidegate::base::{Clock, SystemClock};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};

use crate::common::site::Site;
use crate::common::wait_until;
use crate::receiver::Receiver;
use crate::setup::{SHORT, Shard, start_database};

const NODE_TOKEN: &str = "token = 's3cret-of-the-nodes'";
const FIRST: &str = "first payment failed";
const SECOND: &str = "second payment failed";

/// Relays connections to `server`, but drops the responses to the requests with [`FIRST`]. Returns its own address.
async fn lossy_proxy(server: String) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").await.expect("a free port");
    let address = listener.local_addr().expect("bound").to_string();
    tokio::spawn(async move {
        while let Ok((client, _)) = listener.accept().await {
            tokio::spawn(relay(client, server.clone()));
        }
    });
    address
}

async fn relay(mut client: TcpStream, server: String) -> Option<()> {
    let mut server = TcpStream::connect(server).await.ok()?;
    let (mut requests, mut response) = (Vec::new(), Vec::new());
    loop {
        let relayed = requests.len();
        tokio::select! {
            read = client.read_buf(&mut requests) => {
                read.ok().filter(|bytes| *bytes > 0)?;
                server.write_all(&requests[relayed..]).await.ok()?;
            }
            read = server.read_buf(&mut response) => {
                read.ok().filter(|bytes| *bytes > 0)?;
                if !String::from_utf8_lossy(&requests).contains(FIRST) {
                    client.write_all(&response).await.ok()?;
                }
                response.clear();
            }
        }
    }
}

/// Returns the agents that have delivered a line.
fn senders(receiver: &Receiver, line: &str) -> Vec<String> {
    let batches = receiver.all().into_iter().filter(|message| message.data["logs"].to_string().contains(line));
    batches.map(|message| message.sender).collect()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "needs PostgreSQL"]
async fn a_line_that_is_repeated_after_a_failover_counts_once() {
    let database = start_database();
    let shard = Shard::new(&database, SHORT).await;
    let [mut a, b] = shard.pair(&format!("source = 'logs'\n[[source]]\ntype = 'agents'\n{NODE_TOKEN}")).await;
    let node = Site::new(&format!(
        "[[source]]\ntype = 'tail'\ncluster = 'shop'\nnode = 'db1'\npath = 'logs'\nfrom = 'beginning'\n\
         [[integration]]\nname = 'central'\nsink = 'tidegate'\nurls = ['http://{}', 'http://{}']\n{NODE_TOKEN}",
        lossy_proxy(a.address.clone()).await,
        b.address,
    ));
    let mut log = File::create(node.write("logs/log20260725.json", "")).expect("created");
    let mut write = |line: &str| {
        let now = SystemClock::new().now().to_rfc3339();
        writeln!(log, r#"{{"@t":"{now}","@mt":"{line}","@l":"Error"}}"#).expect("written");
    };
    write(FIRST);
    let node_agent = node.start();
    wait_until("the first line", || !senders(&shard.receiver, FIRST).is_empty()).await;

    a.kill();
    write(SECOND);
    wait_until("the second line", || !senders(&shard.receiver, SECOND).is_empty()).await;
    assert_eq!([FIRST, SECOND].map(|line| senders(&shard.receiver, line)), [["a"], ["b"]]);
    node_agent.stop().await;
}
