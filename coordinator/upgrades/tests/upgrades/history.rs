//! What earlier rollouts forbid, and which versions they prove.

use rollcall_ident::{Millis, ReleaseIdent};
use rollcall_upgrades::Manager;
use rollcall_upgrades::upgrade::{Followed, History, Move, Record, Retry, Source, Status};

use crate::support::{Case, pins, release};

const HOUR_MS: u64 = 3_600_000;

/// The oldest first, each as `GROUP; FROM; TO; STATUS; HOURS AGO`. A `!` after the status marks a failure. Equal pins give
/// the same release, unless a `+` after them marks other settings. A sixth field lists the members that have
/// reached the target, as `+m1`, those that have failed, as `-m2`, and those that were left for later, as `~m3`.
fn history(lines: &[&str]) -> History {
    let mut history = History::default();
    let mut known: Vec<String> = Vec::new();
    for (index, line) in lines.iter().enumerate() {
        let fields: Vec<&str> = line.split("; ").collect();
        let [origin, target] = [fields[1], fields[2]].map(|text| {
            let number = known.iter().position(|other| other == text).unwrap_or(known.len());
            known.push(text.to_owned());
            let pins = pins(text.trim_end_matches('+'));
            let ident = release(&pins.own.version, number);
            history.pins.insert(ident.clone(), pins);
            ident
        });
        let members = |sign: char| {
            let marked = fields.get(5)?.split(' ').filter_map(|member| member.strip_prefix(sign));
            Some(marked.map(str::to_owned).collect())
        };
        let record = Record {
            id: format!("r{}", index + 1),
            group: format!("web.{}", fields[0]),
            target,
            origins: vec![origin],
            status: match fields[3].trim_end_matches('!') {
                "succeeded" => Status::Succeeded,
                "stopped" => Status::Stopped,
                "paused" => Status::Active("paused".to_owned()),
                ended => Status::Ended(ended.to_owned()),
            },
            is_update: true,
            has_failed: fields[3].ends_with('!'),
            age: Millis(fields.get(4).map_or(0, |hours| hours.parse::<u64>().unwrap() * HOUR_MS)),
            reached_by: members('+').unwrap_or_else(|| vec!["m1".to_owned()]),
            failed_on: members('-').unwrap_or_default(),
            left_count: members('~').map_or(0, |left: Vec<String>| left.len()),
        };
        history.records.insert(0, record);
    }
    history
}

/// The first line of the refusal, or nothing.
fn retry(group: &str) -> Retry {
    Retry { group: group.to_owned(), version: "2".to_owned(), quarantined: Vec::new(), is_suspect: false }
}

fn refusal(case: &Case, history: &History, target: &ReleaseIdent) -> String {
    let checked = history.check(&case.group, &case.choose().unwrap(), target, retry(&case.group.name));
    checked.err().map(|refusal| refusal.to_string().lines().next().unwrap().to_owned()).unwrap_or_default()
}

/// For a group at version 1 that is offered version 2.
fn refusal_of_2(lines: &[&str]) -> String {
    refusal(&Case::new("web=1", &["web 1 2"]), &history(lines), &release("2", 99))
}

#[test]
fn own_version_that_did_not_stay_is_not_tried_again() {
    let refused = "2 is the newest version, but its rollout r1";
    assert_eq!(refusal_of_2(&["default; web=1; web=2; rolled back!"]), format!("{refused} ended as rolled back"));
    assert_eq!(refusal_of_2(&["default; web=1; web=2; denied"]), format!("{refused} ended as denied"));
    let undone = ["default; web=1; web=2; succeeded", "default; web=2; web=1; succeeded"];
    assert_eq!(refusal_of_2(&undone), format!("{refused} was undone"));
    assert_eq!(refusal_of_2(&["default; web=1; web=1.5; rolled back!"]), "");
}

#[test]
fn group_that_shares_the_package_is_not_moved_to_a_version_that_failed_there() {
    let check = |line: &str, version: &str| {
        let moved = Move { package: "web".to_owned(), platform: String::new(), version: version.to_owned() };
        history(&[line])
            .check_moved(&retry("web.left"), &[moved], Manager::Apt, false)
            .map_err(|refusal| refusal.to_string())
    };
    let refusal = check("right; web=1; web=2; rolled back!", "2").unwrap_err();
    assert!(refusal.contains("r1 in web.right ended as rolled back"), "{refusal}");
    assert_eq!(check("right; web=1; web=2; rolled back!", "3"), Ok(()));
    assert_eq!(check("right; web=1; web=2; succeeded", "2"), Ok(()));
    assert!(check("right; web=1; web=2; paused", "2").unwrap_err().starts_with("web.right has the rollout r1"));
}

#[test]
fn only_a_failure_counts_in_a_group_that_has_the_same_system_package() {
    let moves = [Move { package: "web".to_owned(), platform: String::new(), version: "2".to_owned() }];
    for (status, is_refused) in [("paused!", true), ("rolled back!", true), ("paused", false), ("stopped", false)] {
        let history = history(&[&format!("right; web=1; web=2; {status}")]);
        assert_eq!(
            history.check_related(&retry("shop.default"), &moves, Manager::Apt, true).is_err(),
            is_refused,
            "{status}"
        );
    }
}

