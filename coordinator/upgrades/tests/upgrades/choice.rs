//! Which versions an upgrade takes, and when a group is up to date.

use rollcall_upgrades::upgrade::{Proven, WantedVersions};
use rollcall_upgrades::{Manager, Refusal, Successor};

use crate::support::{Case, DEBIAN_13, named, package, pins, release, words};

#[test]
fn newest_version_of_all_members_is_chosen() {
    assert_eq!(Case::new("web=1", &["web 1 3 2", "web 1 2 / 3"]).outcome(), "web 2", "one mirror is behind");
    assert_eq!(Case::new("web=1", &["web 1 2", "web 2 / 1"]).outcome(), "web 2", "one member has it already");
    assert_eq!(Case::new("web=1", &["web 1", "web 1"]).outcome(), "up to date: web 1");
    assert_eq!(Case::new("web=1 mod=1", &["web 1, mod 1 2"]).outcome(), "web 1 and mod 2");
    let no_downgrade = Case::new("web=1", &["web 1", "web 2 / 1"]).choose();
    assert!(matches!(no_downgrade, Err(Refusal::NoCommonVersion { .. })));
    let lacking = Case::new("web=1 mod=1", &["web 1, mod 1", "web 1"]);
    assert_eq!(lacking.outcome(), "a package is missing\n  m2: mod is not installed");
}

#[test]
fn a_version_is_named_in_full_or_by_its_beginning() {
    let members = ["web 5:7.0.1-1 5:7.0.15-1+u1 5:7.0.15-1 / 5:6.2-1", "web 5:7.0.15-1 5:7.0.15-1+u1 / 5:6.2-1"];
    let to = |version| Case { wanted_versions: named(version), ..Case::new("web=5:7.0.1-1", &members) };
    assert_eq!(to("7.0").outcome(), "web 5:7.0.15-1+u1");
    assert_eq!(to("7.0.15-1").outcome(), "web 5:7.0.15-1");
    assert_eq!(to("5:6.2-1").outcome(), "web 5:6.2-1");
    for version in ["7.0.1", "4:7.0.15-1", "8"] {
        assert!(matches!(to(version).choose(), Err(Refusal::VersionNotOffered { .. })), "{version}");
    }
}

#[test]
fn named_version_moves_the_packages_that_were_in_step_or_comes_from_an_earlier_release() {
    let case = Case::new("web=2 mod=2 other=7", &["web 2 / 1, mod 2 / 1, other 7 8 / 1"]);
    assert_eq!(
        Case { wanted_versions: named("1"), ..case.clone() }.choose().unwrap().pins,
        pins("web=1 mod=1 other=7")
    );
    assert_eq!(Case { wanted_versions: named("8"), ..case.clone() }.outcome(), "web 2 and other 8");
    let wanted_versions = WantedVersions::Named { version: "0".to_owned(), earlier: Some(pins("web=0 mod=0")) };
    assert_eq!(Case { wanted_versions, ..case }.choose().unwrap().pins, pins("web=0 mod=0"));
}

#[test]
fn named_version_brings_a_named_package_that_is_not_installed() {
    let to = |version, members| Case {
        wanted_versions: named(version),
        packages: words("web part"),
        ..Case::new("web=1", members)
    };
    assert_eq!(to("2", &["web 1 2", "web 1 2"]).outcome(), "web 2 and part 2");
    assert_eq!(to("2", &["web 2, part 2", "web 1 2"]).outcome(), "web 2 and part 2");
    assert!(matches!(to("1", &["web 1 2"]).choose(), Err(Refusal::PackageMissing(_))));
    assert!(matches!(to("2", &["web 1 2, part 7", "web 1 2"]).choose(), Err(Refusal::PackageMissing(_))));
}

