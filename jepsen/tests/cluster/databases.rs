//! Databases are updated and rolled back while clients write, and keep every acknowledged write. Needs Redis and
//! PostgreSQL (`scripts/test --system` installs both).

use std::collections::BTreeSet;
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rollcall_jepsen::ports::free_port;

use crate::support::{done, eventually};
use crate::traced_cluster::{TracedCluster, steps};

/// The pause between two writes.
const WRITE_INTERVAL: Duration = Duration::from_millis(5);

/// One node that runs release 1 of a database. Release 2 has the same hooks.
fn database_cluster(service: &str, manifest: &str, hooks: &[(&str, &str)]) -> TracedCluster {
    let mut cluster = TracedCluster::new();
    cluster.group(service, "");
    for version in [1, 2] {
        cluster.release(service, version, manifest, hooks);
    }
    cluster.add_node(&[service]);
    cluster.roll(service, 1);
    cluster
}

/// Updates the database and rolls it back. Each release must acknowledge writes, and none may be killed.
fn update_and_roll_back(cluster: &mut TracedCluster, service: &str, writer: &NumberWriter) {
    writer.await_writes();
    for version in [2, 1] {
        assert_eq!(steps(&cluster.roll(service, version), "service_killed"), [false]);
        writer.await_writes();
    }
}

/// Writes consecutive numbers, reconnects after errors, and records the acknowledged numbers.
struct NumberWriter {
    ends: Arc<AtomicBool>,
    write_count: Arc<AtomicUsize>,
    thread: JoinHandle<BTreeSet<u64>>,
}

impl NumberWriter {
    /// `connect` returns `None` while the database is down. Its session writes a number and returns whether it was
    /// acknowledged.
    fn start<Session: FnMut(u64) -> bool>(mut connect: impl FnMut() -> Option<Session> + Send + 'static) -> Self {
        let ends = Arc::new(AtomicBool::new(false));
        let write_count = Arc::new(AtomicUsize::new(0));
        let (stopping, counter) = (ends.clone(), write_count.clone());
        let thread = std::thread::spawn(move || {
            let (mut acknowledged, mut session, mut number) = (BTreeSet::new(), None, 0);
            while !stopping.load(Ordering::Relaxed) {
                std::thread::sleep(WRITE_INTERVAL);
                session = session.or_else(&mut connect);
                let Some(write) = &mut session else { continue };
                number += 1;
                if write(number) {
                    acknowledged.insert(number);
                    counter.fetch_add(1, Ordering::Relaxed);
                } else {
                    session = None;
                }
            }
            acknowledged
        });
        Self { ends, write_count, thread }
    }

    /// Waits for 40 more acknowledged writes.
    fn await_writes(&self) {
        let count = || self.write_count.load(Ordering::Relaxed);
        let wanted = count() + 40;
        eventually("writes are acknowledged", || (count() >= wanted).then_some(()));
    }

    fn stop(self) -> BTreeSet<u64> {
        self.ends.store(true, Ordering::Relaxed);
        self.thread.join().unwrap()
    }
}

fn assert_kept(acknowledged: &BTreeSet<u64>, found: &str) {
    let found: BTreeSet<u64> = found.lines().map(|line| line.trim().parse().unwrap()).collect();
    let lost: Vec<_> = acknowledged.difference(&found).collect();
    assert!(lost.is_empty(), "{} of {} acknowledged writes are gone: {lost:?}", lost.len(), acknowledged.len());
    assert!(acknowledged.len() > 100, "only {} writes were acknowledged", acknowledged.len());
}

