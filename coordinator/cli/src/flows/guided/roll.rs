//! Takes a group to a release: plan, start and watch.

use rollcall_ident::{GroupName, PackageName, ReleaseIdent};
use rollcall_proto::v1;
use serde::Serialize;

use super::ConsentArgs;
use crate::display::view::{At, PlanView, RolloutView, StartView};
use crate::flows::effects::note_effects;
use crate::flows::live::{self, Patience};
use crate::input::args::{AcceptArgs, Format, ReadArgs, RolloutSubject, WriteArgs};
use crate::input::failure::{Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{groups, rollouts};
use crate::remote::rollouts;
use crate::remote::store::LocalRelease;

/// The options of a command that ends in a rollout.
#[derive(Debug, Clone, clap::Args)]
pub struct Roll {
    #[command(flatten)]
    pub consent: ConsentArgs,
    /// Start the rollout, and do not wait for its end
    #[arg(long)]
    no_watch: bool,
    #[command(flatten)]
    pub write: WriteArgs,
}

/// The fields that such a command prints.
#[derive(Debug, Serialize)]
pub struct RollView {
    pub revision: u64,
    pub group: String,
    pub dry_run: bool,
    /// Whether the command has changed something, or would.
    pub changed: bool,
    pub target: Option<String>,
    pub plan: Option<PlanView>,
    /// As it was when the command ended.
    pub rollout: Option<RolloutView>,
}

impl Roll {
    /// For a command that declares these options itself.
    pub fn new(consent: ConsentArgs, no_watch: bool, write: WriteArgs) -> Self {
        Self { consent, no_watch, write }
    }

    /// The result of a command that has not done anything yet.
    pub fn view(&self, group: &GroupName, revision: u64) -> RollView {
        let (group, dry_run) = (group.to_string(), self.consent.dry_run);
        RollView { revision, group, dry_run, changed: false, target: None, plan: None, rollout: None }
    }

    /// Gets the refusal that a start would get for a missing right, before anything is uploaded.
    pub async fn check_rights(&self, group: &GroupName, package: &PackageName, app: &App) -> Result<(), Failure> {
        // A change of a group needs the same rights as a start.
        let spec = v1::GroupSpec { name: group.to_string(), package: Some(package.to_string()), ..Default::default() };
        let request = v1::PreviewGroupRequest { spec: Some(spec), ..Default::default() };
        app.client.call(request, async |channel, request| groups(channel).preview(request).await).await.map(drop)
    }

    /// The options for the write that starts the rollout. Other writes take no `--accept`.
    pub fn accepting(&self, accept: &AcceptArgs) -> Self {
        Self { write: self.write.clone().accepting(accept.clone()), ..self.clone() }
    }

    /// Fetches the plan, and shows it if it has steps.
    pub async fn plan(
        &self,
        group: &GroupName,
        target: &ReleaseIdent,
        release: &LocalRelease,
        app: &App,
    ) -> Result<At<PlanView>, Failure> {
        let request = v1::PlanRolloutRequest {
            group: group.to_string(),
            target: target.to_string(),
            offered_settings: release.public_settings.clone().into_iter().collect(),
            ..Default::default()
        };
        let plan = rollouts::request_plan(request, app).await?;
        if plan.item.changes {
            self.consent.show(&plan.summary(app.output.page()), app)?;
        }
        Ok(plan)
    }

    /// Starts the rollout, unless the group has changed since the plan's revision. Returns its id.
    pub async fn start(
        &self,
        plan: &At<PlanView>,
        target: &ReleaseIdent,
        digest: &str,
        upgrade: Option<&v1::PackageUpgrade>,
        app: &App,
    ) -> Result<String, Failure> {
        let write =
            WriteArgs { expected_revision: self.write.expected_revision.or(Some(plan.revision)), ..self.write.clone() };
        let request = v1::StartRolloutRequest {
            group: plan.item.group.clone(),
            target: target.to_string(),
            digest: digest.to_owned(),
            options: Some(write.into_wire()),
            upgrade: upgrade.cloned(),
        };
        let response =
            app.client.call(request, async |channel, request| rollouts(channel).start(request).await).await?;
        Ok(announce(response, app)?.rollout_id)
    }

    /// Whether the command waits for the end of its rollout.
    pub fn is_watched(&self) -> bool {
        !self.no_watch && !self.consent.dry_run
    }

    /// Watches the rollout, if the options say so, and records its last state in `view`.
    pub async fn follow(&self, id: &str, view: &mut RollView, app: &App) -> Outcome {
        self.follow_patiently(id, Patience::default(), view, app).await
    }

    /// Like [`Self::follow`], with another patience.
    pub async fn follow_patiently(&self, id: &str, patience: Patience, view: &mut RollView, app: &App) -> Outcome {
        let (outcome, last) = self.follow_to_end(id, patience, app).await;
        if let Some(last) = last {
            (view.revision, view.rollout) = (last.revision, Some(last.item));
        }
        outcome
    }

    /// Watches the rollout, if the options say so. For JSON and YAML, it also returns the last state.
    pub async fn follow_to_end(&self, id: &str, patience: Patience, app: &App) -> (Outcome, Option<At<RolloutView>>) {
        let Ok(subject) = id.parse::<RolloutSubject>() else {
            return (Err(Failure::incomplete_answer("the rollout's id")), None);
        };
        let outcome = if self.is_watched() {
            live::watch_within_command(&subject, patience, app).await
        } else {
            super::say(&format!("the rollout is {id}; `rollcall rollout status {id} --watch` watches it"), app)
        };
        if app.output.format() == Format::Table {
            return (outcome, None);
        }
        (outcome, rollouts::fetch(&subject, &ReadArgs::default(), app).await.ok())
    }
}

/// Says what a new rollout replaces and waits for, and returns it.
pub fn announce(response: v1::StartRolloutResponse, app: &App) -> Result<RolloutView, Failure> {
    let rollout = RolloutView::from(response.rollout.ok_or_else(|| Failure::incomplete_answer("the rollout"))?);
    let start = StartView::from(response.started);
    note_effects(&response.effects.into(), &start.named(&rollout.rollout_id), app);
    let notes = start.notes(&rollout.rollout_id);
    notes.into_iter().chain(rollout.next_command()).for_each(|note| app.output.note(&note));
    Ok(rollout)
}
