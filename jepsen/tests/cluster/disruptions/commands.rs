//! When the command of a lock counts as ended.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use nix::sys::signal::Signal;

use super::{assert_drained_in_turns, nodes, set_hook};
use crate::caller::Caller;
use crate::traced_cluster::{TracedCluster, assert_mentions};

#[test]
fn turn_lasts_until_the_children_of_a_terminated_command_have_ended() {
    let mut cluster = nodes(2, &["web"]);
    // The second child keeps neither the environment nor the open files. The third has its own session, as dpkg does.
    let like_sudo = "env -i bash -c 'for fd in {3..999}; do exec {fd}>&-; done; exec sh upgrade'";
    for child in ["sh upgrade", like_sudo, "setsid sh upgrade"] {
        cluster.touch("trace");
        fs::write(cluster.path("upgrade"), "echo upgrade $$ >> trace; read line; echo upgraded >> trace").unwrap();
        let mut holder = Caller::of_command(&cluster, 1, &[], &["sh", "-c", &format!("{child} && echo done")]);
        cluster.until_traced("upgrade");
        let mut waiter = Caller::start(&cluster, 2, &[], "grep -q upgraded trace");
        holder.signal(Signal::SIGTERM);
        cluster.until_explained("node-1", &cluster.trace("upgrade")[0].replace("upgrade", "process"));
        holder.close_input();
        assert_eq!([holder.exit_code(), waiter.exit_code()], [Some(143), Some(0)]);
        assert_drained_in_turns(&cluster, "web");
    }
}

#[test]
fn interrupted_command_announces_no_reboot() {
    let mut cluster = nodes(1, &["web"]);
    let mut caller = Caller::start(&cluster, 1, &["--reboot"], "exec cat");
    cluster.until_traced("lock begins");
    caller.signal_group(Signal::SIGINT);
    assert_eq!(caller.exit_code(), Some(130));
    cluster.until("the turn ends", |cluster| cluster.items("token list").is_empty());
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn nested_lock_runs_without_the_environment_or_the_files_of_the_outer_one() {
    let cluster = nodes(1, &["web"]);
    let like_sudo = "env -i bash -c 'for fd in {3..999}; do exec {fd}>&-; done; \"$@\"; exit' -";
    let script = format!("{like_sudo} $PROGRAM --config node-1/agent.toml lock -- sh -c 'exit 9'");
    assert_eq!(Caller::start(&cluster, 1, &[], &script).exit_code(), Some(9));
    assert_eq!(cluster.events("lock_granted").len(), 1);
}

/// Starts a command that leaves a daemon behind. The daemon ends when the caller is dropped.
fn start_daemon(cluster: &mut TracedCluster) -> Caller {
    let script = "exec 9<&0; setsid -f sh -c 'echo daemon $$ >> trace; exec cat <&9' >/dev/null 2>&1; cat";
    let caller = Caller::start(cluster, 1, &[], script);
    cluster.until_traced("daemon");
    caller
}

#[test]
fn daemon_does_not_keep_the_turn_after_a_hangup() {
    let mut cluster = nodes(1, &["web"]);
    let mut caller = start_daemon(&mut cluster);
    caller.signal_group(Signal::SIGHUP);
    assert_eq!(caller.exit_code(), Some(129));
    cluster.until("the turn ends", |cluster| cluster.items("token list").is_empty());
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn process_that_keeps_the_turn_of_a_killed_caller_is_named() {
    let mut cluster = nodes(1, &["web"]);
    let mut caller = start_daemon(&mut cluster);
    caller.signal_group(Signal::SIGKILL);
    cluster.until_explained("node-1", &format!("{} (cat)", cluster.trace("daemon")[0].replace("daemon", "process")));
    assert_mentions(&cluster.explain("node-1"), &["rollcall token revoke node-1 --force"]);
    caller.close_input();
    cluster.until("the turn ends", |cluster| cluster.items("token list").is_empty());
    assert_drained_in_turns(&cluster, "web");
}

#[test]
fn command_that_cannot_be_executed_drains_nothing() {
    let cluster = nodes(1, &["web"]);
    for (text, cause) in [
        ("#!/no/such/shell\n", "/no/such/shell"),
        ("#!/usr/bin/env no-such-shell\n", "no-such-shell"),
        ("#!/bin/sh\r\ntrue\r\n", "Windows"),
        ("MZ\0\0", "neither a script nor a program"),
    ] {
        fs::write(cluster.path("upgrade"), text).unwrap();
        fs::set_permissions(cluster.path("upgrade"), fs::Permissions::from_mode(0o755)).unwrap();
        let mut caller = Caller::of_command(&cluster, 1, &[], &["./upgrade"]);
        assert_eq!(caller.exit_code(), Some(127));
        assert!(cluster.trace("drain").is_empty(), "{text:?}");
        assert_mentions(&caller.messages(), &[cause]);
    }
}

#[test]
fn suspended_caller_is_named_when_its_turn_comes() {
    let mut cluster = nodes(2, &["web"]);
    let mut holder = Caller::start(&cluster, 1, &[], "cat");
    cluster.until_traced("lock begins");
    let waiter = Caller::start(&cluster, 2, &[], "true");
    waiter.until_it_says("node-1 holds a lock");
    waiter.signal(Signal::SIGSTOP);
    holder.close_input();
    cluster.until_explained("node-2", &format!("process {} (rollcall-node, suspended)", waiter.process.id()));
}

#[test]
fn work_in_the_background_gets_a_warning() {
    let cluster = nodes(1, &["web"]);
    let mut caller = Caller::start(&cluster, 1, &[], "exec 9<&0; cat <&9 &");
    assert_eq!(caller.exit_code(), Some(0));
    assert_mentions(&caller.messages(), &["the turn does not cover"]);
}

#[test]
fn drain_the_command_and_undrain_get_the_same_fence() {
    let (cluster, record) = (nodes(1, &["web"]), "echo fence $ROLLCALL_FENCE >> ${SHARED:-.}/trace");
    ["drain", "undrain"].into_iter().for_each(|hook| set_hook(&cluster, 1, "web", hook, record));
    assert_eq!(Caller::start(&cluster, 1, &[], record).exit_code(), Some(0));
    let fence = format!("fence {}", cluster.events("lock_granted")[0]["revision"]);
    assert_eq!(cluster.trace("fence"), [fence.as_str(); 3]);
}

#[test]
fn nested_lock_keeps_the_turn_after_the_outer_command() {
    let mut cluster = nodes(1, &["web"]);
    let script =
        "mkfifo began; exec 9<&0; $PROGRAM lock -- sh -c 'echo inner $$ >> trace; : > began; exec cat' <&9 & : < began";
    let mut caller = Caller::start(&cluster, 1, &[], script);
    cluster.until_traced("lock ends");
    cluster.until_explained("node-1", &cluster.trace("inner")[0].replace("inner", "process"));
    assert!(cluster.trace("undrain").is_empty());
    caller.close_input();
    assert_eq!(caller.exit_code(), Some(0));
}
