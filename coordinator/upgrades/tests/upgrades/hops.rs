//! Which versions an upgrade may take, by a pack's rules.

use rollcall_upgrades::Pin;
use rollcall_upgrades::upgrade::{Hop, Hops};

use crate::support::{Case, words};

/// 3.12 to 3.13 has a way back. From 3.13 to 4.0 or 4.1 it has none, and needs a finalization.
fn hops(finalized: Option<&str>) -> Hops {
    let rule = |from: &str, to, is_strict| Hop {
        from: from.to_owned(),
        to: words(to),
        is_one_way: is_strict,
        needs_finalize: is_strict,
    };
    Hops {
        tried_series: vec!["3.13".to_owned(), "4.1".to_owned()],
        group: "web.default".to_owned(),
        package: "web".to_owned(),
        rules: vec![rule("3.12", "3.13", false), rule("3.13", "4.0 4.1", true)],
        finalized: finalized.map(str::to_owned),
    }
}

fn group_with(versions: &str) -> Case {
    Case::new(&format!("web={}", words(versions)[0]), &[&format!("web {versions}")])
}

/// The version that a plain `upgrade` takes, and what it says comes next.
fn upgrade(hops: &Hops, versions: &str, has_consent: bool) -> (String, String) {
    let case = group_with(versions);
    let pin = Case { group: hops.reachable(&case.group, has_consent), ..case.clone() }.choose().unwrap().pins.own;
    let next = hops.next(&case.group.survey(false).unwrap(), &pin);
    (pin.version, next.map(|next| next.0).unwrap_or_default())
}

/// Whether `--to` takes a one-way hop, or its refusal.
fn named(hops: &Hops, installed: &str, to: &str) -> String {
    let checked = hops.check(&group_with(installed).group.survey(true).unwrap(), &Pin::new("web", to), true);
    checked.map_or_else(|refusal| refusal.to_string(), |is_one_way| format!("one-way: {is_one_way}"))
}

#[test]
fn upgrade_takes_the_highest_version_in_reach_and_names_the_next() {
    let (version, next) = upgrade(&hops(None), "3.12.1 4.1.0 3.13.7 3.13.2 3.12.9", false);
    assert_eq!(version, "3.13.7");
    assert!(next.contains("4.1.0 can follow once 3.13.7 is finalized"), "{next}");
    let (version, next) = upgrade(&hops(None), "3.12.1 4.1.0", true);
    assert_eq!(version, "3.12.1");
    assert!(next.ends_with("the pack allows only 3.13 next"), "{next}");
}

#[test]
fn one_way_hop_needs_a_finalization_of_this_version_and_a_person() {
    let offered = "3.13.7 4.1.0 4.0.5";
    assert_eq!(upgrade(&hops(Some("3.12.9")), offered, true).0, "3.13.7");
    let (version, next) = upgrade(&hops(Some("3.13.7")), offered, false);
    assert_eq!(version, "3.13.7");
    assert!(next.ends_with("with --to 4.1.0"), "{next}");
    assert_eq!(upgrade(&hops(Some("3.13.7")), offered, true), ("4.1.0".to_owned(), String::new()));
}

#[test]
fn named_version_obeys_the_rules_in_both_directions() {
    assert_eq!(named(&hops(Some("3.13.7")), "3.13.7", "4.0.5"), "one-way: true");
    assert_eq!(named(&hops(None), "3.13.7", "3.12.9"), "one-way: false");
    assert_eq!(named(&hops(Some("4.0.5")), "4.0.5", "4.0.1"), "one-way: false");
    assert!(named(&hops(None), "3.12.9", "4.0.5").contains("can't follow 3.12.9"));
    assert!(named(&hops(None), "4.0.5", "3.13.7").contains("one-way or finalized"));
    assert!(named(&hops(Some("3.13.7")), "3.13.7", "3.12.9").contains("one-way or finalized"));
}

#[test]
fn pack_without_rules_allows_every_upgrade() {
    let free = Hops { rules: Vec::new(), ..hops(None) };
    assert_eq!(upgrade(&free, "1:3.12.1-1 1:9.0-1", false), ("1:9.0-1".to_owned(), String::new()));
}

#[test]
fn member_that_is_away_may_not_miss_two_hops() {
    let mut case = Case::new("web=3.12.1", &["web 3.13.7", "web 3.12.1"]);
    case.disconnect(1);
    let to = |version| hops(None).check_absent(&case.group, &Pin::new("web", version));
    assert!(to("3.13.7").is_ok());
    assert!(to("4.0.5").unwrap_err().to_string().contains("m2: web 4.0.5 can't follow 3.12.1"));
}

#[test]
fn series_without_a_trial_is_named() {
    let untried = |version| hops(None).untried(&Pin::new("web", version));
    assert_eq!(untried("1:4.1.3-1"), None);
    assert!(untried("4.10.0-1").unwrap().contains("not run with web 4.10, only with 3.13, 4.1"));
    assert_eq!(Hops::default().untried(&Pin::new("web", "4.0.1")), None);
}

#[test]
fn move_by_another_group_keeps_to_the_same_hops() {
    let judge = |from, to, has_consent| {
        hops(Some("3.13"))
            .check_moves("shop.default", [("a", from, to)], has_consent)
            .map_err(|refusal| refusal.to_string())
    };
    assert_eq!(judge("3.12", "3.13", false), Ok(false));
    assert_eq!(judge("3.13", "4.0", true), Ok(true));
    for (from, to, has_consent, expected) in [
        ("3.13", "4.0", false, "has no way back"),
        ("3.12", "4.0", true, "can't follow 3.12"),
        ("4.0", "3.13", true, "can't run after 4.0"),
    ] {
        let refusal = judge(from, to, has_consent).unwrap_err();
        assert!(refusal.contains("it also moves web.default") && refusal.contains(expected), "{refusal}");
    }
}
