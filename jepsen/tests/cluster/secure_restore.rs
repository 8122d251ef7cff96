//! `snapshot restore` and `cluster recover` of a secure cluster.

use std::fs::{self, Permissions};
use std::os::unix::fs::{PermissionsExt as _, chown, lchown, symlink};
use std::process::{Command, Output};

use rollcall_tls::InvitationKind::{Peer, User};
use rollcall_tls::{PrivateKey, files};
use serde_json::{Value, json};

use crate::support::secured::{assert_refused, join_node};
use crate::support::{Peers, done, stderr};

pub fn file(peers: &Peers, name: &str) -> String {
    peers.path().join(name).to_str().unwrap().to_owned()
}

fn back_up_and_lose_the_disk(peers: &mut Peers) {
    done(&peers.as_admin(&["cluster", "export-ca-key", &file(peers, "ca.key")]));
    done(&peers.as_admin(&["snapshot", "save", &file(peers, "backup")]));
    peers.machines[0].kill();
    peers.machines[0].lose_disk();
}

pub fn restore(peers: &Peers, more: &[&str]) -> Output {
    let (backup, dir) = (file(peers, "backup"), peers.machines[0].dir.to_str().unwrap());
    peers.as_admin(&[&["-o", "json", "snapshot", "restore", &backup, "--data-dir", dir], more].concat())
}

pub fn security_in(output: &Output) -> Value {
    serde_json::from_str::<Value>(&done(output)).unwrap()["security"].take()
}

#[test]
fn restore_with_the_ca_key_keeps_agents_and_suspends_people() {
    let mut peers = Peers::secure(1);
    let _agent = peers.start_joined_agent("node-1");
    let (epoch, invitation) = (peers.await_session(0, "node-1", 0), peers.invite(0, Peer, &[]));
    peers.local(0, &["key", "create", "ci", "--role", "viewer"]);
    let key = peers.log_in("default", &["ann"]);
    back_up_and_lose_the_disk(&mut peers);

    files::write_private(&peers.path().join("other.key"), &PrivateKey::generate().unwrap().to_pem()).unwrap();
    assert_refused(&restore(&peers, &["--ca-key", &file(&peers, "other.key")]), &["another cluster", "export-ca-key"]);
    let security = security_in(&restore(&peers, &["--ca-key", &file(&peers, "ca.key")]));
    assert_eq!((&security["nodes"], &security["suspended_users"]), (&json!(["node-1"]), &json!(["ann"])));
    assert_eq!((&security["ca_replaced"], &security["voided_key_count"]), (&json!(false), &json!(1)));
    peers.start(0);
    peers.await_session(0, "node-1", epoch);
    assert_refused(&peers.as_admin(&["node", "list"]), &["user confirm"]);
    peers.local(0, &["user", "confirm", "ann", "--keep-key", &key]);
    done(&peers.as_admin(&["node", "list"]));
    let new = peers.add_blank();
    assert_refused(&peers.join(new, &invitation), &["rollcall invite peer"]);
    done(&peers.join(new, &peers.invite(0, Peer, &[])));
}

#[test]
fn restore_names_each_halted_schedule_with_the_command_that_resumes_it() {
    let mut peers = Peers::secure(1);
    peers.log_in("default", &["ann"]);
    let options =
        "--start 03:00 --length 2h --time-zone Europe/Berlin --exclude 'linux-*' --on-failure rollback --security";
    let run = |peers: &Peers, line: &str| {
        let words = shlex::split(line).unwrap();
        peers.local(0, &Vec::from_iter(words.iter().map(String::as_str)))
    };
    let ping = file(&peers, "ping");
    fs::write(&ping, "http://127.0.0.1:9/ping").unwrap();
    fs::set_permissions(&ping, Permissions::from_mode(0o600)).unwrap();
    run(&peers, &format!("schedule set nightly {options} --ping-url-file {ping} --yes"));
    back_up_and_lose_the_disk(&mut peers);
    let (backup, dir) = (file(&peers, "backup"), peers.machines[0].dir.to_str().unwrap());
    let ca_key = file(&peers, "ca.key");
    let printed = done(&peers.as_admin(&["snapshot", "restore", &backup, "--data-dir", dir, "--ca-key", &ca_key]));
    let advice = "nightly is halted. Give its ping again, with --ping-url-file. To resume it, run:\n  rollcall ";
    let (_, command) = printed.split_once(advice).expect(&printed);
    peers.start(0);
    assert!(run(&peers, "schedule list").contains("halted"));
    let preview = run(&peers, &format!("{command} --yes"));
    assert!(preview.contains("keeps its options") && preview.contains("nobody hears of its results"), "{preview}");
    assert!(!run(&peers, "schedule list").contains("halted"));
}

