//! Databases go through an update and back while clients write: every acknowledged write is there afterwards. Needs Redis and
//! PostgreSQL (`scripts/test` installs both).

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::io::{BufRead, BufReader, Write};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use rollcall_jepsen::agent::{Agent, AgentConfig, ServiceConfig};
use rollcall_jepsen::depot::Depot;
use rollcall_jepsen::ports::free_port;

use crate::support::{Peers, done, eventually};

/// Between two writes of the client.
const PACE: Duration = Duration::from_millis(5);

/// One machine with one database, and a cluster that updates it.
struct Site {
    peers: Peers,
    group: &'static str,
    idents: [String; 2],
    agent: Agent,
}

impl Site {
    /// Two releases with the same hooks. `manifest` is what `rollcall.toml` says beside the ident.
    fn set(group: &'static str, port: u16, manifest: &str, hooks: &[(&str, String)]) -> Self {
        let peers = Peers::of(1);
        peers.await_leader();
        // The database's own user comes through here.
        make_public(peers.path());
        let template = peers.path().join("template");
        fs::create_dir_all(template.join("hooks")).unwrap();
        for (hook, text) in hooks {
            let path = template.join("hooks").join(hook);
            fs::write(&path, text).unwrap();
            make_public(&path);
        }
        let name = group.split('.').next().unwrap();
        let idents = ["1.0/20260101000000", "1.1/20260201000000"].map(|release| format!("acme/{name}/{release}"));
        let depot = Depot::create(peers.path().join("depot")).unwrap();
        for ident in &idents {
            depot.add(ident, &[&template], manifest).unwrap();
        }
        let service = ServiceConfig {
            group: group.to_owned(),
            source: depot.source(),
            health_check_interval: "1s".to_owned(),
            config: BTreeMap::from([("port".to_owned(), i64::from(port).into())]),
        };
        let config = AgentConfig {
            name: format!("{name}-1"),
            endpoints: vec![peers.machines[0].grpc.clone()],
            service: vec![service],
            ..AgentConfig::default()
        };
        let mut agent = Agent::create(peers.path().join(&config.name), peers.programs.node.clone(), config).unwrap();
        agent.start().unwrap();
        let file = peers.path().join("group.toml");
        let text =
            format!("[group]\nname = \"{group}\"\npackage = \"acme/{name}\"\n[policy]\nmin_healthy_time = \"500ms\"\n");
        fs::write(&file, text).unwrap();
        done(&peers.rollcall(&["group", "apply", "-f", file.to_str().unwrap()]));
        Self { peers, group, idents, agent }
    }

    /// Moves the group to one of its releases. The rollout must not pause: it does for a process that had to be killed.
    fn roll(&self, release: usize) {
        done(&self.peers.rollcall(&["rollout", "start", self.group, "--to", &self.idents[release]]));
        eventually("the rollout ends", || {
            let status = self.peers.ask(&["rollout", "status", self.group]);
            assert!(status["status"] == "running" || status["status"] == "succeeded", "{status}");
            (status["status"] == "succeeded").then_some(())
        });
    }

    fn data(&self) -> PathBuf {
        self.agent.folder().join("data/svc").join(self.group).join("data")
    }
}

/// Readable by everybody, and executable.
fn make_public(path: &Path) {
    use std::os::unix::fs::PermissionsExt;
    fs::set_permissions(path, fs::Permissions::from_mode(0o755)).unwrap();
}

/// A client that writes one number after the other, connects again where its connection ends, and notes what was acknowledged.
struct Client {
    ends: Arc<AtomicBool>,
    thread: JoinHandle<BTreeSet<u64>>,
}

