//! What holds for any group. A version is a number here, so the tests need no order of the library.

use proptest::collection::{btree_set, vec};
use proptest::prelude::*;
use rollcall_upgrades::upgrade::{Proven, WantedVersions};
use rollcall_upgrades::{Check, Installed};

use crate::support::{Case, DEBIAN_12, DEBIAN_13, pins, release};

/// The machines of a platform mostly share their repository.
fn any_case() -> impl Strategy<Value = Case> {
    let rarely = || prop::bool::weighted(0.1);
    let machine = (8..12_u32, any::<bool>(), rarely(), rarely(), rarely());
    let repositories = [btree_set(8..14_u32, 0..4), btree_set(8..14_u32, 0..4)];
    (vec(machine, 1..4), repositories, 8..12_u32).prop_map(|(machines, repositories, current)| {
        let mut case = Case::new(&format!("web={current}"), &vec!["web 0"; machines.len()]);
        for (index, (installed, is_newer_platform, is_mirror_behind, is_source_down, is_outdated)) in
            machines.into_iter().enumerate()
        {
            let newest_first = repositories[usize::from(is_newer_platform)].iter().rev();
            let offered = newest_first.skip(usize::from(is_mirror_behind)).filter(|version| **version > installed);
            let inventory = case.inventory(index);
            inventory.platform = if is_newer_platform { DEBIAN_13 } else { DEBIAN_12 }.to_owned();
            inventory.outdated_process = is_outdated.then(|| "it is old".to_owned());
            let package = &mut inventory.packages[0];
            package.version = installed.to_string();
            package.offered = offered.map(ToString::to_string).collect();
            package.source_problem = is_source_down.then(|| "it is down".to_owned());
        }
        case
    })
}

fn number(version: &str) -> u32 {
    version.parse().unwrap()
}

/// Each member's platform and package.
fn machines(case: &Case) -> Vec<(&str, &Installed)> {
    let inventories = case.group.members.iter().map(|member| member.answer.as_ref().unwrap());
    inventories.map(|inventory| (inventory.platform.as_str(), &inventory.packages[0])).collect()
}

proptest! {
    #[test]
    fn no_member_goes_down_or_gets_what_it_is_not_offered(mut case in any_case(), from in prop::option::of(8..14_u32)) {
        if let Some(version) = from {
            let pins = pins(&format!("web={version}"));
            case.wanted_versions = WantedVersions::Proven(Box::new(Proven { group: "web.staging".to_owned(), release: release("0", 0), pins, younger: None, is_waived: false }));
        }
        let Ok(choice) = case.choose() else { return Ok(()) };
        for (platform, package) in machines(&case) {
            let version = choice.pins.own.version_on(platform);
            prop_assert!(number(version) >= number(&package.version));
            prop_assert!(version == package.version || package.offered.iter().any(|offered| offered == version));
            prop_assert!(number(&choice.pins.own.version) >= number(version), "the release has the highest version");
        }
    }

    #[test]
    fn group_is_up_to_date_exactly_if_nothing_speaks_against_it(case in any_case()) {
        let is_current = |package: &Installed| package.version == case.current.own.version && package.offered.is_empty();
        let is_fine = case.group.members.iter().map(|member| member.answer.as_ref().unwrap()).all(|inventory| {
            let package = &inventory.packages[0];
            is_current(package) && package.source_problem.is_none() && inventory.outdated_process.is_none()
        });
        prop_assert_eq!(case.choose().is_ok_and(|choice| choice.is_up_to_date), is_fine);
    }

    #[test]
    fn choosing_again_after_the_rollout_moves_nothing(mut case in any_case()) {
        let Ok(choice) = case.choose() else { return Ok(()) };
        let target = release(&choice.pins.own.version, 1);
        for member in &mut case.group.members {
            member.release = Some(target.clone());
            let inventory = member.answer.as_mut().unwrap();
            inventory.outdated_process = None;
            let version = choice.pins.own.version_on(&inventory.platform);
            inventory.packages[0].version = version.to_owned();
            inventory.packages[0].offered.retain(|offered| number(offered) > number(version));
        }
        case.group.target = Some(target);
        case.current = choice.pins.clone();
        match case.choose() {
            Ok(again) => prop_assert!(again.is_up_to_date && again.pins == choice.pins),
            Err(_) => prop_assert!(!choice.doubts.is_empty(), "the first run has warned"),
        }
    }

    #[test]
    fn order_of_the_members_does_not_matter(case in any_case()) {
        let mut reversed = case.clone();
        reversed.group.members.reverse();
        prop_assert_eq!(case.choose().ok().map(|choice| choice.pins), reversed.choose().ok().map(|choice| choice.pins));
    }

    /// Hooks put a host into a script, and a URL between double quotes.
    #[test]
    fn host_and_url_of_a_check_hold_no_shell_code(text in r#"(http://)?[a-c0-9$;`'" \\:/\[\]-]{0,8}(:80)?(/[a"\\ ]{0,3})?"#) {
        match text.parse() {
            Ok(Check::Port { host: Some(host), .. }) => prop_assert!(!host.contains(['$', ';', '`', '\'', '"', ' ', '\\', '/'])),
            Ok(Check::Url(url)) => prop_assert!(url.starts_with("http://") && !url.contains(['"', '\\', ' '])),
            Ok(Check::Port { host: None, .. } | Check::Command(_)) | Err(_) => {}
        }
    }
}