#[test]
fn keys_that_were_revoked_after_the_snapshot_stay_revoked_unless_named() {
    let mut peers = Peers::secure(1);
    let [ann, bob, cyd] = ["ann", "bob", "cyd"].map(|user| peers.log_in(user, &[user, "--role", "admin"]));
    let kept = peers.log_in("kept", &["ann"]);
    done(&peers.as_admin(&["cluster", "export-ca-key", &file(&peers, "ca.key")]));
    done(&peers.as_admin(&["snapshot", "save", &file(&peers, "backup")]));
    for stolen in [&ann, &bob, &cyd] {
        peers.local(0, &["key", "revoke", stolen]);
    }
    peers.machines[0].kill();
    peers.machines[0].lose_disk();
    done(&restore(&peers, &["--ca-key", &file(&peers, "ca.key")]));
    peers.start(0);
    peers.local(0, &["user", "list"]);

    let socket = format!("--local={}", peers.machines[0].dir.display());
    let whoami = |context| peers.as_admin(&["--context", context, "whoami"]);
    let revokes = |command: &[&str], context, key: &str| {
        let output = peers.as_admin(&[&[socket.as_str()], command].concat());
        done(&output);
        assert_refused(&whoami(context), &["key_revoked"]);
        assert!(stderr(&output).contains(key), "{}", stderr(&output));
    };
    revokes(&["user", "confirm", "bob"], "bob", &bob);
    revokes(&["invite", "user", "cyd"], "cyd", &cyd);
    assert_refused(&whoami("kept"), &["user_suspended", "--keep-key", &kept]);
    revokes(&["user", "confirm", "ann", "--keep-key", &kept], "ann", &ann);
    done(&whoami("kept"));
}

#[test]
#[ignore = "needs root"]
fn root_restores_and_recovers_with_the_rights_of_the_folders_owner() {
    const OWNER: u32 = 65_534;
    let mut peers = Peers::secure(1);
    back_up_and_lose_the_disk(&mut peers);
    fs::set_permissions(file(&peers, "backup"), Permissions::from_mode(0o600)).unwrap();
    let home = tempfile::tempdir_in("/tmp").unwrap();
    chown(home.path(), Some(OWNER), Some(OWNER)).unwrap();
    let dir = home.path().join("data");
    peers.machines[0].dir.clone_from(&dir);
    let recover = || peers.as_admin(&["cluster", "recover", "--force", "--data-dir", dir.to_str().unwrap()]);
    let foreign_files =
        || done(&Command::new("find").arg(&dir).args(["!", "-uid", &OWNER.to_string()]).output().unwrap());

    done(&restore(&peers, &["--ca-key", &file(&peers, "ca.key")]));
    assert_eq!(foreign_files(), "");
    done(&recover());
    assert_eq!(foreign_files(), "");

    let roots_folder = tempfile::tempdir_in("/tmp").unwrap();
    fs::remove_file(dir.join("lock")).unwrap();
    symlink(roots_folder.path().join("created"), dir.join("lock")).unwrap();
    assert_refused(&recover(), &["no permission"]);
    fs::remove_dir_all(&dir).unwrap();
    symlink(roots_folder.path(), &dir).unwrap();
    lchown(&dir, Some(OWNER), Some(OWNER)).unwrap();
    assert_refused(&restore(&peers, &["--ca-key", &file(&peers, "ca.key")]), &["no permission"]);
    assert_eq!(fs::read_dir(roots_folder.path()).unwrap().count(), 0);
}

#[test]
fn restore_without_the_ca_key_makes_one_invitation_for_all_nodes() {
    let mut peers = Peers::secure(1);
    let agents = ["node-1", "node-2"].map(|name| peers.start_joined_agent(name));
    let epoch = peers.await_session(0, "node-2", 0);
    back_up_and_lose_the_disk(&mut peers);

    assert_refused(&restore(&peers, &[]), &["--advertise"]);
    let security = security_in(&restore(&peers, &["--advertise", &peers.endpoints()]));
    assert_eq!((&security["ca_replaced"], &security["nodes"]), (&json!(true), &json!(["node-1", "node-2"])));
    let invitation = fs::read_to_string(security["invitation_file"].as_str().unwrap()).unwrap();
    peers.start(0);
    peers.local(0, &["user", "confirm", "ann"]);
    for agent in &agents {
        done(&join_node(agent, &invitation));
        peers.await_session(0, &agent.name, epoch);
    }
    assert_refused(&peers.as_admin(&["node", "list"]), &["CA"]);
    done(&peers.as_admin(&["login", &peers.invite(0, User, &["ann"])]));
    done(&peers.as_admin(&["node", "list"]));
}

#[test]
fn recover_keeps_the_ca_and_the_agents() {
    let mut peers = Peers::secure(2);
    let _agent = peers.start_joined_agent("node-1");
    let (epoch, pin) = (peers.await_session(1, "node-1", 0), peers.await_authority(1).pin());
    peers.machines.iter_mut().for_each(|machine| machine.kill());

    let dir = peers.machines[1].dir.to_str().unwrap();
    let printed = done(&peers.as_admin(&["cluster", "recover", "--force", "--data-dir", dir]));
    assert!(printed.contains("user confirm") && printed.contains("node-1"), "{printed}");
    peers.start(1);
    peers.await_session(1, "node-1", epoch);
    assert_refused(&peers.as_admin(&["node", "list"]), &["user confirm"]);
    peers.machines[0].lose_disk();
    peers.start(0);
    done(&peers.join(0, &peers.invite(1, Peer, &[])));
    assert_eq!((peers.voter_count(0), peers.await_authority(0).pin()), (2, pin));
}