#[test]
fn only_members_that_the_rollout_can_do_without_may_be_silent() {
    let mut case = Case::new("web=1", &["web 1 2", "web 1"]);
    case.disconnect(1);
    assert!(case.outcome().ends_with("are offered\n  m2: its agent is not connected"));
    assert_eq!(Case { wanted_versions: named("2"), ..case.clone() }.outcome(), "web 2");
    case.group.members[1].is_out = true;
    assert_eq!(case.outcome(), "web 2");
    case.group.members[1].is_out = false;
    case.group.skips_away = true;
    assert_eq!(case.outcome(), "web 2");
    case.disconnect(0);
    assert!(matches!(case.choose(), Err(Refusal::NoAnswer { .. })));
}

#[test]
fn unreadable_source_is_never_up_to_date() {
    let mut case = Case::new("web=2 mod=1", &["web 2 / 1, mod 1", "web 2 / 1, mod 1"]);
    case.inventory(1).packages[1].source_problem = Some("it has expired".to_owned());
    assert_eq!(
        case.outcome(),
        "web.default may lack a newer version\n  m2: can't read a source of mod: it has expired"
    );
    assert_eq!(Case { wanted_versions: named("1"), ..case.clone() }.outcome(), "web 1", "the way back works");

    let repeated_option = Case { changes_settings: true, ..case.clone() }.choose().unwrap();
    assert!(matches!(repeated_option.check_without_rollout(&case.group), Err(Refusal::MayBeBehind { .. })));

    (0..2).for_each(|index| case.inventory(index).packages[0].offered = words("3"));
    let choice = case.choose().unwrap();
    assert!(choice.text() == "web 3" && !choice.doubts.is_empty());
}

#[test]
fn version_that_only_some_are_offered_is_a_problem_unless_it_is_phased() {
    let mut case = Case::new("web=1", &["web 1 2", "web 1"]);
    assert!(case.outcome().ends_with("m1: is offered web 2, but not all other members are"));
    case.inventory(1).packages[0].phased = Some("2".to_owned());
    let choice = case.choose().unwrap();
    assert!(choice.is_up_to_date);
    assert_eq!(choice.phased.to_string(), "\n  m2: web 2 is a phased update, and is not offered yet");
}

#[test]
fn old_process_is_not_up_to_date() {
    let mut case = Case::new("web=1", &["web 1", "web 1"]);
    case.inventory(0).outdated_process = Some("its program was replaced".to_owned());
    let choice = case.choose().unwrap();
    assert!(!choice.is_up_to_date && choice.keeps_release);
    let refusal = choice.check_without_rollout(&case.group).unwrap_err().to_string();
    assert!(refusal.contains("m1: its program was replaced"), "{refusal}");
    case.group.members[0].is_left_out = true;
    assert!(case.choose().unwrap().is_up_to_date, "an operator has skipped it");
    case.group.members[1].has_drift = true;
    assert!(!case.choose().unwrap().is_up_to_date);
}

#[test]
fn packages_behind_a_meta_package_move_with_the_group() {
    let mut case = Case::new("web=1", &["web 1", "web 1"]);
    (0..2).for_each(|index| case.inventory(index).unit_packages = vec![package("webd 8")]);
    assert_eq!(case.outcome(), "up to date: web 1", "a pin alone restarts nothing");
    (0..2).for_each(|index| case.inventory(index).unit_packages = vec![package("webd 8 9")]);
    assert_eq!(case.choose().unwrap().pins, pins("web=1 webd=9"));
    case.inventory(1).unit_packages = vec![package("webd2 1")];
    assert!(case.outcome().contains("m1: is offered webd 9, but not all members run their unit from that package"));
}

#[test]
fn successor_becomes_the_groups_package() {
    let mut case = Case::new("web=7", &["web 7", "web 7"]);
    let successor = |version: &str| Some(Successor { name: "fork".to_owned(), version: version.to_owned() });
    case.inventory(0).packages[0].successor = successor("1.10");
    assert!(case.outcome().ends_with("m1: fork makes web obsolete, but not on all members"));
    case.inventory(1).packages[0].successor = successor("1.9");
    assert_eq!(case.choose().unwrap().pins, pins("fork=1.9"));
}

