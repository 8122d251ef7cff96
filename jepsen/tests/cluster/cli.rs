//! The `rollcall` command against real peers and agents.

use std::fs;
use std::io::Write as _;
use std::net::TcpStream;
use std::os::unix::fs::PermissionsExt as _;
use std::path::PathBuf;
use std::process::{Command, Output};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;
use rollcall_harness::procfs;
use rollcall_jepsen::process::Process;
use serde_json::{Value, json};

use crate::support::{Peers, ask, done, eventually, fails, rollcall, stderr};

const GROUP: &str = "[group]\nname = \"hello.default\"\npackage = \"demo/hello\"\n";
const FIRST: &str = "demo/hello/1.0.0/20260101000000";
const SECOND: &str = "demo/hello/1.1.0/20260201000000";

/// A running `rollcall dev` whose nodes run [`FIRST`].
struct DevCluster {
    process: Process,
    endpoints: String,
    http: String,
    /// What it has printed once it was ready.
    report: Value,
    /// Provides the programs and the folder. It has no peers of its own.
    workspace: Peers,
}

impl DevCluster {
    fn start(peers: &str, nodes: &str) -> Self {
        Self::start_in(Peers::blank(0), &["--open", "--peers", peers, "--nodes", nodes])
    }

    fn start_in(workspace: Peers, options: &[&str]) -> Self {
        let group = format!("{GROUP}channel = \"stable\"\n[policy]\nmin_healthy_time = \"0s\"\n");
        fs::write(workspace.path().join("hello.toml"), group).unwrap();
        let arguments = [&["dev", "-o", "json", "--data-dir", workspace.path().to_str().unwrap()], options].concat();
        let log = workspace.path().join("dev.log");
        fs::write(&log, "").unwrap();
        let mut process = Process::start(&workspace.programs.cli().unwrap(), &arguments, &log).unwrap();
        let report: Value = eventually("dev is ready", || {
            let log = fs::read_to_string(&log).unwrap();
            assert_eq!(process.ended(), None, "{log}");
            serde_json::from_str(log.lines().find(|line| line.starts_with("{\"endpoints\""))?).ok()
        });
        let endpoints = serde_json::from_value::<Vec<String>>(report["endpoints"].clone()).unwrap().join(",");
        Self { process, endpoints, http: report["http"][0].as_str().unwrap().replace("http://", ""), report, workspace }
    }

    /// Ends it as Ctrl-C does, and returns its folder.
    fn stop(mut self) -> Peers {
        kill(Pid::from_raw(self.process.id().try_into().unwrap()), Signal::SIGINT).unwrap();
        eventually("dev ends", || self.process.ended());
        self.workspace
    }

    /// Runs a command with the key that `dev` has named.
    fn run_as_admin(&self, line: &str) -> Output {
        let file = |name: &str| self.report[name].as_str().unwrap();
        self.run(&format!("--key {} --cert {} {line}", file("key"), file("cert")))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.workspace.path().join(name)
    }

    fn run(&self, line: &str) -> Output {
        rollcall(&self.workspace.programs, &self.endpoints, &Vec::from_iter(line.split(' ')))
    }

    fn json(&self, line: &str) -> Value {
        ask(&self.workspace.programs, &self.endpoints, &Vec::from_iter(line.split(' ')))
    }

    /// Writes a group file and returns the command line that applies it.
    fn apply_line(&self, rest_of_file: &str) -> String {
        fs::write(self.path("group.toml"), format!("{GROUP}{rest_of_file}")).unwrap();
        format!("group apply -f {}", self.path("group.toml").display())
    }

    /// Stops the agent of node-1 and starts it again with the command that `dev` prints.
    fn restart_agent(&self) -> Process {
        let children = procfs::children_of(self.process.id());
        let is_agent = |pid: &Pid| {
            fs::read_to_string(format!("/proc/{pid}/cmdline")).is_ok_and(|line| line.contains("node-1.toml"))
        };
        kill(children.into_iter().find(is_agent).unwrap(), Signal::SIGTERM).unwrap();
        let command = eventually("dev prints the command", || {
            let log = fs::read_to_string(self.path("dev.log")).unwrap();
            Some(format!("exec {}", log.split_once("to start it again: ")?.1.split_once('\n')?.0))
        });
        Process::start("/bin/sh".as_ref(), &["-c", &command], &self.path("restarted.log")).unwrap()
    }
}

#[track_caller]
fn assert_has(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "{part:?} is missing in:\n{text}");
    }
}

