//! Connections, TLS and the schema.

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tidegate_harness::postgres::{PASSWORD, Postgres};
use tidegate_postgres::Database;
use tidegate_store::StoreErrorKind::{Denied, Invalid, Io};

use crate::{LONG, acquire, agent, assert_error, contents, database, database_with_exact_url, put, shard};

#[tokio::test]
async fn errors_name_the_cause_and_the_next_step() {
    let server = Postgres::start();
    let url = server.url();
    for (url, text) in [
        (url.replace(PASSWORD, "hunter22"), "check the user and the password"),
        (url.replace(":hunter2", ""), "a password is required"),
        (format!("{url}2"), "CREATE DATABASE"),
        (format!("{url}?sslmode=verify-full"), "does not offer TLS"),
    ] {
        assert_error(database(&url).check().await, Denied, text);
    }
    assert_error(Database::new(&format!("{url}?sslrootcert=/missing.pem")), Invalid, "/missing.pem");
    assert!(!format!("{:?}", shard(&url, "default")).contains(PASSWORD));

    server.query(&format!("CREATE USER guest PASSWORD '{PASSWORD}'; REVOKE CREATE ON SCHEMA public FROM PUBLIC"));
    server.query("GRANT CREATE ON SCHEMA public TO tidegate");
    let guest = url.replace("//tidegate", "//guest");
    assert_error(database(&guest).check().await, Denied, "GRANT USAGE, CREATE");
    assert_error(shard(&guest, "default").status().await, Denied, "GRANT USAGE, CREATE");

    database(&url).check().await.expect("the owner may create the tables");
    assert_eq!(server.query("SELECT to_regclass('tidegate_format')"), "", "the check creates nothing");
    let connected = shard(&url, "default");
    connected.status().await.expect("the tables are created");
    server.query("GRANT SELECT ON ALL TABLES IN SCHEMA public TO guest");
    assert_error(database(&guest).check().await, Denied, "INSERT, UPDATE and DELETE");
    server.query("GRANT INSERT, UPDATE, DELETE ON ALL TABLES IN SCHEMA public TO guest");
    database(&guest).check().await.expect("existing tables need no CREATE");
    let socket = format!("postgres://guest@/tidegate?host={}&port={}", server.folder().display(), server.port());
    put(&acquire(&shard(&socket, "socket"), "a").await, "k", "1").await.expect("saved");

    server.query("INSERT INTO tidegate_format VALUES (99)");
    assert_error(database(&url).check().await, Invalid, "format 99");
    assert_error(shard(&url, "default").status().await, Invalid, "upgrade tidegate");
    assert_error(connected.acquire(&agent("a")).await, Invalid, "format 99");
}

#[tokio::test]
async fn the_writable_one_of_several_hosts_is_used() {
    let mut primary = Postgres::start();
    acquire(&shard(&primary.url(), "creates the tables"), "a").await;
    let replica = primary.lagging_replica().start();
    assert_error(database(&replica.url()).check().await, Io, "read-only");

    // This host accepts connections and never responds.
    let silent = std::net::TcpListener::bind("127.0.0.1:0").expect("a port");
    let hosts = format!("@{},127.0.0.1:{},", silent.local_addr().expect("an address"), replica.port());
    let url = primary.url().replace('@', &hosts);
    // Long enough for a login on a busy machine, and short enough to wait for the silent host.
    let shard = database_with_exact_url(&format!("{url}?connect_timeout=10")).shard("default").with_lease(LONG);
    put(&acquire(&shard, "a").await, "k", "primary").await.expect("saved");
    assert_eq!(primary.query("SELECT count(*) FROM tidegate_record"), "1");

    primary.stop();
    let with_default = database_with_exact_url(&url).shard("default").with_lease(LONG);
    let (configured, default) = tokio::join!(shard.status(), with_default.status());
    assert_error(configured, Io, "no response within 10.0 s");
    assert_error(default, Io, "no response within 2.0 s");
    drop(silent);
    replica.query("SELECT pg_promote()");
    put(&acquire(&shard, "a").await, "k", "replica").await.expect("saved");
    assert_eq!(contents(&shard.reader()).await, "k=replica");
}