/// With the default save points, Redis writes this test's data only at shutdown.
#[test]
#[ignore = "needs root and database servers"]
fn redis_with_a_20_s_snapshot_loses_no_write() {
    const KEYS: u32 = 200;
    // 1 GiB in all.
    let value_size = if std::env::var_os("ROLLCALL_FULL").is_some() { 5_368_710 } else { 10 };
    let port = free_port().unwrap();
    let run = format!(
        "exec redis-server --port {port} --bind 127.0.0.1 \
               --dir \"$ROLLCALL_DATA_DIR\" --rdbcompression no\n"
    );
    let check = format!("redis-cli -p {port} ping | grep -qx PONG || exit 2\n");
    let mut cluster = database_cluster("redis", "", &[("run", &run), ("health-check", &check)]);
    let redis = |arguments: &[&str]| {
        done(&Command::new("redis-cli").args(["-p", &port.to_string()]).args(arguments).output().unwrap())
    };
    let fill = format!("for i = 1, {KEYS} do redis.call('SET', 'old:' .. i, string.rep('x', {value_size})) end");
    redis(&["EVAL", &fill, "0"]);
    // 100 ms per key. Many short sleeps would take far longer on a busy machine.
    redis(&["CONFIG", "SET", "rdb-key-save-delay", "100000"]);
    let writer = NumberWriter::start(move || {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        let mut answers = BufReader::new(stream.try_clone().ok()?).lines();
        Some(move |number| {
            writeln!(stream, "RPUSH writes {number}").is_ok()
                && answers.next().is_some_and(|line| line.is_ok_and(|line| line.starts_with(':')))
        })
    });
    let began = Instant::now();
    update_and_roll_back(&mut cluster, "redis", &writer);
    assert!(began.elapsed() > Duration::from_secs(20), "its snapshot was to take 20 s");
    let acknowledged = writer.stop();
    assert_kept(&acknowledged, &redis(&["LRANGE", "writes", "0", "-1"]));
    assert_eq!(redis(&["DBSIZE"]).trim(), (KEYS + 1).to_string());
}

/// Uses the settings from `docs/extend/hooks.md`, with one writing client and one idle client.
#[test]
#[ignore = "needs root and database servers"]
fn postgresql_shuts_down_cleanly_with_clients_connected() {
    let programs = fs::read_dir("/usr/lib/postgresql").unwrap().next().unwrap().unwrap().path().join("bin");
    let port = free_port().unwrap();
    let path = format!("PATH={}:$PATH\n", programs.display());
    let init = format!(
        "{path}[ -e \"$ROLLCALL_DATA_DIR/db\" ] || initdb -D \"$ROLLCALL_DATA_DIR/db\" -U postgres --auth=trust --no-sync\n"
    );
    let run = format!(
        "{path}exec postgres -D \"$ROLLCALL_DATA_DIR/db\" -p {port} -c listen_addresses=127.0.0.1 \
         -k \"$ROLLCALL_DATA_DIR\"\n"
    );
    let check = format!("{path}pg_isready -h 127.0.0.1 -p {port} || exit 2\n");
    // PostgreSQL refuses to run as root.
    let user = if nix::unistd::geteuid().is_root() { "user = \"postgres\"\n" } else { "" };
    let manifest = format!("[service]\nstop_signal = \"INT\"\nstop_timeout = \"10m\"\n{user}");
    let mut cluster =
        database_cluster("postgres", &manifest, &[("init", &init), ("run", &run), ("health-check", &check)]);
    let psql = move || {
        let mut command = Command::new("psql");
        command.args([
            "-X",
            "-v",
            "ON_ERROR_STOP=1",
            "-q",
            "-A",
            "-t",
            "-h",
            "127.0.0.1",
            "-U",
            "postgres",
            "-p",
            &port.to_string(),
        ]);
        command
    };
    done(&psql().args(["-c", "CREATE TABLE writes (number BIGINT)"]).output().unwrap());
    let talk = move || {
        let mut session =
            Psql(psql().stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
        let mut questions = session.0.stdin.take().unwrap();
        let mut answers = BufReader::new(session.0.stdout.take().unwrap()).lines();
        move |question: &str| {
            let _alive = &session;
            writeln!(questions, "{question};").ok()?;
            answers.next()?.ok()
        }
    };
    let mut idle = talk();
    assert_eq!(idle("SELECT 1").as_deref(), Some("1"));
    let writer = NumberWriter::start(move || {
        let mut ask = talk();
        ask("SELECT 1")?;
        Some(move |number| ask(&format!("INSERT INTO writes VALUES ({number}) RETURNING number")).is_some())
    });
    update_and_roll_back(&mut cluster, "postgres", &writer);
    assert_eq!(idle("SELECT 1"), None, "its connection outlived the server");
    let acknowledged = writer.stop();
    assert_kept(&acknowledged, &done(&psql().args(["-c", "SELECT number FROM writes"]).output().unwrap()));
    let log = fs::read_to_string(cluster.path("node-1/data/svc/postgres.default/logs/run.log")).unwrap();
    assert_eq!(log.matches("database system is shut down").count(), 2, "{log}");
    assert!(!log.contains("not properly shut down"), "{log}");
}

/// A `psql` process that is killed on drop.
struct Psql(Child);

impl Drop for Psql {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
