//! Takes the planner through its steps, and makes the command that would start its plan.

use futures::FutureExt as _;
use rollcall_ident::{GroupName, Revision, WallTime};
use rollcall_planning::Cluster as _;
use rollcall_planning::upgrade::{Base, Edits, Lists, Planning, Subject};
use rollcall_proto::v1;
use rollcall_proto::v1::plan_upgrade_response::Kind;
use rollcall_rollout::{Command, Proof, Upgrade, VersionCopy, preview_upgrade};
use rollcall_upgrades::upgrade::{Excess, VersionOptions};
use tonic::{Code, Status};
use tonic_types::StatusExt as _;

use super::host::{Host, PlanError};
use super::plan_id::PlanId;
use super::staging::{Staged, in_background};
use crate::api::calls::Api;
use crate::consensus::raft::View;
use crate::messages::convert;

/// A plan, and what its start needs.
pub(super) struct Planned {
    pub plan: v1::UpgradePlan,
    /// `None` if there is nothing to start.
    pub ready: Option<Ready>,
}

pub(super) struct Ready {
    pub id: PlanId,
    pub upgrade: Upgrade,
    pub release: Staged,
    /// The group must not have changed since.
    pub revision: Revision,
}

/// A new release gets `made_at` as its timestamp.
pub(super) async fn make(
    host: &Host,
    group: &GroupName,
    intent: &VersionOptions,
    lists: Lists,
    made_at: WallTime,
) -> Result<Planned, PlanError> {
    let subject = Subject::read(group, host).await?;
    let base = Base::read(subject, intent.to.is_some(), host).boxed().await?;
    if let Some(plan) = base.plan_without_packages() {
        if intent.to.is_some() || intent.from.is_some() {
            let refusal = format!("{group} has nothing to upgrade: {}", plan.summary);
            return Err(Status::failed_precondition(refusal).into());
        }
        return Ok(Planned { plan, ready: None });
    }
    let planning = Planning::begin(base, intent, &Edits::default(), lists, host).boxed().await?;
    host.report(Kind::Members(planning.plan.members.clone().unwrap_or_default()));
    if planning.is_up_to_date() {
        return Ok(Planned { plan: planning.plan, ready: None });
    }
    let view = host.view()?;
    let release = match &planning.edition {
        Some(edition) => Staged::copy(edition.clone(), made_at, &view, host).boxed().await?,
        None => Staged::stored(&planning.base.release.ident, &view.state)?,
    };
    let upgrade = command_for(&planning, &release)?;
    let preview = preview(view.clone(), upgrade.clone(), host.caller.proof());
    let mut plan = planning.complete(&release.ident, preview, Vec::new(), host).boxed().await?;
    if plan.verdict() != v1::UpgradeVerdict::Ready {
        return Ok(Planned { plan, ready: None });
    }
    let tried = Api::dry_run(&host.caller, &view, None, Command::StartUpgrade(Box::new(upgrade.clone()))).boxed().await;
    let routine = view.state.as_routine(&upgrade);
    tried.map_err(|refusal| if routine.is_some() { refusal } else { naming_excess(refusal, planning.excess) })?;
    if routine.is_some_and(|routine| routine.config != view.state.groups()[group].config) {
        host.note(&format!(
            "note: the new [config] of {group} stays pending; afterwards, `rollcall rollout start {group} --to {}` delivers it",
            release.ident
        ));
    }
    plan.routine = routine.is_some();
    plan.revision = view.revision.0;
    let id = PlanId::of(&plan, &upgrade, &view.state, made_at);
    plan.plan_id = id.to_string();
    Ok(Planned { plan, ready: Some(Ready { id, upgrade, release, revision: view.revision }) })
}

fn command_for(planning: &Planning, release: &Staged) -> Result<Upgrade, Status> {
    let copy = VersionCopy {
        base: planning.base.release.ident.clone(),
        archive: release.archive,
        settings: release.settings.clone(),
        is_routine: planning.excess.is_none(),
    };
    let group = &planning.base.subject.name;
    let digest = Some(release.archive.file.digest);
    let upgrade = convert::upgrade(Some(planning.upgrade.clone()), group, &release.ident, digest)?;
    Ok(Upgrade { copy: Some(copy), ..upgrade.expect("the plan has an upgrade") })
}

async fn preview(
    View { state, revision, .. }: View,
    upgrade: Upgrade,
    proof: Proof,
) -> Result<v1::PlanRolloutResponse, PlanError> {
    in_background(move || {
        let preview = preview_upgrade(&state, &upgrade)?.for_caller(&state, proof);
        Ok(convert::preview(&state, revision, &upgrade.group, &upgrade.target, preview))
    })
    .await
}

/// Says why a patch's rights are not enough.
fn naming_excess(refusal: Status, excess: Option<Excess>) -> Status {
    let Some(info) = refusal.get_details_error_info().filter(|_| refusal.code() == Code::PermissionDenied) else {
        return refusal;
    };
    let by_the_state = || {
        "replaces other work, changes a member's configuration, or moves one that runs a newer or a kept release"
            .to_owned()
    };
    let what = excess.map_or_else(by_the_state, |excess| excess.to_string());
    convert::problem(
        refusal.code(),
        &info.reason,
        format!(
            "this upgrade {what}, so a patch's rights are not enough; let an admin run it once. {}",
            convert::for_people(&refusal)
        ),
    )
}