#[test]
fn dev_admits_only_the_key_in_its_private_folder_also_after_a_restart() {
    let dev = DevCluster::start_in(Peers::blank(0), &["--nodes", "1"]);
    assert_has(&fails(&dev.run("channel create intruder"), 1), &["rollcall login"]);
    assert_eq!(dev.report["key"], json!(dev.path("admin/key.pem")));
    assert_eq!(dev.path("admin").metadata().unwrap().permissions().mode() & 0o777, 0o700);
    assert_has(&done(&dev.run_as_admin("whoami")), &["admin"]);
    for path in ["/", "/metrics"] {
        let mut connection = TcpStream::connect(&dev.http).unwrap();
        write!(connection, "GET {path} HTTP/1.0\r\n\r\n").unwrap();
        let answer = std::io::read_to_string(connection).unwrap();
        assert!(answer.starts_with("HTTP/1.0 4"), "{path}: {answer}");
    }

    let dev = DevCluster::start_in(dev.stop(), &["--nodes", "2"]);
    assert_has(&done(&dev.run_as_admin("group get hello.default")), &["node-1", "node-2"]);
    fails(&dev.run("group list"), 1);
    assert!(!fs::read_to_string(dev.path("dev.log")).unwrap().contains("warning"));
    let workspace = dev.stop();
    let reopened =
        rollcall(&workspace.programs, "", &["dev", "--open", "--data-dir", workspace.path().to_str().unwrap()]);
    assert_has(&fails(&reopened, 2), &["has a secure cluster"]);
}

#[test]
fn folder_with_an_open_cluster_stays_open_with_a_warning() {
    let warning = ["warning: this cluster is open"];
    let dev = DevCluster::start("1", "1");
    assert_has(&fs::read_to_string(dev.path("dev.log")).unwrap(), &warning);
    let workspace = dev.stop();
    // Version 0.7 writes no such line.
    let record = workspace.path().join("dev.toml");
    fs::write(&record, fs::read_to_string(&record).unwrap().replace("secure = false", "")).unwrap();
    let dev = DevCluster::start_in(workspace, &[]);
    assert_has(&fs::read_to_string(dev.path("dev.log")).unwrap(), &warning);
    done(&dev.run("group list"));
}

#[test]
fn group_apply_reports_previews_and_replaces() {
    let dev = DevCluster::start("1", "1");
    let window = "[[window]]\nstart_time = \"22:00\"\nlength = \"2h\"\ntime_zone = \"EST\"\n";
    let output = dev.run(&dev.apply_line(&format!("[policy]\ncanary = 1\n{window}")));
    assert_eq!(done(&output).lines().count(), 1);
    assert_has(&stderr(&output), &["policy.canary: 0 -> 1", "America/New_York"]);

    let apply = dev.apply_line("");
    assert_has(&stderr(&dev.run(&apply)), &["nothing changed", "--replace", "policy.canary"]);
    let before = dev.json("group get hello.default")["modified_revision"].clone();
    assert_has(&done(&dev.run(&format!("{apply} --replace --dry-run"))), &["policy.canary: 1 -> 0"]);
    let preview = dev.json(&format!("{apply} --replace --dry-run"));
    assert_has(&fails(&dev.run(&format!("{apply} --dry-run --expected-revision 1")), 1), &["revision_moved"]);
    assert_eq!(dev.json("group get hello.default")["modified_revision"], before);

    let replaced = dev.json(&format!("{apply} --replace"));
    assert_eq!(replaced["changes"], preview["changes"]);
    fs::write(dev.path("group.toml"), GROUP.replace("default", "fresh")).unwrap();
    let fresh = dev.json(&apply);
    assert_eq!(fresh["created"], true);
    for key in ["policy", "windows", "channel", "config", "update_condition"] {
        assert_eq!(replaced[key], fresh[key], "{key}");
    }
}

#[test]
fn commands_that_start_a_rollout_say_what_it_replaces_and_waits_for() {
    let dev = DevCluster::start("1", "1");
    done(&dev.run("freeze create --reason holidays"));
    let first = done(&dev.run(&format!("rollout start hello.default --to {SECOND}")));
    let output = dev.run("rollout start hello.default --to demo/hello/1.2.0/20260301000000");
    assert_has(&stderr(&output), &[&format!("replaces {}, 0 of 1 done", first.trim()), "waits for", "holidays"]);

    let applied = dev.json(&dev.apply_line("[config]\nport = 1\n"));
    assert_eq!(applied["replaces"]["rollout_id"], done(&output).trim());
    assert_eq!(applied["waits_for"][0]["reason"], "frozen");

    let promote = |ident: &str| done(&dev.run(&format!("package promote {ident} stable")));
    assert_has(&promote(SECOND), &["hello.default stays: "]);
    assert_has(&promote("demo/hello/2.0.0/20260401000000"), &["hello.default moves to demo/hello/2.0.0", "holidays"]);
}

#[test]
fn status_says_who_paused_or_denied_and_why() {
    let dev = DevCluster::start("1", "1");
    done(&dev.run("freeze create"));
    done(&dev.run(&format!("rollout start hello.default --to {SECOND}")));
    done(&dev.run("rollout pause hello.default --actor ann --reason latency"));
    assert_has(&done(&dev.run("rollout status hello.default")), &["by ann", "latency"]);
    assert_has(&fails(&dev.run("rollout status hello.default --watch --fail-on-pause"), 1), &["by ann", "latency"]);
    assert_eq!(dev.json("rollout resume hello.default")["paused_by"], Value::Null);

    done(&dev.run(&dev.apply_line("[policy]\napproval_required = true\n")));
    done(&dev.run("rollout start hello.default --to 1.2.0"));
    done(&dev.run("rollout deny hello.default --actor bob --reason friday"));
    assert_has(&done(&dev.run("rollout status hello.default")), &["bob", "friday"]);
}

