//! PostgreSQL and `PgBouncer` for tests, on loopback and in a temporary folder.
//!
//! `TIDEGATE_POSTGRES_BIN` names the folder of `initdb`; the default is the newest in `/usr/lib/postgresql`, or `PATH`.
#![allow(clippy::disallowed_methods, reason = "waits for real processes")]

use std::fs::{self, File};
use std::net::TcpStream;
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, chown};
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::time::{Duration, Instant};

use tidegate_testkit::acceptance::ClosedPort;

/// The password of the user `tidegate`, which owns the database `tidegate`.
pub const PASSWORD: &str = "hunter2";
/// The user `nobody`. The servers refuse to run as root.
const NOBODY: u32 = 65534;
const START_TIMEOUT: Duration = Duration::from_mins(2);

static COUNTER: AtomicU32 = AtomicU32::new(0);

/// A server. Dropping it stops the server and deletes its files.
pub struct Postgres {
    folder: Folder,
    port: ClosedPort,
    process: Option<Child>,
}

/// A copy of a server that receives no further changes.
pub struct Replica(Folder);

impl Postgres {
    /// Starts a new server. TCP needs a password; the Unix socket in [`folder`](Self::folder) does not.
    pub fn start() -> Self {
        let folder = Folder::new();
        let options = ["-D", "data", "-U", "postgres", "-E", "UTF8", "--no-locale", "--no-sync"];
        run(folder.command(program("initdb")).args(options).args(["--auth-local=trust", "--auth-host=scram-sha-256"]));
        let server = Self::start_in(folder);
        server.query_in("postgres", &format!("CREATE USER tidegate PASSWORD '{PASSWORD}'"));
        server.query_in("postgres", "CREATE DATABASE tidegate OWNER tidegate");
        server
    }

    fn start_in(folder: Folder) -> Self {
        let mut server = Self { folder, port: ClosedPort::for_server(), process: None };
        server.restart();
        server
    }

    pub fn url(&self) -> String {
        url_at(self.port())
    }

    pub fn port(&self) -> u16 {
        self.port.address().port()
    }

    pub fn folder(&self) -> &Path {
        &self.folder.path
    }

    /// Returns the ID of the main process.
    pub fn id(&self) -> u32 {
        self.process.as_ref().expect("the server runs").id()
    }

    /// Runs SQL as the superuser in the database `tidegate`. Returns a line for each row, with `|` between the columns.
    pub fn query(&self, sql: &str) -> String {
        self.query_in("tidegate", sql)
    }

    fn query_in(&self, database: &str, sql: &str) -> String {
        run(self.client("psql").args(["-XqAt", "-d", database, "-c", sql])).trim().to_owned()
    }

    /// Stops the server and closes its connections.
    pub fn stop(&mut self) {
        self.shut_down("fast");
    }

    /// Starts the server on the same port. Stops it first if it runs.
    pub fn restart(&mut self) {
        self.stop();
        let mut command = self.folder.command(program("postgres"));
        command.args(["-D", "data", "-h", "127.0.0.1", "-p", &self.port().to_string(), "-k"]).arg(self.folder());
        let mut is_ready = self.client("pg_isready");
        // The default of 3 s is too short for a server that delays logins.
        is_ready.arg(format!("--timeout={}", START_TIMEOUT.as_secs()));
        let process = self.process.insert(self.folder.spawn(&mut command));
        self.folder.wait_for(process, || is_ready.output().expect("pg_isready runs").status.success());
    }

    /// Restarts the server with TLS. The arguments are PEM.
    pub fn enable_tls(&mut self, certificate: &str, key: &str) {
        self.folder.write("data/server.crt", certificate);
        self.folder.write("data/server.key", key);
        self.query("ALTER SYSTEM SET ssl = on");
        self.restart();
    }

    /// Copies the present state of the server.
    pub fn lagging_replica(&self) -> Replica {
        let folder = Folder::new();
        let options = ["--checkpoint=fast", "--no-sync", "--no-manifest", "-D"];
        run(self.client("pg_basebackup").args(options).arg(folder.path.join("data")));
        Replica(folder)
    }

    /// Starts a replica that must confirm each commit. `SELECT pg_promote()` makes it writable.
    pub fn synchronous_replica(&self) -> Self {
        let replica = self.lagging_replica();
        let primary = format!("host={} port={} user=postgres", self.folder().display(), self.port());
        replica.0.write("data/postgresql.auto.conf", &format!("primary_conninfo = '{primary}'\n"));
        let replica = replica.start();
        self.query("ALTER SYSTEM SET synchronous_standby_names = '*'");
        self.query("SELECT pg_reload_conf()");
        while self.query("SELECT sync_state FROM pg_stat_replication") != "sync" {
            std::thread::sleep(Duration::from_millis(50));
        }
        replica
    }

    /// Stops the server without a checkpoint, and without waiting for its replicas.
    pub fn crash(&mut self) {
        self.shut_down("immediate");
    }

    /// Replaces the server with `replica`, on the same port. The commits since the copy are lost.
    pub fn promote(&mut self, replica: Replica) {
        self.shut_down("immediate");
        self.folder = replica.0;
        self.restart();
    }

