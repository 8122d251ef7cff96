//! A pipeline that uploads and promotes for ever, and the advice of `doctor` for a store that fills up.

use rollcall_jepsen::store::{bytes_for, offer, upload};
use rollcall_proto::v1;
use serde_json::Value;

use super::uploads::check;
use super::{at, ident, reason};
use crate::support::{Peers, done};

const RELEASE_BYTES: usize = 1000;

fn run(peers: &Peers, line: &str) -> String {
    done(&peers.rollcall(&line.split(' ').collect::<Vec<&str>>()))
}

async fn publish(peers: &Peers, version: u32) {
    upload(at(&peers.machines[0]), &ident(version), &bytes_for(version.into(), RELEASE_BYTES)).await.unwrap();
    run(peers, &format!("package promote {} stable", ident(version)));
}

/// The finding about the store's room, as JSON.
fn warning(peers: &Peers) -> Option<String> {
    let report: Value = serde_json::from_slice(&peers.rollcall(&["-o", "json", "doctor"]).stdout).unwrap();
    let findings = report["findings"].as_array().unwrap();
    findings.iter().find(|finding| finding["check"] == "store_nearly_full").map(Value::to_string)
}

#[tokio::test(flavor = "multi_thread")]
async fn old_releases_of_a_channel_expire_without_a_demotion() {
    let peers = Peers::of(1);
    run(&peers, "package limits --keep 2 --quota 8kB");
    for version in 1..=12 {
        publish(&peers, version).await;
    }
    let channels = peers.ask(&["channel", "list"]).to_string();
    let promoted: Vec<u32> = (1..=12).filter(|version| channels.contains(&ident(*version))).collect();
    assert_eq!(promoted, [8, 9, 10, 11, 12]);
    assert!(!peers.ask(&["events"]).to_string().contains("release_demoted"));
}

#[tokio::test(flavor = "multi_thread")]
async fn repeated_job_of_an_expired_build_does_not_replace_a_later_one() {
    let peers = Peers::of(1);
    let peer = &peers.machines[0];
    let build = |number: u64| format!("acme/app/1/2026010100000{number}");
    let repeat =
        |number: u64| v1::ReleaseOffer { any_timestamp: true, ..offer(&build(9), &bytes_for(number, RELEASE_BYTES)) };
    run(&peers, "package limits --keep 2");
    for number in 1..=3 {
        upload(at(peer), &build(number), &bytes_for(number, RELEASE_BYTES)).await.unwrap();
    }
    assert_eq!(reason(check(peer, repeat(1)).await), "build_expired");

    // A person who has removed a build may upload its files again, and a timestamp of its own brings back an expired one.
    run(&peers, &format!("package remove {}", build(2)));
    assert!(check(peer, repeat(2)).await.is_ok());
    assert!(upload(at(peer), &build(9), &bytes_for(1, RELEASE_BYTES)).await.unwrap().created);
}

#[tokio::test(flavor = "multi_thread")]
async fn doctor_warns_before_the_quota_refuses_and_each_advice_ends_the_warning() {
    for advised in ["package limits --keep", "package remove", "package limits --quota"] {
        let peers = Peers::of(1);
        run(&peers, "package limits --quota 8kB");
        for version in 1..=7 {
            assert_eq!(warning(&peers), None, "before release {version}");
            publish(&peers, version).await;
        }
        let finding = warning(&peers).expect("one more release fits");
        let mut commands = finding.split('`').filter_map(|quoted| quoted.strip_prefix("rollcall "));
        run(&peers, commands.find(|command| command.starts_with(advised)).expect(&finding));
        assert_eq!(warning(&peers), None, "after {advised}");
    }
}