fn mixed_platforms() -> Case {
    let mut case = Case::new("web=9.1", &["web 9.1 9.2", "web 10.1 10.3 10.2", "web 10.1 10.2"]);
    (1..3).for_each(|index| case.inventory(index).platform = DEBIAN_13.to_owned());
    case
}

#[test]
fn each_platform_gets_its_own_version_and_the_highest_names_the_release() {
    let case = mixed_platforms();
    assert_eq!(case.outcome(), "web 9.2 on debian-12/amd64, 10.2 on debian-13/arm64");
    assert_eq!(case.choose().unwrap().pins.own.version, "10.2");
    let only_one = Case { wanted_versions: named("9.2"), ..case };
    assert_eq!(only_one.outcome(), "web 9.2 on debian-12/amd64, 10.1 on debian-13/arm64");
    let warnings = only_one.choose().unwrap().passed_over.to_string();
    assert_eq!(warnings, "\n  m2, m3: debian-13/arm64 has no web 9.2, so it stays at 10.1");
}

#[test]
fn platform_of_a_member_that_is_away_keeps_its_version() {
    let mut case = mixed_platforms();
    case.current = case.choose().unwrap().pins;
    case.group.skips_away = true;
    case.disconnect(0);
    case.inventory(2).packages[0].offered = words("10.3");
    assert_eq!(case.outcome(), "web 9.2 on debian-12/amd64, 10.3 on debian-13/arm64");
}

#[test]
fn adopted_platforms_are_up_to_date_with_their_own_releases() {
    let mut case = Case::new("web=10", &["web 9", "web 10"]);
    case.inventory(1).platform = DEBIAN_13.to_owned();
    case.group.target = None;
    case.group.members[0].release = Some(release("9", 0));
    assert!(case.choose().unwrap().is_up_to_date);
}

#[test]
fn epochs_of_dnf_decide_which_version_is_the_highest() {
    let mut case = mixed_platforms();
    (0..3).for_each(|index| case.inventory(index).packages[0].manager = Manager::Dnf);
    case.inventory(0).packages[0].epochs.insert("9.2".to_owned(), 1);
    assert_eq!(case.choose().unwrap().pins.own.version, "9.2");
}

#[test]
fn packages_can_change_without_a_new_version() {
    let case = Case { packages: words("web mod"), ..Case::new("web=1 old=1", &["web 1, mod 4"]) };
    let choice = case.choose().unwrap();
    assert!(choice.pins == pins("web=1 mod=4") && !choice.keeps_release && !choice.is_up_to_date);
}

#[test]
fn kept_versions_ignore_the_newer_offers() {
    let case = Case { wanted_versions: WantedVersions::Kept, ..Case::new("web=2 mod=1", &["web 2 4 3 / 1, mod 1 2"]) };
    assert_eq!(case.choose().unwrap().pins, pins("web=2 mod=1"));
}

#[test]
fn another_groups_versions_are_taken_but_downgrade_nothing() {
    let from = |theirs: &str| {
        let proven = Proven {
            group: "web.staging".to_owned(),
            release: release("0", 0),
            pins: pins(theirs),
            younger: None,
            is_waived: false,
        };
        Case {
            wanted_versions: WantedVersions::Proven(Box::new(proven)),
            ..Case::new("web=2 mod=1", &["web 2 4 3 / 1, mod 1 2"])
        }
        .outcome()
    };
    assert_eq!(from("web=3"), "web 3");
    assert_eq!(from("web=3 mod=2 more=1"), "web 3 and mod 2");
    assert_eq!(from("web=1"), "up to date: web 2");
    assert!(from("web=5").starts_with("no version 5 of web is offered"));
    assert_eq!(from("db=3"), "web.staging does not run the package web");
}