#[test]
fn releases_are_listed_resolved_and_completed_from_the_sources_of_nodes() {
    let dev = DevCluster::start("3", "2");
    for name in ["20260202000000.tar.gz", "20260203000000.tar.gz.part"] {
        fs::write(dev.path("depot/demo/hello/1.1.0").join(name), "").unwrap();
    }
    // Three peers and two agents: at least one peer has to ask another.
    for endpoint in dev.endpoints.split(',') {
        let list = eventually("both agents answer", || {
            let list = ask(&dev.workspace.programs, endpoint, &["package", "list"])["items"].clone();
            (list[0]["fetchable_by"] == json!(["node-1", "node-2"])).then_some(list)
        });
        assert_eq!(json!([list[3]["ident"], list[3]["running_count"], list[4]]), json!([FIRST, 2, null]));
    }
    assert_has(&fails(&dev.run("rollout start hello.default --to 1.1.0"), 2), &["ambiguous", SECOND]);
    assert_eq!(dev.json("rollout plan hello.default --to 1.0.0")["target"], FIRST);

    let rollout = dev.json("rollout status hello.default");
    for (words, expected) in [
        ("group get h", "hello.default"),
        ("node hold --reason x ''", "node-1 node-2"),
        ("rollout pause r", rollout["rollout_id"].as_str().unwrap()),
        ("rollout start hello.default --to = 1.0", "1.0.0/20260101000000"),
        ("package demote demo/hello/1.0", FIRST),
        ("package promote 1.0.0 s", "stable"),
        ("rollout ab", "abort"),
    ] {
        let script = format!(
            r#"source <("$0" completions bash); COMP_WORDS=("$0" --endpoints {} {words})
            COMP_CWORD=$((${{#COMP_WORDS[@]}} - 1)); _rollcall "$0" "${{COMP_WORDS[-1]}}" "${{COMP_WORDS[-2]}}"
            echo "${{COMPREPLY[*]}}""#,
            dev.endpoints.replace(':', " : ")
        );
        let output =
            Command::new("bash").args(["-c", &script]).arg(dev.workspace.programs.cli().unwrap()).output().unwrap();
        assert_eq!(done(&output).trim(), expected, "{words}");
    }
}

#[test]
fn events_can_be_paged_without_loss_and_filtered_by_node() {
    let dev = DevCluster::start("1", "1");
    let all = dev.json("events")["items"].as_array().unwrap().clone();
    assert!(all.windows(2).any(|pair| pair[0]["revision"] == pair[1]["revision"]));
    let (mut since, mut paged) = (json!(0), Vec::new());
    while paged.len() < all.len() {
        let page = dev.json(&format!("events --limit 1 --since {since}"));
        assert_ne!(page["items"], json!([]), "events were lost");
        paged.extend_from_slice(page["items"].as_array().unwrap());
        since = page["revision"].clone();
    }
    assert_eq!(paged, all);
    let of_node: Vec<_> = all.iter().filter(|event| event["node_name"] == "node-1").take(4).collect();
    assert_eq!(dev.json("events --node node-1 --since 10m --limit 4")["items"], json!(of_node));
}

#[test]
fn http_port_is_named_and_skipped() {
    let dev = DevCluster::start("1", "1");
    let list_at = |endpoints: &str| rollcall(&dev.workspace.programs, endpoints, &["group", "list"]);
    assert_has(&fails(&list_at(&dev.http), 3), &[&dev.http, "HTTP port", "gRPC port"]);
    done(&list_at(&format!("{},{}", dev.http, dev.endpoints)));
}

#[test]
fn node_get_names_a_mistyped_group() {
    let dev = DevCluster::start("1", "1");
    let config = dev.path("config/node-1.toml");
    fs::write(&config, fs::read_to_string(&config).unwrap().replace("hello.default", "hello.defualt")).unwrap();
    let _agent = dev.restart_agent();
    let text = eventually("the agent is back", || {
        Some(done(&dev.run("node get node-1"))).filter(|text| text.contains("defualt"))
    });
    assert_has(&text, &["unknown group hello.defualt (did you mean hello.default?)"]);
}

#[test]
fn dev_ends_what_its_printed_command_started() {
    let mut dev = DevCluster::start("1", "1");
    let mut agent = dev.restart_agent();
    done(&dev.run(&format!("rollout start hello.default --to {SECOND}")));
    done(&dev.run("rollout status hello.default --watch --timeout 60s"));
    let service = dev.json("node get node-1")["services"][0]["member"]["instance"]["pid"].as_u64().unwrap();
    kill(Pid::from_raw(dev.process.id().try_into().unwrap()), Signal::SIGINT).unwrap();
    eventually("dev ends", || dev.process.ended());
    eventually("the agent ends", || agent.ended());
    eventually("its service ends", || (!procfs::is_alive(service.try_into().unwrap())).then_some(()));
}