#[test]
fn version_that_failed_in_a_trusted_group_is_not_tried() {
    let refused = "2 is the newest version, but its rollout r1 in web.staging";
    assert_eq!(refusal_of_2(&["staging; web=1; web=2; paused!"]), format!("{refused} has failed"));
    assert_eq!(refusal_of_2(&["staging; web=1; web=2; stopped!"]), format!("{refused} ended as stopped"));
    let replaced = ["staging; web=1; web=2; superseded!", "staging; web=2; web=3; succeeded"];
    assert_eq!(refusal_of_2(&replaced), format!("{refused} ended as superseded"));
    for harmless in [
        &["staging; web=1; web=2; paused"][..],
        &["staging; web=1; web=2; stopped"],
        &["staging; web=1; web=2; succeeded", "staging; web=2; web=3; succeeded"],
        &["staging; web=1; web=2; rolled back!", "staging; web=1; web=2+; succeeded"],
    ] {
        assert_eq!(refusal_of_2(harmless), "", "{harmless:?}");
    }
}

#[test]
fn removed_release_is_judged_by_its_ident() {
    let history = History { pins: [].into(), ..history(&["staging; web=1; web=2; rolled back!"]) };
    assert!(
        refusal(&Case::new("web=1:1", &["web 1:1 1:2"]), &history, &release("2", 99)).contains("r1 in web.staging")
    );
}

#[test]
fn change_of_settings_alone_bans_no_version() {
    assert_eq!(refusal_of_2(&["staging; web=2; web=2+; rolled back!"]), "");
    assert_eq!(refusal_of_2(&["staging; web=1; web=2; succeeded", "staging; web=2; web=2+; paused!"]), "");
    let mut adopted = Case { changes_settings: true, ..Case::new("web=1", &["web 1", "web 0 1"]) };
    adopted.group.target = None;
    assert_eq!(refusal(&adopted, &history(&["default; web=1; web=1+; rolled back!"]), &release("1", 99)), "");
}

#[test]
fn further_package_is_banned_only_if_it_moved_alone() {
    let case = Case::new("web=1 mod=1", &["web 1 3, mod 1 2"]);
    let after = |line| refusal(&case, &history(&[line]), &release("3", 99));
    assert!(after("default; web=1 mod=1; web=1 mod=2; rolled back!").starts_with("2 is the newest"));
    assert_eq!(after("default; web=1 mod=1; web=2 mod=2; rolled back!"), "");
}

#[test]
fn rollout_is_joined_but_neither_replaced_nor_finished_after_a_stop() {
    let mut case = Case::new("web=2", &["web 2", "web 1 2"]);
    let paused = history(&["default; web=1; web=2; paused!"]);
    let target = paused.records[0].target.clone();
    case.group.target = Some(target.clone());
    assert_eq!(refusal(&case, &paused, &target), "");
    assert_eq!(refusal(&case, &paused, &release("2", 99)), "web.default has the rollout r1, which is paused");
    let stopped = history(&["default; web=1; web=2; stopped"]);
    assert!(refusal(&case, &stopped, &target).starts_with("the rollout r1 of web.default ended as stopped"));
    case.changes_settings = true;
    assert_eq!(refusal(&case, &stopped, &release("2", 99)), "", "a person repairs a setting");
}

/// The version that has run for a day in a group that was adopted with version 1 a hundred hours ago.
fn proven(lines: &[&str]) -> String {
    proven_in(&staging(), lines)
}

fn staging() -> Source {
    Source {
        group: "web.staging".to_owned(),
        members: vec!["m1".to_owned(), "m2".to_owned()],
        adopted: Some((release("1", 0), Millis(100 * HOUR_MS))),
        ..Source::default()
    }
}

fn proven_in(source: &Source, lines: &[&str]) -> String {
    match history(lines).proven_in(source, Millis(24 * HOUR_MS), Manager::Apt) {
        Ok(proven) => proven.pins.own.version + if proven.younger.is_some() { ", not the latest" } else { "" },
        Err(refusal) => refusal.to_string(),
    }
}

#[test]
fn proven_version_has_run_for_the_whole_time() {
    let reached_2 = "staging; web=1; web=2; succeeded; 30";
    assert_eq!(proven(&[reached_2]), "2");
    assert_eq!(proven(&[reached_2, "staging; web=2; web=2+; succeeded; 1"]), "2", "settings don't count");
    assert_eq!(proven(&[reached_2, "staging; web=2; web=3; rolled back!; 25"]), "2");
    assert_eq!(proven(&[reached_2, "staging; web=2; web=3; succeeded; 2"]), "2, not the latest");
    assert_eq!(proven(&[reached_2, "staging; web=2; web=3; succeeded; 20"]), "1, not the latest");
    assert_eq!(proven(&[reached_2, "staging; web=2; web=1; succeeded; 2"]), "1", "it went back");
    assert_eq!(proven(&[reached_2, "staging; web=2; web=3; stopped; 20"]), "1, not the latest", "m1 left it early");
    assert_eq!(proven(&[reached_2, "staging; web=2; web=3; stopped; 20; none"]), "2");
    let hasty = (1..6).map(|step| format!("staging; web={step}; web={}; succeeded; {}", step + 1, 100 - 18 * step));
    let hasty: Vec<String> = hasty.collect();
    let hasty: Vec<&str> = hasty.iter().map(String::as_str).collect();
    assert_eq!(proven(&hasty), "no version has run on all members of web.staging for 1d");
}