    /// Starts `PgBouncer` in transaction mode, with fewer server connections than an agent has.
    pub fn pgbouncer(&self) -> PgBouncer {
        let (folder, reserved) = (Folder::new(), ClosedPort::for_server());
        let port = reserved.address().port();
        folder.write("users", &format!("\"tidegate\" \"{PASSWORD}\"\n"));
        let settings = format!(
            "[databases]\ntidegate = host=127.0.0.1 port={}\n[pgbouncer]\nlisten_addr = 127.0.0.1\nlisten_port = {port}\n\
             unix_socket_dir =\nauth_type = scram-sha-256\nauth_file = users\npool_mode = transaction\n\
             default_pool_size = 2\nserver_round_robin = 1\n",
            self.port()
        );
        folder.write("pgbouncer.ini", &settings);
        let path = ["/usr/sbin/pgbouncer"].into_iter().find(|path| Path::new(path).exists()).unwrap_or("pgbouncer");
        let process = folder.spawn(folder.command(path.into()).arg("pgbouncer.ini"));
        let mut bouncer = PgBouncer { folder, port, process };
        bouncer.folder.wait_for(&mut bouncer.process, || TcpStream::connect(("127.0.0.1", port)).is_ok());
        bouncer
    }

    fn client(&self, name: &str) -> Command {
        let mut command = self.folder.command(program(name));
        command.args(["-U", "postgres", "-p", &self.port().to_string(), "-h"]).arg(self.folder());
        command
    }

    fn shut_down(&mut self, mode: &str) {
        let Some(mut process) = self.process.take() else { return };
        let stop = self.folder.command(program("pg_ctl")).args(["stop", "-W", "-D", "data", "-m", mode]).output();
        if !stop.is_ok_and(|output| output.status.success()) {
            process.kill().ok();
        }
        process.wait().ok();
    }
}

impl Drop for Postgres {
    fn drop(&mut self) {
        self.shut_down("immediate");
    }
}

impl Replica {
    /// Starts the copy as a read-only server on its own port. `SELECT pg_promote()` makes it writable.
    pub fn start(self) -> Postgres {
        self.0.write("data/standby.signal", "");
        Postgres::start_in(self.0)
    }
}

pub struct PgBouncer {
    folder: Folder,
    port: u16,
    process: Child,
}

impl PgBouncer {
    pub fn port(&self) -> u16 {
        self.port
    }

    pub fn url(&self) -> String {
        url_at(self.port)
    }
}

impl Drop for PgBouncer {
    fn drop(&mut self) {
        self.process.kill().ok();
        self.process.wait().ok();
    }
}

/// Returns the URL of the database behind `port`, for example that of a proxy.
pub fn url_at(port: u16) -> String {
    format!("postgres://tidegate:{PASSWORD}@127.0.0.1:{port}/tidegate")
}

/// Returns the path of a program of PostgreSQL, such as `pgbench`.
pub fn program(name: &str) -> PathBuf {
    let newest = || {
        let versions = fs::read_dir("/usr/lib/postgresql").ok()?.flatten();
        versions.map(|version| version.path().join("bin")).filter(|folder| folder.join("initdb").exists()).max()
    };
    std::env::var_os("TIDEGATE_POSTGRES_BIN").map(PathBuf::from).or_else(newest).unwrap_or_default().join(name)
}

/// A temporary folder of the user who runs the servers.
struct Folder {
    path: PathBuf,
    user: Option<u32>,
}

impl Folder {
    fn new() -> Self {
        let name = format!("tidegate-postgres-{}-{}", std::process::id(), COUNTER.fetch_add(1, Ordering::Relaxed));
        let path = std::env::temp_dir().join(name);
        fs::create_dir(&path).expect("a new folder");
        let user = (fs::metadata(&path).expect("the folder exists").uid() == 0).then_some(NOBODY);
        chown(&path, user, user).expect("the owner changes");
        Self { path, user }
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.path.join(name);
        fs::write(&path, text).expect("the file is written");
        fs::set_permissions(&path, fs::Permissions::from_mode(0o600)).expect("the mode changes");
        chown(&path, self.user, self.user).expect("the owner changes");
    }

    fn command(&self, program: PathBuf) -> Command {
        let mut command = Command::new(program);
        command.current_dir(&self.path).env("LC_ALL", "C").stdin(Stdio::null());
        if let Some(user) = self.user {
            command.uid(user).gid(user);
        }
        command
    }

    fn spawn(&self, command: &mut Command) -> Child {
        let log = File::create(self.path.join("log")).expect("a log file");
        let process = command.stdout(Stdio::null()).stderr(log).spawn();
        process.unwrap_or_else(|error| panic!("cannot start {command:?}: {error}"))
    }

    fn wait_for(&self, process: &mut Child, mut is_ready: impl FnMut() -> bool) {
        let began = Instant::now();
        while began.elapsed() < START_TIMEOUT {
            if process.try_wait().expect("the status of the process").is_some() {
                break;
            }
            if is_ready() {
                return;
            }
            std::thread::sleep(Duration::from_millis(50));
        }
        panic!("the server has not started:\n{}", fs::read_to_string(self.path.join("log")).unwrap_or_default());
    }
}

impl Drop for Folder {
    fn drop(&mut self) {
        fs::remove_dir_all(&self.path).ok();
    }
}

fn run(command: &mut Command) -> String {
    let hint = "install PostgreSQL, or set TIDEGATE_POSTGRES_BIN";
    let output = command.output().unwrap_or_else(|error| panic!("cannot run {command:?}: {error}; {hint}"));
    assert!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8_lossy(&output.stdout).into_owned()
}
