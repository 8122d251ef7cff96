//! The cost of package plans.

use rollcall_ident::{Digest, GroupName, NodeId};

use super::{Fleet, assert_flat, group, release};
use crate::derived::plan::package_notes;
use crate::model::log::{Command, FetchedReport, PrefetchReport, Report, RolloutVerb};
use crate::model::policy::PolicyPatch;
use crate::model::state::{FetchFacts, GroupPatch, PackageChange, PackagePlan, RolloutStatus};

/// Reports a plan that moves another group, and differs from that of every other member.
fn report_plan(fleet: &mut Fleet, node: NodeId, moved: &GroupName) {
    let plan = PackagePlan {
        changes: vec![PackageChange { name: "redis".to_owned(), from: Some(node.to_string()), to: None }],
        affected_groups: vec![moved.clone()],
        moved_groups: vec![moved.clone()],
        ..PackagePlan::default()
    };
    let release = fleet.rollout().target.clone();
    let prefetch = PrefetchReport { group: group(), release, rollback: true, outcome: Ok(Digest([1; 32])) };
    let facts = FetchFacts { rollout: Some(fleet.rollout().id), plan: Some(plan.into()), ..FetchFacts::default() };
    fleet.report(node, Report::Fetched(Box::new(FetchedReport { prefetch, reboots: false, facts })));
}

#[test]
fn plans_that_all_differ_and_need_an_approval() {
    assert_flat(PolicyPatch::default(), |fleet| {
        let moved: GroupName = "redis.second".parse().unwrap();
        let patch = GroupPatch {
            name: moved.clone(),
            package: "acme/redis".parse().ok(),
            channel: None,
            update_condition: None,
            policy: PolicyPatch { approval_required: Some(true), ..PolicyPatch::default() },
            config: None,
            windows: None,
        };
        fleet.run(Command::DeclareGroup { patch: patch.into() });
        fleet.start(2);
        fleet.each("plans", |fleet, node| report_plan(fleet, node, &moved));
        assert_eq!(fleet.rollout().status, RolloutStatus::AwaitingApproval);
        fleet.each("status", |fleet, node| fleet.report_healthy(node, release(1)));
        fleet.stage("notes", |fleet| {
            let notes = package_notes(&fleet.state, fleet.rollout());
            let of_packages = notes.iter().filter(|note| note.kind == "packages");
            let counts: Vec<_> = of_packages.map(|it| it.nodes.named().len() + it.nodes.more() as usize).collect();
            assert_eq!(counts, [1, 1, 1, 1, 1, 1, 1, 1, fleet.nodes.len() - 8]);
        });
        fleet.read();
        fleet.verb(RolloutVerb::Approve);
        fleet.stage("update", Fleet::update);
        assert_eq!(fleet.rollout().status, RolloutStatus::Succeeded);
    });
}
