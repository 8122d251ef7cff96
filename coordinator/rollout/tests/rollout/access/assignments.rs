//! The commands and queries of scenarios about assignments.

use rollcall_rollout::{Adoption, AssignmentPatch, Command, orders_changed, orders_for};

use super::script::Scenario;
use crate::support::{World, release};

/// `assign [nodes=A,B] [zone=Z] [driver=D] [unit=U] [adopt=NODE:VERSION]…`, or `approve-adoption`.
pub fn command(world: &World, words: &[&str]) -> Option<Command> {
    let group = world.group.clone();
    let options = match words {
        ["approve-adoption"] => return Some(Command::ApproveAssignment { group }),
        ["assign", options @ ..] => options,
        _ => return None,
    };
    let mut patch = AssignmentPatch::default();
    for (key, value) in options.iter().map(|option| option.split_once('=').unwrap()) {
        let items = value.split(',').filter(|item| !item.is_empty());
        match key {
            "nodes" => patch.names = Some(items.map(|item| item.parse().unwrap()).collect()),
            "zone" => patch.labels = Some(items.map(|item| ("zone".to_owned(), item.to_owned())).collect()),
            "driver" => patch.is_systemd = Some(value == "systemd"),
            "unit" => patch.unit = Some(value.to_owned()),
            _ => {
                let (node, version) = value.split_once(':').unwrap();
                patch.adopted.insert(world.id(node), Adoption { unit: "own".to_owned(), release: release(version) });
            }
        }
    }
    Some(Command::Assign { group, patch: Box::new(patch) })
}

/// What each node is ordered to take up for the current group: `NODE UNIT VERSION`.
pub fn assigned(world: &World) -> Vec<String> {
    let services = world.state.nodes().values().filter_map(|node| {
        let services = orders_for(&world.state, node.id)?.assignments;
        let service = services.into_iter().find(|service| service.group == world.group)?;
        let version = service.adopt.as_ref().map_or("-", |release| release.version());
        Some(format!("{} {} {version}", node.name, service.unit.as_deref().unwrap_or("-")))
    });
    services.collect()
}

#[test]
fn every_node_whose_assignment_changes_gets_new_orders() {
    let mut scenario = Scenario::run("secure-cluster\nmachine a\nmachine b\nmachine c\nin web.default\nada group");
    for change in ["nodes=a,b unit=u", "nodes=b,c", "adopt=c:1", "unit=v", "nodes="] {
        let before = scenario.world.state.clone();
        scenario.expect(&format!("ada assign {change}"));
        let after = &scenario.world.state;
        let differs =
            |id: &&_| orders_for(&before, **id).unwrap().assignments != orders_for(after, **id).unwrap().assignments;
        let changed: Vec<_> = after.nodes().keys().filter(differs).collect();
        assert!(!changed.is_empty(), "{change}");
        assert!(changed.iter().all(|id| orders_changed(&before, after).contains(id)), "{change}");
    }
}

#[test]
fn assignments_need_level_6() {
    let mut scenario = Scenario { world: World::at_level(5), last: None };
    scenario.expect("rollcall connect a\nclaim:ann group\nclaim:ann assign nodes=a => level_too_low");
}
