//! Which groups close their releases, and what a plan says about those that stay readable.

use std::collections::BTreeMap;

use rollcall_ident::{Feature, Starter};
use rollcall_rollout::{orders_for, preview};

use super::UPGRADE;
use super::fleet::Fleet;
use crate::support::{agent, group, release};

const LEVEL: u32 = Feature::PrivateReleases.level();

fn closes_releases(fleet: &Fleet) -> bool {
    let orders = orders_for(&fleet.world.state, fleet.world.id("a")).unwrap();
    orders.groups.iter().find(|own| own.group == group()).unwrap().closes_releases
}

/// What the plan says about member `a`, with today's agent, for a target with these settings.
fn note(fleet: &mut Fleet, starter: Starter, settings: &[(&str, &str)]) -> String {
    agent::of(&mut fleet.world, "a").scans = true;
    let _ = agent::report(&mut fleet.world, "a");
    fleet.world.service("a").facts.starter = starter;
    let _ = fleet.world.report_status("a");
    let settings: BTreeMap<_, _> =
        settings.iter().map(|(key, value)| ((*key).to_owned(), (*value).to_owned())).collect();
    let state = &fleet.world.state;
    let notes =
        preview(state, &group(), &release("3")).unwrap().for_upload(state, &group(), &release("3"), &settings).notes;
    let own = notes.into_iter().find(|note| note.kind == "readable" && note.nodes.to_string().starts_with('a'));
    own.map(|note| note.text).unwrap_or_default()
}

#[test]
fn new_group_is_closed_unless_its_service_runs_as_root_or_with_a_dynamic_user() {
    let mut fleet = Fleet::at_level(LEVEL);
    fleet.expect(UPGRADE);
    assert!(closes_releases(&fleet));
    let no_user = ("user", "");
    for (starter, settings, cause) in [
        (Starter::RootAgent, &[("user", "shop")][..], ""),
        (Starter::UserAgent, &[no_user], ""),
        (Starter::UserUnit, &[no_user], ""),
        (Starter::RootUnit, &[("pack", "generic")], ""),
        (Starter::DynamicUnit, &[no_user, ("readers", "")], ""),
        (Starter::RootAgent, &[("user", "root")], "because the service runs as root"),
        (Starter::RootUnit, &[("user", "shop")], "because the service runs as root"),
        (Starter::DynamicUnit, &[no_user], "because the unit has DynamicUser="),
        (Starter::RootAgent, &[], "if the service runs as root"),
    ] {
        let text = note(&mut fleet, starter, settings);
        assert!(text.contains(cause) && text.is_empty() == cause.is_empty(), "{starter:?} {settings:?}: {text}");
    }
}

#[test]
fn existing_group_stays_readable_after_the_raise_until_it_names_readers() {
    let mut fleet = Fleet::at_level(LEVEL - 1);
    fleet.expect(UPGRADE);
    fleet.world.raise_level();
    fleet.expect("group max_unavailable=2");
    assert!(!closes_releases(&fleet));
    assert!(note(&mut fleet, Starter::UserUnit, &[("user", "")]).contains("because the group dates from"));
    assert_eq!(note(&mut fleet, Starter::UserUnit, &[("user", ""), ("readers", "www-data")]), "");
    assert_eq!(note(&mut fleet, Starter::UserUnit, &[("pack", "redis")]), "");
}
