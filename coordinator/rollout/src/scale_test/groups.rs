//! The cost of reads in a cluster of many groups.

use rollcall_ident::{GroupName, NodePattern};

use super::meter::Work;
use super::{Fleet, release};
use crate::derived::doctor::diagnose;
use crate::derived::explain::undo_of_last_rollout;
use crate::model::assignment::AssignmentPatch;
use crate::model::log::Command;
use crate::model::policy::PolicyPatch;
use crate::model::state::{GroupPatch, RolloutKind};

/// Each node has a group of its own that assigns it, by its name or by its label. No agent has taken it up.
fn fleet_with_assignments(size: u128) -> Fleet {
    let mut fleet = Fleet::new(size, PolicyPatch::default());
    for (index, node) in fleet.nodes.clone().into_iter().enumerate() {
        let name: GroupName = format!("redis.g{index}").parse().unwrap();
        let package = Some(release(1).package().clone());
        let policy = PolicyPatch::default();
        let patch = GroupPatch {
            name: name.clone(),
            package,
            channel: None,
            update_condition: None,
            policy,
            config: None,
            windows: None,
        };
        fleet.run(Command::DeclareGroup { patch: patch.into() });
        let patch = if index % 2 == 0 {
            AssignmentPatch { names: NodePattern::parse_list(&format!("{node}*")).ok(), ..AssignmentPatch::default() }
        } else {
            AssignmentPatch {
                labels: Some([("rack".to_owned(), node.0[15].to_string())].into()),
                ..AssignmentPatch::default()
            }
        };
        fleet.run(Command::Assign { group: name, patch: Box::new(patch) });
    }
    fleet
}

#[test]
fn doctor_costs_the_same_for_each_group_with_an_assignment() {
    let [small, large] = [20, 200].map(|size| {
        let fleet = fleet_with_assignments(size);
        let (findings, work) = Work::measure(|| diagnose(&fleet.state, fleet.state.now));
        for (group, node) in [("redis.g0", fleet.nodes[0]), ("redis.g1", fleet.nodes[1])] {
            let subject = format!("group {group}");
            let text = format!("it selects {node}, but");
            assert!(
                findings.iter().any(|found| found.subject.to_string() == subject && found.text.starts_with(&text)),
                "{findings:#?}"
            );
        }
        work.cost()
    });
    assert!(large <= 12 * small, "{small} grows to {large}");
}

#[test]
fn the_way_back_of_a_group_costs_the_same_beside_many_groups() {
    let [small, large] = [20, 200].map(|size| {
        let mut fleet = fleet_with_assignments(size);
        let names: Vec<GroupName> = fleet.state.groups.keys().cloned().collect();
        for group in names {
            fleet.run(Command::StartRollout { group, target: release(2), digest: None, kind: RolloutKind::Update });
        }
        let group = &fleet.state.groups[&"redis.g0".parse().unwrap()];
        assert_eq!(fleet.state.rollouts_of(&group.name).len(), 1);
        Work::measure(|| undo_of_last_rollout(&fleet.state, group)).1.cost()
    });
    assert!(large <= 2 * small, "{small} grows to {large}");
}
