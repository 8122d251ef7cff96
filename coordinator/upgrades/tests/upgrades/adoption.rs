//! What `adopt` finds, and what becomes of a node.

use rollcall_upgrades::adopt::{Adoptee, CatchUp, Effect, Finding, Placement, Proposed, Search, pins_across_platforms};
use rollcall_upgrades::{Inventory, Unit};

use crate::support::{inventory, package, pins, release, words};

fn search() -> Search {
    Search {
        group: "web.default".to_owned(),
        packages: words("web"),
        extra_packages: words("mod"),
        ..Search::default()
    }
}

/// Each unit is `NAME active|inactive [GROUP]`.
fn node(packages: &str, units: &[&str]) -> Inventory {
    let units = units.iter().map(|text| {
        let words = words(text);
        Unit {
            name: words[0].clone(),
            is_active: words[1] == "active",
            group: words.get(2).cloned(),
            user: None,
            owner: None,
        }
    });
    Inventory { units: units.collect(), ..inventory(packages) }
}

fn find(search: &Search, node: &Inventory) -> Result<Finding, String> {
    let found = search.find_on([("m1", Ok(node))]);
    found.map(|mut all| all.remove(0)).map_err(|refusal| refusal.to_string().split_once("m1: ").unwrap().1.to_owned())
}

#[test]
fn the_running_unit_is_chosen_and_doubt_is_an_error() {
    let unit = |units: &[&str]| find(&search(), &node("web 1, mod 1", units)).map(|finding| finding.unit);
    assert_eq!(unit(&["a inactive", "b active"]).unwrap(), "b");
    assert_eq!(unit(&["a inactive"]).unwrap(), "a");
    assert!(unit(&["a active", "b active"]).unwrap_err().contains("a and b; choose"));
    assert_eq!(unit(&["a active db.default"]).unwrap_err(), "a already belongs to db.default");
    assert!(unit(&[]).unwrap_err().contains("web has no systemd service"));
    assert_eq!(find(&search(), &node("mod 1", &[])).unwrap_err(), "web is not installed");
    assert_eq!(find(&search(), &node("web 1", &[])).unwrap_err(), "mod is not installed");
}

#[test]
fn oneshot_unit_is_refused_with_its_cause() {
    let compose = Inventory { oneshot_units: vec!["shop.service".to_owned()], ..Inventory::default() };
    let by_unit = Search { units: vec!["shop".to_owned()], takes_unpackaged: true, ..Search::default() };
    let refusal = find(&by_unit, &compose).unwrap_err();
    assert!(refusal.starts_with("shop.service has Type=oneshot") && refusal.contains("without `-d`"), "{refusal}");
}

#[test]
fn omitted_unit_is_that_of_the_member_or_of_the_group() {
    let again = Search { usual_unit: Some("b".to_owned()), ..search() };
    let unit = |units: &[&str]| find(&again, &node("web 1, mod 1", units)).unwrap().unit;
    assert_eq!(unit(&["a active", "b active"]), "b");
    assert_eq!(unit(&["a inactive web.default", "b active"]), "a");
    assert_eq!(unit(&["a active", "b inactive"]), "a");
}

#[test]
fn packages_behind_a_meta_package_are_pinned_once() {
    let node =
        Inventory { unit_packages: vec![package("webd 3"), package("mod 2")], ..node("web 1, mod 2", &["a active"]) };
    assert_eq!(find(&search(), &node).unwrap().pins, Some(pins("web=1 mod=2 webd=3")));
}

#[test]
fn unit_that_no_package_ships_is_adopted_without_pins_and_only_beside_its_kind() {
    let owned_by = |owner: Option<&str>| {
        let mut node = Inventory { packages: Vec::new(), ..node("web 1", &["a active"]) };
        node.units[0].owner = owner.map(str::to_owned);
        node
    };
    let (tarball, lenient) = (owned_by(Some("")), Search { takes_unpackaged: true, ..search() });
    assert_eq!(find(&lenient, &tarball).unwrap(), Finding { pins: None, unit: "a".to_owned() });
    assert_eq!(find(&search(), &tarball).unwrap_err(), "web is not installed");
    assert_eq!(find(&lenient, &owned_by(None)).unwrap_err(), "web is not installed");
    assert_eq!(find(&lenient, &owned_by(Some("www"))).unwrap_err(), "the package www ships a; pass --package www");
    let packaged = node("web 1, mod 1", &["a active"]);
    let refusal = lenient.find_on([("m1", Ok(&tarball)), ("m2", Ok(&packaged))]).unwrap_err().to_string();
    assert!(refusal.contains("m1: no package ships its a, unlike that of m2"), "{refusal}");
}