#[tokio::test]
async fn tls_verifies_the_certificate_with_a_private_authority() {
    let mut parameters = CertificateParams::default();
    parameters.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    parameters.distinguished_name.push(DnType::CommonName, "authority");
    let authority = CertifiedIssuer::self_signed(parameters, KeyPair::generate().expect("a key")).expect("a CA");
    let key = KeyPair::generate().expect("a key");
    let parameters = CertificateParams::new(["127.0.0.1".to_owned()]).expect("a name");
    let certificate = parameters.signed_by(&key, &authority).expect("a certificate");
    let mut server = Postgres::start();
    server.enable_tls(&certificate.pem(), &key.serialize_pem());
    let file = server.folder().join("ca.pem");
    std::fs::write(&file, authority.pem()).expect("written");

    let url = format!("{}?sslmode=verify-full&channel_binding=require&sslrootcert={}", server.url(), file.display());
    let state = acquire(&shard(&url, "default"), "a").await;
    put(&state, "k", "1").await.expect("saved");
    assert_eq!(contents(&state).await, "k=1");
    let encrypted =
        "SELECT bool_and(ssl) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'tidegate'";
    assert_eq!(server.query(encrypted), "t");

    assert_error(database(&url.replace("127.0.0.1", "localhost")).check().await, Denied, "another name");
    let unlisted = url.replace("127.0.0.1", "localhost");
    database(&unlisted.replace("verify-full", "verify-ca")).check().await.expect("the name is not checked");
    assert_error(database(&unlisted.replace("verify-full", "require")).check().await, Denied, "sslmode=verify-ca");
    let other = server.folder().join("other.pem");
    let unrelated = rcgen::generate_simple_self_signed(["127.0.0.1".to_owned()]).expect("a certificate");
    std::fs::write(&other, unrelated.cert.pem()).expect("written");
    for authorities in [other.display().to_string(), "system".to_owned()] {
        let url = format!("{}?sslmode=verify-ca&sslrootcert={authorities}", server.url());
        assert_error(database(&url).check().await, Denied, "not trusted");
    }
    assert_error(
        database(&format!("{}?sslmode=require", server.url())).check().await,
        Denied,
        "unknown authority; set `sslrootcert`",
    );
    let plain = shard(&format!("{}?sslmode=disable&sslrootcert={}", server.url(), file.display()), "default");
    plain.status().await.expect("a status");
    assert_eq!(server.query(encrypted), "f");
}

#[tokio::test]
async fn a_slow_login_works_with_hostaddr_a_password_file_and_connect_timeout() {
    let mut server = Postgres::start();
    let (file, port) = (server.folder().join("pgpass"), server.port());
    std::fs::write(&file, format!("other:*:*:*:wrong\ndb.invalid:{port}:tidegate:tidegate:{PASSWORD}\n"))
        .expect("written");
    server.query("ALTER SYSTEM SET post_auth_delay = 3");
    server.restart();

    let pairs = format!("host=db.invalid hostaddr=127.0.0.1 port={port} user=tidegate passfile={}", file.display());
    assert_error(database_with_exact_url(&pairs).check().await, Io, "raise `connect_timeout`");
    database_with_exact_url(&format!("{pairs} connect_timeout=60")).check().await.expect("connected");
}

#[tokio::test]
async fn only_a_wrong_name_suggests_verify_ca() {
    let mut server = Postgres::start();
    let file = server.folder().join("ca.pem");
    let key = KeyPair::generate().expect("a key");
    for (name, expiry_year, expected) in
        [("127.0.0.1", 2001, "is expired; renew it"), ("db.example", 3000, "the one in the URL: db.example;")]
    {
        let mut parameters = CertificateParams::new([name.to_owned()]).expect("a name");
        parameters.not_after = rcgen::date_time_ymd(expiry_year, 1, 1);
        let certificate = parameters.self_signed(&key).expect("a certificate").pem();
        server.enable_tls(&certificate, &key.serialize_pem());
        std::fs::write(&file, certificate).expect("written");
        let result =
            database(&format!("{}?sslmode=require&sslrootcert={}", server.url(), file.display())).check().await;
        let message = result.as_ref().expect_err(expected).to_string();
        assert_error(result, Denied, expected);
        assert_eq!(message.contains("sslmode=verify-ca"), name == "db.example", "{message}");
    }
}
