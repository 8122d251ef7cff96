//! Starts the rollout of a deploy, or joins the one that another deploy of the same build has started.

use rollcall_ident::ReleaseIdent;

use super::DeployArgs;
use crate::display::view::{At, GroupView, PlanView};
use crate::flows::guided::{RollView, say};
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::groups;
use crate::remote::store::{LocalRelease, Uploaded, list_stored};

/// BOUND: how often a start is tried while other deploys change the group.
const MAX_STARTS: usize = 5;

/// A stored release, and the plan that takes the group there.
pub(super) struct Planned {
    target: ReleaseIdent,
    digest: String,
    /// The target is this deploy's upload, and not the group's earlier one with the same files.
    is_own: bool,
    pub plan: At<PlanView>,
}

impl Planned {
    /// Plans for the group's target if that has the same files, and otherwise for `own`. Two uploads at once can store
    /// one build under two timestamps.
    pub async fn fetch(args: &DeployArgs, release: &LocalRelease, own: &Uploaded, app: &App) -> Result<Self, Failure> {
        let plan = args.roll.plan(&args.group, &own.ident, release, app).await?;
        let planned = Self { target: own.ident.clone(), digest: own.digest.clone(), is_own: true, plan };
        if !planned.needs_start() {
            return Ok(planned);
        }
        // ORDER: this follows the plan, because the start is refused if the group has changed since that.
        match same_target(args, release, app).await?.filter(|(target, _)| *target != own.ident) {
            Some((target, digest)) => Ok(Self {
                plan: args.roll.plan(&args.group, &target, release, app).await?,
                target,
                digest,
                is_own: false,
            }),
            None => Ok(planned),
        }
    }

    /// False also if a catch-up or another deploy is on its way there.
    pub fn needs_start(&self) -> bool {
        (self.plan.item.changes || self.plan.item.skips_departed()) && self.plan.item.active_rollout_id.is_none()
    }

    /// Watches the rollout that was `started` or is active. Without one, it says that the group `runs` the release.
    pub async fn follow(
        self,
        started: Option<String>,
        runs: &str,
        args: &DeployArgs,
        view: &mut RollView,
        app: &App,
    ) -> Outcome {
        let rollout = started.or(self.plan.item.active_rollout_id.clone());
        let except = self.plan.item.except_absent();
        view.target = Some(self.target.to_string());
        view.plan = Some(self.plan.item);
        match rollout {
            Some(id) => args.roll.follow(&id, view, app).await,
            None => say(&format!("{} {runs} {}{except}", args.group, self.target), app),
        }
    }
}

/// The group's target, if that was uploaded after `offer`. Versions such as commit hashes don't show which build is older.
pub(super) async fn later_target(group: &GroupView, offer: &Uploaded, app: &App) -> Result<Option<String>, Failure> {
    let target = group.target.as_ref().and_then(|target| target.parse::<ReleaseIdent>().ok());
    let Some(target) = target.filter(|_| !offer.is_new) else { return Ok(None) };
    let stored = list_stored(app, Some(target.package())).await?;
    let uploaded_at = |release: &ReleaseIdent| {
        let found = stored.iter().find(|stored| stored.ident == release.bare().to_string())?;
        Some(found.uploaded_at.as_ref()?.cluster_time_ms)
    };
    let is_later = uploaded_at(&offer.ident).is_some_and(|own| Some(own) < uploaded_at(&target));
    Ok(is_later.then(|| target.bare().to_string()))
}

/// The group's target and its digest, if that is this build.
async fn same_target(
    args: &DeployArgs,
    release: &LocalRelease,
    app: &App,
) -> Result<Option<(ReleaseIdent, String)>, Failure> {
    let group = groups::find(args.group.as_str(), app).await?;
    let Some(target) = group.and_then(|group| group.item.target?.parse::<ReleaseIdent>().ok()) else { return Ok(None) };
    let stored = list_stored(app, Some(target.package())).await?;
    let same =
        stored.into_iter().find(|stored| stored.ident == target.bare().to_string() && release.is_same_as(stored));
    Ok(same.map(|stored| (target.bare(), stored.digest)))
}

/// Returns the last plan, and the rollout if this call has started one. `confirmed` is the plan that the user has seen.
/// If the group has changed since that, only a rollout of the same build is acceptable.
pub(super) async fn start_or_join(
    args: &DeployArgs,
    release: &LocalRelease,
    stored: &Uploaded,
    confirmed: Option<Planned>,
    app: &App,
) -> Result<(Planned, Option<String>), Failure> {
    let may_plan_again = confirmed.is_none() && args.roll.write.expected_revision.is_none();
    let mut planned = match confirmed {
        // The upload may have got another timestamp than its dry run.
        Some(planned) if planned.is_own => {
            Planned { target: stored.ident.clone(), digest: stored.digest.clone(), ..planned }
        }
        Some(planned) => planned,
        None => Planned::fetch(args, release, stored, app).await?,
    };
    let mut start_count = 0;
    while planned.needs_start() {
        start_count += 1;
        let refusal = match args.roll.start(&planned.plan, &planned.target, &planned.digest, None, app).await {
            Ok(id) => return Ok((planned, Some(id))),
            Err(failure) if failure.is_refusal("revision_moved") || failure.is_refusal("already_going_there") => {
                failure
            }
            Err(failure) => return Err(failure),
        };
        planned = Planned::fetch(args, release, stored, app).await?;
        if planned.needs_start() && (!may_plan_again || start_count == MAX_STARTS) {
            return Err(refusal);
        }
    }
    Ok((planned, None))
}
