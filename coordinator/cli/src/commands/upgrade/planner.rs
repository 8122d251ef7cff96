//! Gets the plan of an upgrade, and starts it.
//!
//! A peer plans it if only versions change. This command hosts the same planner for a release that it must upload, and for
//! several groups that go to a named version together.

use std::time::Duration;

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_planning::upgrade::{Base, Edits, Lists, NEEDS_UPLOAD, Planning, Subject};
use rollcall_proto::v1;
use rollcall_proto::v1::plan_upgrade_response::Kind;
use rollcall_upgrades::upgrade::VersionOptions;

use super::UpgradeArgs;
use super::hook_swap::{self, Swap};
use super::view::versions_table;
use crate::display::view::{At, PlanView};
use crate::flows::guided::{Roll, announce, fold_stream, spinner};
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::client::{rollouts, upgrades};
use crate::remote::store::{Draft, upload};

/// BOUND: a peer's start asks the members twice, and each may wait a minute for its package manager.
const START_PATIENCE: Duration = Duration::from_secs(150);

/// The refusal of an operator who is no admin, for a group on the peers' machines.
const HOSTS_PEER: &str = "group_hosts_peer";

/// A plan, and the way to start it.
pub(super) struct Planned {
    pub plan: v1::UpgradePlan,
    host: Host,
}

/// Who has made a plan.
enum Host {
    /// The group has no packages, so nothing can start.
    None,
    Peer(v1::UpgradeRequest),
    Here {
        draft: Option<Box<Draft>>,
        target: ReleaseIdent,
        digest: String,
        upgrade: v1::PackageUpgrade,
    },
}

/// Swaps the group's hooks if that is due, and plans its upgrade. It shows the members' versions.
pub(super) async fn plan(name: &GroupName, args: &UpgradeArgs, app: &App) -> Result<(Swap, Planned), Failure> {
    let subject = Subject::read(name, app).await?;
    // A patcher may still have a peer start a routine upgrade.
    let refusal = match args.roll.check_rights(name, subject.release()?.package(), app).await {
        Err(failure) if failure.is_refusal(HOSTS_PEER) => Some(failure),
        checked => checked.map(|()| None)?,
    };
    let mut base = Base::read(subject, args.to.is_some(), app).await?;
    let mut edits = edits_of(args, &base, app).await?;
    let refusal = match refusal {
        Some(failure) if !edits.is_empty() => return Err(failure),
        refusal => refusal,
    };
    let changes_guards = hook_swap::changes_guards(&base, &edits)?;
    let names_packages = args.to.is_some() || args.from.is_some() || !edits.packages.is_empty();
    if let Some(plan) = base.plan_without_packages().filter(|_| names_packages) {
        return Err(Failure::Failed(format!("{name} has nothing to upgrade: {}", plan.summary)));
    }
    let swap = hook_swap::run(&base, &edits, refusal.is_none(), args, app).await?;
    if let Some(plan) = base.plan_without_packages() {
        if swap == Swap::WithStep && !edits.is_empty() {
            return Err(Failure::Failed(format!("{name} keeps its settings, because only a swap can change them")));
        }
        return Ok((swap, Planned { plan, host: Host::None }));
    }
    edits.are_values_swapped = changes_guards && swap.is_separate();
    if matches!(swap, Swap::Done | Swap::Waits(_)) {
        base = Base::read(Subject::read(name, app).await?, args.to.is_some(), app).await?;
    }
    if matches!(swap, Swap::WithStep | Swap::Planned | Swap::Waits(_)) {
        edits.pack.get_or_insert_with(|| base.release.recipe.pack().clone());
    }
    edits.is_pack_swapped = swap.is_separate();
    let mut table = VersionsTable { roll: &args.roll, app, is_shown: false };
    let is_for_peer = edits.is_empty() && base.release.recipe.has_manifest_pins() && companions(name, args).is_empty();
    if is_for_peer {
        match at_peer(name, args, &mut table, app).await {
            Err(failure) if failure.is_refusal(NEEDS_UPLOAD) => {}
            Err(failure) if failure.is_refusal("role_missing") => return Err(refusal.map_or(failure, naming_patcher)),
            planned => return Ok((swap, planned.map_err(Failure::with_planner_wording)?)),
        }
    }
    refusal.map_or(Ok(()), Err)?;
    let planning = Planning::begin(base, &intent_of(args), &edits, Lists::Refreshed, app).await?;
    table.show(&planning.plan.members.clone().unwrap_or_default())?;
    let planned = complete_here(planning, matches!(swap, Swap::Waits(_)), args, app).await?;
    Ok((swap, planned))
}

fn naming_patcher(mut failure: Failure) -> Failure {
    if let Failure::Refused { hint, .. } = &mut failure {
        *hint = Some("the role patcher is enough for an upgrade that brings only newer versions".to_owned());
    }
    failure
}

async fn edits_of(args: &UpgradeArgs, base: &Base, app: &App) -> Result<Edits, Failure> {
    let settings = &base.release.recipe.settings;
    let pack = match &args.pack {
        Some(choice) => Some(choice.resolve(&base.subject.name, app).await?),
        None => None,
    };
    Ok(Edits {
        is_pack_swapped: false,
        are_values_swapped: false,
        values: args.settings.values(pack.as_ref().unwrap_or(&settings.pack))?,
        packages: args.settings.packages(&settings.pack, &settings.extra_packages())?,
        pack,
    })
}