#[test]
fn version_is_proven_only_by_a_member_that_ran_it_while_none_has_failed() {
    let failed = "web.staging proves no version: the latest attempt of m2 at 2 has failed, in r1";
    let one_failed = "staging; web=1; web=2; succeeded!; 30; +m1 -m2";
    assert_eq!(proven(&[one_failed]), failed);
    assert_eq!(proven(&["staging; web=1; web=2; succeeded!; 30; -m2"]), failed);
    assert_eq!(
        proven(&[one_failed, "staging; web=1; web=2; succeeded; 28; +m2"]),
        "2",
        "a later attempt has succeeded"
    );
    assert_eq!(proven(&["staging; web=1; web=2; succeeded!; 30; +m1 -m3"]), "2", "m3 has left the group");
    let all_skipped = "staging; web=1; web=2; succeeded; 30; none";
    assert_eq!(proven(&[all_skipped]), "web.staging proves no version: none of its members has run 2");
    assert_eq!(proven(&[all_skipped, "staging; web=1; web=2; succeeded; 1"]), "1, not the latest");
}

#[test]
fn source_must_be_healthy_now_and_an_outage_restarts_the_age() {
    let lines = ["staging; web=1; web=2; succeeded; 30"];
    let away = Source { trouble: Some("m1 is away".to_owned()), ..staging() };
    assert_eq!(proven_in(&away, &lines), "web.staging proves no version: it is not healthy now: m1 is away");
    let back_for = |hours: u64| Source { since_outage: Some(Millis(hours * HOUR_MS)), ..staging() };
    assert!(proven_in(&back_for(2), &lines).contains("its last outage ended 2h ago"));
    assert_eq!(proven_in(&back_for(25), &lines), "2");
}

#[test]
fn followed_groups_go_first() {
    let pairs = [("web.default", "web.staging"), ("web.staging", "web.test")];
    let followed = Followed(pairs.into_iter().map(|(group, source)| (group.to_owned(), source.to_owned())).collect());
    let mut groups = ["db.default", "web.default", "web.staging", "web.test"];
    followed.sort(&mut groups);
    assert_eq!(groups, ["db.default", "web.test", "web.staging", "web.default"]);
    assert!(followed.are_ordered("web.test", "web.default") && !followed.are_ordered("db.default", "web.test"));
}

#[test]
fn scheduled_upgrade_proves_its_version_once_most_members_have_it() {
    assert_eq!(proven(&["staging; web=1; web=2; succeeded; 30; +m1 ~m2"]), "1");
    assert_eq!(proven(&["staging; web=1; web=2; succeeded; 30; +m1 +m2 ~m3"]), "2");
}

#[test]
fn schedule_does_not_try_the_groups_own_version_again_after_a_failure() {
    let history = history(&["default; web=1; web=2; succeeded", "default; web=1; web=2; rolled back!"]);
    let mut case = Case::new("web=2", &["web 2", "web 1 2"]);
    case.group.target = Some(history.records[0].target.clone());
    assert_eq!(refusal(&case, &history, &release("2", 99)), "");
    case.group.is_scheduled = true;
    assert!(refusal(&case, &history, &release("2", 99)).ends_with("r2 ended as rolled back"));
}

#[test]
fn night_waives_the_age_once_staging_has_been_ahead_for_too_long() {
    let daily = history(&[
        "staging; web=1; web=2; succeeded; 50",
        "staging; web=2; web=3; succeeded; 26",
        "staging; web=3; web=4; succeeded; 2",
    ]);
    let at_night = |source: &Source, present: &str| {
        let waiver = (&pins(&format!("web={present}")), Millis(48 * HOUR_MS));
        let proven = daily.proven_at_night(source, Millis(36 * HOUR_MS), waiver, Manager::Apt);
        proven.map(|proven| (proven.pins.own.version, proven.is_waived)).ok()
    };
    assert_eq!(at_night(&staging(), "1"), Some(("4".to_owned(), true)));
    assert_eq!(at_night(&staging(), "2"), Some(("1".to_owned(), false)), "it has been behind for only 26 hours");
    assert_eq!(at_night(&Source { since_outage: Some(Millis(30 * HOUR_MS)), ..staging() }, "1"), None);
    assert_eq!(at_night(&Source { trouble: Some("m1 is away".to_owned()), ..staging() }, "1"), None);
}