impl Client {
    /// `connect` returns what writes a number and says whether it was acknowledged; nothing while the database is away.
    fn start<Session: FnMut(u64) -> bool>(mut connect: impl FnMut() -> Option<Session> + Send + 'static) -> Self {
        let ends = Arc::new(AtomicBool::new(false));
        let told = ends.clone();
        let thread = std::thread::spawn(move || {
            let (mut acknowledged, mut session, mut number) = (BTreeSet::new(), None, 0);
            while !told.load(Ordering::Relaxed) {
                std::thread::sleep(PACE);
                session = session.or_else(&mut connect);
                let Some(write) = &mut session else { continue };
                number += 1;
                if write(number) {
                    acknowledged.insert(number);
                } else {
                    session = None;
                }
            }
            acknowledged
        });
        Self { ends, thread }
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

/// Redis with its default save points writes its snapshot when it is stopped, and nothing before.
#[test]
fn redis_is_given_the_20_s_that_its_snapshot_takes() {
    const KEYS: u32 = 20_000;
    // 1 GiB in all.
    let value_size = if std::env::var_os("ROLLCALL_FULL").is_some() { 53_687 } else { 10 };
    let port = free_port().unwrap();
    let run = "#!/bin/sh\nexec redis-server --port \"$ROLLCALL_CONFIG_PORT\" --bind 127.0.0.1 \
               --dir \"$ROLLCALL_DATA_DIR\" --rdbcompression no\n";
    let check = "#!/bin/sh\nredis-cli -p \"$ROLLCALL_CONFIG_PORT\" ping | grep -qx PONG || exit 2\n";
    let site = Site::set("redis.default", port, "", &[("run", run.to_owned()), ("health-check", check.to_owned())]);
    let redis = |arguments: &[&str]| {
        done(&Command::new("redis-cli").args(["-p", &port.to_string()]).args(arguments).output().unwrap())
    };
    site.roll(0);
    let fill = format!("for i = 1, {KEYS} do redis.call('SET', 'old:' .. i, string.rep('x', {value_size})) end");
    redis(&["EVAL", &fill, "0"]);
    redis(&["CONFIG", "SET", "rdb-key-save-delay", "1000"]);
    let client = Client::start(move || {
        let mut stream = TcpStream::connect(("127.0.0.1", port)).ok()?;
        let mut answers = BufReader::new(stream.try_clone().ok()?).lines();
        Some(move |number| {
            writeln!(stream, "RPUSH writes {number}").is_ok()
                && answers.next().is_some_and(|line| line.is_ok_and(|line| line.starts_with(':')))
        })
    });
    let began = Instant::now();
    site.roll(1);
    assert!(began.elapsed() > Duration::from_secs(20), "its snapshot was to take 20 s");
    site.roll(0);
    let acknowledged = client.stop();
    assert_kept(&acknowledged, &redis(&["LRANGE", "writes", "0", "-1"]));
    assert_eq!(redis(&["DBSIZE"]).trim(), (KEYS + 1).to_string());
}

/// What `docs/hooks.md` says of PostgreSQL, with one client that writes and one that only stays connected.
#[test]
fn postgresql_is_stopped_in_order_with_clients_connected() {
    let programs = fs::read_dir("/usr/lib/postgresql").unwrap().next().unwrap().unwrap().path().join("bin");
    let port = free_port().unwrap();
    let path = format!("#!/bin/sh\nPATH={}:$PATH\n", programs.display());
    let init = format!(
        "{path}[ -e \"$ROLLCALL_DATA_DIR/db\" ] || initdb -D \"$ROLLCALL_DATA_DIR/db\" -U postgres --auth=trust --no-sync\n"
    );
    let run = format!(
        "{path}exec postgres -D \"$ROLLCALL_DATA_DIR/db\" -p \"$ROLLCALL_CONFIG_PORT\" -c listen_addresses=127.0.0.1 \
         -k \"$ROLLCALL_DATA_DIR\"\n"
    );
    let check = format!("{path}pg_isready -h 127.0.0.1 -p \"$ROLLCALL_CONFIG_PORT\" || exit 2\n");
    // It refuses to run as root.
    let user = if nix::unistd::geteuid().is_root() { "user = \"postgres\"\n" } else { "" };
    let manifest = format!("[service]\nstop_signal = \"INT\"\nstop_timeout = \"10m\"\n{user}");
    let site = Site::set("postgres.default", port, &manifest, &[("init", init), ("run", run), ("health-check", check)]);
    site.roll(0);
    let psql = move || {
        let mut command = Command::new("psql");
        command.args(["-X", "-q", "-A", "-t", "-h", "127.0.0.1", "-U", "postgres", "-p", &port.to_string()]);
        command
    };
    done(&psql().args(["-c", "CREATE TABLE writes (number BIGINT)"]).output().unwrap());
    let talk = move || {
        let mut session =
            Session(psql().stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap());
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
    let client = Client::start(move || {
        let mut ask = talk();
        ask("SELECT 1")?;
        Some(move |number| ask(&format!("INSERT INTO writes VALUES ({number}) RETURNING number")).is_some())
    });
    site.roll(1);
    assert_eq!(idle("SELECT 1"), None, "its connection outlived the server");
    site.roll(0);
    let acknowledged = client.stop();
    assert_kept(&acknowledged, &done(&psql().args(["-c", "SELECT number FROM writes"]).output().unwrap()));
    let log = fs::read_to_string(site.data().parent().unwrap().join("logs/run.log")).unwrap();
    assert_eq!(log.matches("database system is shut down").count(), 2, "{log}");
    assert!(!log.contains("not properly shut down"), "{log}");
}

/// A client program, ended with its connection.
struct Session(Child);

impl Drop for Session {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