fn intent_of(args: &UpgradeArgs) -> VersionOptions {
    let allows_one_way = args.roll.consent.asks_a_person();
    VersionOptions {
        to: args.to.clone(),
        from: args.from.clone(),
        min_age: args.min_age,
        allows_one_way,
        ..VersionOptions::default()
    }
}

/// The other groups that go to the named version together with this one.
fn companions(name: &GroupName, args: &UpgradeArgs) -> Vec<String> {
    args.groups.iter().filter(|other| *other != name && args.to.is_some()).map(ToString::to_string).collect()
}

/// Shows the members' versions once, however often the plan begins again.
struct VersionsTable<'a> {
    roll: &'a Roll,
    app: &'a App,
    is_shown: bool,
}

impl VersionsTable<'_> {
    fn show(&mut self, members: &v1::UpgradeMembers) -> Result<(), Failure> {
        if std::mem::replace(&mut self.is_shown, true) {
            return Ok(());
        }
        self.roll.consent.show(&versions_table(&members.values, self.app.output.page()), self.app)
    }
}

async fn at_peer(
    name: &GroupName,
    args: &UpgradeArgs,
    table: &mut VersionsTable<'_>,
    app: &App,
) -> Result<Planned, Failure> {
    let VersionOptions { to, from, min_age, allows_one_way, .. } = intent_of(args);
    let request = v1::UpgradeRequest {
        group: name.to_string(),
        to,
        from_group: from.map(|group| group.to_string()).unwrap_or_default(),
        min_age_ms: min_age.map(|age| age.0),
        allow_one_way: allows_one_way,
    };
    let open =
        async || app.client.call(request.clone(), async |channel, request| upgrades(channel).plan(request).await).await;
    let progress = spinner("refreshing the package lists", "{spinner} {msg}");
    let mut shown = Ok(());
    let take = |plan: &mut Option<v1::UpgradePlan>, message: v1::PlanUpgradeResponse| match message.kind {
        Some(Kind::Note(text)) => progress.suspend(|| app.output.note(&text)),
        Some(Kind::Members(members)) => {
            progress.set_message("asking the nodes");
            shown = progress.suspend(|| table.show(&members));
        }
        Some(Kind::Plan(whole)) => *plan = Some(whole),
        None => {}
    };
    let plan = fold_stream(&progress, open, take, app).await?.ok_or_else(|| Failure::incomplete_answer("the plan"))?;
    shown.map(|()| Planned { plan, host: Host::Peer(request) })
}

async fn complete_here(
    planning: Planning,
    awaits_swap: bool,
    args: &UpgradeArgs,
    app: &App,
) -> Result<Planned, Failure> {
    let name = &planning.base.subject.name;
    let upgrade = planning.upgrade.clone();
    let mut target = planning.base.release.ident.clone();
    let mut plan = v1::UpgradePlan { setting_changes: Vec::new(), ..planning.plan.clone() };
    let mut draft = None;
    if !awaits_swap && !planning.is_up_to_date() {
        if let Some(edition) = &planning.edition {
            let written = Draft::open(edition.copy().or_else(|_| edition.write())?)?;
            target = upload(app, &written.release, true, &args.roll.write).await?.ident;
            draft = Some(Box::new(written));
        }
        let request = v1::PlanRolloutRequest {
            group: name.to_string(),
            target: target.to_string(),
            upgrade: Some(upgrade.clone()),
            ..Default::default()
        };
        let preview = app.client.call(request, async |channel, request| rollouts(channel).plan(request).await);
        plan = planning.complete(&target, preview, companions(name, args), app).await?;
    }
    Ok(Planned { plan, host: Host::Here { draft, target, digest: String::new(), upgrade } })
}

impl Planned {
    /// Stores a release that this command has written. It may get another timestamp.
    pub async fn upload(&mut self, roll: &Roll, app: &App) -> Result<(), Failure> {
        if let Host::Here { draft: Some(draft), target, digest, .. } = &mut self.host {
            let stored = upload(app, &draft.release, false, &roll.write).await?;
            *target = stored.ident;
            *digest = stored.digest;
        }
        Ok(())
    }

    /// Returns the rollout's id and its release.
    pub async fn start(
        &self,
        steps: &At<PlanView>,
        roll: &Roll,
        app: &App,
    ) -> Result<(String, Option<ReleaseIdent>), Failure> {
        let upgrade = match &self.host {
            Host::None => unreachable!("only a plan with steps starts"),
            Host::Peer(request) => Some(request.clone()),
            Host::Here { target, digest, upgrade, .. } => {
                return Ok((roll.start(steps, target, digest, Some(upgrade), app).await?, Some(target.clone())));
            }
        };
        let options = Some(roll.write.clone().into_wire());
        let request = v1::StartUpgradeRequest { upgrade, plan_id: self.plan.plan_id.clone(), options };
        let client = app.with_more_time(START_PATIENCE).client;
        let started = client.call(request, async |channel, request| upgrades(channel).start(request).await).await;
        let rollout = announce(started.map_err(Failure::with_planner_wording)?, app)?;
        Ok((rollout.rollout_id, rollcall_planning::bare_release(&rollout.target)))
    }
}
