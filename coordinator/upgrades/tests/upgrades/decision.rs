//! Which rights an upgrade needs, and which release it builds on.

use rollcall_upgrades::upgrade::{
    CheckedVersions, Excess, Facts, Hop, Hops, UnfinishedTarget, VersionInputs, WantedVersions,
};
use rollcall_upgrades::{Refusal, Successor};

use crate::support::{Case, named, pins, words};

/// The hop from 2 to 3 is one-way.
fn hops() -> Hops {
    let hop =
        |from: &str, to, is_one_way| Hop { from: from.to_owned(), to: words(to), is_one_way, needs_finalize: false };
    Hops { package: "web".to_owned(), rules: vec![hop("1", "2", false), hop("2", "3", true)], ..Hops::default() }
}

fn decide(case: &Case) -> Result<CheckedVersions, Refusal> {
    let Case { group, current, packages, wanted_versions, .. } = case;
    let request = VersionInputs {
        group,
        survey: &group.survey(true).unwrap(),
        current,
        packages,
        wanted_versions,
        changes_settings: false,
    };
    CheckedVersions::make(&Facts { request, hops: &hops(), allows_one_way: true })
}

fn excess_of(case: &Case) -> Option<Excess> {
    decide(case).unwrap().excess
}

#[test]
fn refusal_names_the_hop_of_a_member_that_is_too_far_behind() {
    let refusal = decide(&Case::new("web=3", &["web 3 3.1", "web 1 3.1 3 2"])).unwrap_err();
    assert!(refusal.to_string().contains("web 3 can't follow 1"), "{refusal}");
}

#[test]
fn only_newer_versions_of_the_same_packages_are_routine() {
    let plain = Case::new("web=1 lib=5", &["web 1 2, lib 5 6 / 4"]);
    assert_eq!(excess_of(&plain), None);
    assert_eq!(excess_of(&Case { wanted_versions: named("2"), ..plain.clone() }), None);
    assert_eq!(excess_of(&Case::new("web=2", &["web 2 3"])), Some(Excess::OneWay));
    assert_eq!(excess_of(&Case { wanted_versions: named("4"), ..plain.clone() }), Some(Excess::Downgrade));
    let one_is_ahead = Case::new("web=1", &["web 1 1.2 1.1", "web 1.2 / 1.1"]);
    assert_eq!(excess_of(&Case { wanted_versions: named("1.1"), ..one_is_ahead }), Some(Excess::Downgrade));

    for stored in ["web=1.9 lib=5 other=1", "web=1.9"] {
        let wanted_versions = WantedVersions::Named { version: "1.9".to_owned(), earlier: Some(pins(stored)) };
        assert_eq!(excess_of(&Case { wanted_versions, ..plain.clone() }), Some(Excess::OtherPackage), "{stored}");
    }
    let mut obsolete = plain;
    obsolete.inventory(0).packages[0].successor = Some(Successor { name: "web2".to_owned(), version: "2".to_owned() });
    assert_eq!(excess_of(&obsolete), Some(Excess::OtherPackage));
}

#[test]
fn upgrade_builds_on_the_hooks_that_run() {
    let swap = UnfinishedTarget { has_other_hooks: true, ..UnfinishedTarget::default() };
    let setting = UnfinishedTarget { has_other_settings: true, ..UnfinishedTarget::default() };
    let version = UnfinishedTarget { has_other_versions: true, ..UnfinishedTarget::default() };
    // Whether a plain and a named upgrade leave the target, and whether the plain one changes a member's hooks or settings.
    for (target, expected) in [
        (swap, [true, true, false]),
        (UnfinishedTarget { is_running: true, ..swap }, [true, true, true]),
        (UnfinishedTarget { is_active: true, ..swap }, [false, true, true]),
        (UnfinishedTarget { is_running: true, has_other_versions: true, ..swap }, [false, false, true]),
        (UnfinishedTarget { is_running: true, is_failing: true, has_other_versions: true, ..swap }, [true, true, true]),
        (setting, [true, true, false]),
        (UnfinishedTarget { is_running: true, ..setting }, [false, false, true]),
        (version, [false, false, false]),
    ] {
        assert_eq!(
            [target.is_abandoned(false), target.is_abandoned(true), target.changes_a_member(false)],
            expected,
            "{target:?}"
        );
    }
}

#[test]
fn member_in_trouble_holds_up_a_person_and_no_schedule() {
    let troubles: [fn(&mut Case); 5] = [
        |case| case.disconnect(1),
        |case| case.inventory(1).packages[0].source_problem = Some("the mirror is down".to_owned()),
        |case| case.inventory(1).packages.clear(),
        |case| case.inventory(1).packages[0].version = "1".to_owned(),
        |case| case.inventory(1).packages[0].version = "2".to_owned(),
    ];
    for (index, trouble) in troubles.into_iter().enumerate() {
        let mut case = Case::new("web=3", &["web 3 3.1", "web 3"]);
        trouble(&mut case);
        assert!(case.choose().is_err(), "trouble {index}");
        case.group.is_scheduled = true;
        case.group = case.group.without_members_in_trouble(&hops(), &case.current);
        assert_eq!(decide(&case).unwrap().choice.text(), "web 3.1", "trouble {index}");
    }
}

#[test]
fn schedule_calls_no_group_up_to_date_whose_members_all_lack_their_source() {
    let mut case = Case::new("web=3", &["web 3"]);
    case.inventory(0).packages[0].source_problem = Some("the mirror is down".to_owned());
    case.group.is_scheduled = true;
    case.group = case.group.without_members_in_trouble(&hops(), &case.current);
    assert_eq!(decide(&case).unwrap_err().name(), "may_be_behind");
}