#[test]
fn one_node_with_a_problem_refuses_all() {
    let good = node("web 1, mod 1", &["a active"]);
    let nodes = [("m1", Ok(&good)), ("m2", Err("it is away".to_owned())), ("m3", Err("it is away".to_owned()))];
    let refusal = search().find_on(nodes).unwrap_err().to_string();
    assert_eq!(refusal, "can't adopt these nodes as web.default; nothing was changed\n  m2, m3: it is away");
}

#[test]
fn only_a_catch_up_of_a_new_member_restarts_something() {
    let found = release("1", 0);
    let target = release("2", 0);
    let effect = |running, target, catch_up| Placement::of(&found, running, target, catch_up).effect();
    assert_eq!(effect(None, Some(&target), CatchUp::Update), Effect::Restart);
    assert_eq!(effect(None, Some(&target), CatchUp::Downgrade), Effect::Downgrade);
    assert_eq!(effect(None, Some(&target), CatchUp::Keep), Effect::Nothing);
    assert_eq!(effect(None, Some(&target), CatchUp::Manual), Effect::Nothing);
    assert_eq!(effect(None, Some(&found), CatchUp::Update), Effect::Nothing);
    assert_eq!(Placement::of(&found, Some(&target), Some(&target), CatchUp::Update), Placement::Stays(target.clone()));
    assert_eq!(Placement::of(&found, Some(&target), None, CatchUp::Update), Placement::Joins, "no rollout yet");
}

fn with_adoptees<T>(nodes: &[Inventory], decide: impl FnOnce(&[Adoptee<'_>]) -> T) -> T {
    let findings: Vec<Finding> = nodes.iter().map(|node| find(&search(), node).unwrap()).collect();
    let adoptee = |(name, (inventory, finding))| Adoptee { name, inventory, finding };
    decide(&["m1", "m2", "m3"].into_iter().zip(nodes.iter().zip(&findings)).map(adoptee).collect::<Vec<_>>())
}

#[test]
fn units_give_the_user_unless_it_is_named_missing_or_root() {
    // Each node has its unit's user, and whether it lacks the proposed one.
    let chosen = |proposed: Proposed<'static>, nodes: &[(Option<&str>, bool)]| {
        let with_user = |&(user, lacks_user): &(Option<&str>, bool)| {
            let mut inventory = Inventory { lacks_user, ..node("web 1, mod 1", &["a active"]) };
            inventory.units[0].user = user.map(str::to_owned);
            inventory
        };
        with_adoptees(&nodes.iter().map(with_user).collect::<Vec<_>>(), |nodes| {
            proposed.choose("web.default", nodes).map_or_else(|refusal| refusal.to_string(), str::to_owned)
        })
    };
    let default = Proposed::Default("redis");
    assert_eq!(chosen(default, &[(Some("valkey"), true), (Some("valkey"), false)]), "valkey");
    assert_eq!(chosen(default, &[(Some("root"), false), (None, false), (Some("redis"), false)]), "redis");
    assert_eq!(chosen(default, &[(Some("root"), true), (Some("root"), true)]), "root");
    assert_eq!(chosen(Proposed::Named("app"), &[(Some("valkey"), false)]), "app");
    assert_eq!(chosen(Proposed::Earlier("app"), &[(Some("valkey"), false)]), "app");
    assert_eq!(chosen(Proposed::Earlier("redis"), &[(Some("valkey"), true)]), "valkey");
    assert!(chosen(Proposed::Named("app"), &[(Some("valkey"), true)]).contains("m1: it has no user app"));
    assert!(chosen(default, &[(None, false), (Some("root"), true)]).contains("m2: it has no user redis"));
    assert!(
        chosen(default, &[(Some("valkey"), true), (None, false)]).contains("m1: its service needs the user valkey")
    );
}

#[test]
fn one_release_describes_nodes_whose_versions_differ_only_between_platforms() {
    let described = |nodes: &[(&str, &str)]| {
        let on = |&(platform, packages): &(&str, &str)| Inventory {
            platform: platform.to_owned(),
            ..node(packages, &["a active"])
        };
        let pins = with_adoptees(&nodes.iter().map(on).collect::<Vec<_>>(), pins_across_platforms)?;
        Some(pins.all().map(|pin| format!("{} ({})", pin.version, pin.versions_text())).collect::<Vec<_>>().join(", "))
    };
    let mixed = [("new", "web 10, mod 1"), ("old", "web 9, mod 1"), ("old", "web 9, mod 1")];
    assert_eq!(described(&mixed).unwrap(), "10 (10 on new, 9 on old), 1 (1)");
    assert_eq!(described(&[("new", "web 9, mod 1"), ("old", "web 9, mod 1")]).unwrap(), "9 (9), 1 (1)");
    assert_eq!(described(&[("old", "web 8, mod 1"), ("old", "web 9, mod 1")]), None);
}
