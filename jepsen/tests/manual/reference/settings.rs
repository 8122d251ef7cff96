//! The reference of settings: the keys of each file that a user writes.

use std::fs;
use std::process::Command;

use rollcall_harness::binaries::Binaries;
use rollcall_harness::cluster::Cluster;
use rollcall_harness::run_dir::RunDir;
use toml::Table;

use super::comments::{Entry, Item};
use super::section;

const GROUP_FILE: &str = "coordinator/cli/src/display/group_file";
const AGENT_FILE: &str = "node/agent/src/context/config.rs";
const PEER_FILE: &str = "coordinator/server/src/program/config.rs";
const RELEASE: &str = "node/release/src";

#[tokio::test]
async fn settings_are_current() {
    let sections = [
        of_struct("Group", GROUP_FILE, "GroupTable"),
        of_struct("Members", GROUP_FILE, "MembersTable"),
        policy(&default_policy().await),
        of_struct("Windows", GROUP_FILE, "WindowTable"),
        of_struct("Agent", AGENT_FILE, "File"),
        of_struct("Services", AGENT_FILE, "ServiceConfig"),
        of_struct("Downloads", "node/agent/src", "DownloadSettings"),
        peer(),
        of_struct("CLI", "coordinator/cli/src/input/config.rs", "File"),
        of_struct("Manifest", RELEASE, "Manifest"),
        of_struct("Service process", RELEASE, "ServiceSettings"),
        of_struct("Hooks", RELEASE, "HookSettings"),
        of_struct("System packages", "node/release/src/package_pin.rs", "Written"),
        of_struct("Pack", RELEASE, "AdoptionRules"),
        of_struct("Hops", RELEASE, "HopRule"),
    ];
    super::keep("settings", "Settings", &sections.concat());
}

fn of_struct(heading: &str, place: &str, name: &str) -> String {
    let item = Item::find(place, &format!("struct {name} {{"));
    section(heading, &item.summary(), &item.members())
}

/// Each key of the peer's file has the help of its option.
fn peer() -> String {
    let file = Item::find(PEER_FILE, "struct File {");
    let options = Item::find(PEER_FILE, "struct Args {").members();
    let entry = |name: String| {
        let option = options.iter().find(|option| option.name == name).unwrap();
        Entry { name, text: option.text.replace(" [default: ", ". Default: ").replace("].", ".") }
    };
    section("Peer", &file.summary(), &file.member_names().into_iter().map(entry).collect::<Vec<_>>())
}

fn policy(defaults: &Table) -> String {
    let mut entries = Item::find("proto/ident/src/policy_keys.rs", "$derive! {").members();
    assert_eq!(entries.len(), defaults.len());
    for entry in &mut entries {
        entry.text += &format!(" Default: `{}`.", defaults[&entry.name]);
    }
    entries.sort_by(|left, right| left.name.cmp(&right.name));
    section("Policy", &Item::find(GROUP_FILE, "struct PolicyTable {").summary(), &entries)
}

/// The policy that a real peer gives a new group.
async fn default_policy() -> Table {
    let run = RunDir::create("rollcall-reference").unwrap();
    let mut cluster = Cluster::create(&run, Binaries::find().unwrap(), 1).unwrap();
    cluster.start_peers().await.unwrap();
    let rollcall = |line: &str| {
        let mut command = Command::new(cluster.binaries.cli().unwrap());
        command.args(line.split(' ')).args(["--timeout", "60s", "--endpoints", &cluster.endpoints()[0]]);
        let output = command.current_dir(run.path()).env_clear().output().unwrap();
        assert!(output.status.success(), "{line}: {}", String::from_utf8_lossy(&output.stderr));
        String::from_utf8(output.stdout).unwrap()
    };
    fs::write(run.path().join("new.toml"), "[group]\nname = 'new.default'\npackage = 'demo/new'\n").unwrap();
    rollcall("cluster init");
    rollcall("group apply -f new.toml");
    let file: Table = rollcall("group get new.default --as-file").parse().unwrap();
    file["policy"].as_table().unwrap().clone()
}
