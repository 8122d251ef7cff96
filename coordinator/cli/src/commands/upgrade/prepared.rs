//! The upgrade of one group, from its plan to its end.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_release::recipes::PackDraft;
use rollcall_upgrades::upgrade::Move;
use rollcall_upgrades::{Form, NodeTexts};

use super::decision::{Decision, warn_of};
use super::hook_swap::{self, Swap};
use super::package_plans::PackagePlanView;
use super::view::{Ending, SummaryRow, UpgradeView};
use super::{UpgradeArgs, history, members, package_plans};
use crate::app::App;
use crate::args::ReadArgs;
use crate::commands::group;
use crate::commands::pack::{Stored, warn_of_old_form};
use crate::failure::{Exit, Failure, Outcome};
use crate::guided::{Roll, changes_text, say};
use crate::live::Patience;
use crate::store::Draft;
use crate::store::upload;
use crate::view::{At, PlanView};

/// An upgrade that has been shown, and has changed nothing yet.
pub(super) struct Prepared {
    pub view: UpgradeView,
    /// What has become of it so far, with the versions or the failure.
    pub ending: (Ending, String),
    decision: Decision,
    /// The new release, unless the group keeps its own.
    draft: Option<Draft>,
    target: ReleaseIdent,
    digest: String,
    /// The plan of the rollout that is still to start.
    plan: Option<At<PlanView>>,
    rollout_id: Option<String>,
}

impl Prepared {
    /// Chooses the versions, and shows what their rollout would do.
    pub async fn make(name: &GroupName, args: &UpgradeArgs, app: &App) -> Result<Self, Failure> {
        let swap = hook_swap::run(name, args, app).await?;
        let (decision, mut view) = Decision::make(name, args, &swap, app).await?;
        view.swaps_hooks = swap != Swap::None;
        (view.one_way, view.next) = (decision.is_one_way, decision.next.clone().map(|next| next.0));
        args.roll.consent.show(&view.versions_table(app.output.page()), app)?;
        let mut prepared = Self {
            view,
            ending: (Ending::UpToDate, decision.choice.text()),
            draft: None,
            target: decision.base.ident.clone(),
            digest: String::new(),
            plan: None,
            rollout_id: None,
            decision,
        };
        if let Swap::Waits(id) = swap {
            let text = format!("{id} swaps the hooks of {name}; run `rollcall upgrade {name}` again when it has ended");
            prepared.ending = (Ending::Started, text.clone());
            (prepared.decision.verdict, prepared.decision.exceptions) = (text, String::new());
        } else if !prepared.decision.choice.is_up_to_date {
            prepared.make_release(&args.roll, app).await?;
            if args.to.is_none() {
                prepared.check_history(name, app).await?;
            }
            prepared.plan(name, args, app).await?;
            if args.to.is_none() {
                prepared.check_history_of_moved_groups(name, app).await?;
            }
        }
        prepared.view.roll.changed |= prepared.view.swaps_hooks;
        prepared.view.roll.target = Some(prepared.target.to_string());
        Ok(prepared)
    }

    async fn make_release(&mut self, roll: &Roll, app: &App) -> Result<(), Failure> {
        let Decision { choice, base, recipe, form, .. } = &self.decision;
        let is_usable = *form == Form::New || !base.recipe.has_manifest_pins();
        if choice.keeps_release && is_usable {
            return Ok(());
        }
        warn_of_old_form(form, app);
        let draft = Draft::open(PackDraft::new(recipe, base.ident.package(), &choice.pins, form)?)?;
        self.target = upload(app, &draft.release, true, &roll.write).await?.ident;
        let changes = base.recipe.changes_in(&draft.written.recipe);
        if !changes.is_empty() {
            roll.consent.show(&changes_text("These settings change:", &changes), app)?;
        }
        self.view.setting_changes = changes.into_iter().map(Into::into).collect();
        self.draft = Some(draft);
        Ok(())
    }

    async fn check_history(&self, name: &GroupName, app: &App) -> Result<(), Failure> {
        let Decision { group, choice, stored, .. } = &self.decision;
        let groups = [vec![name.clone()], group::fetch_trusted(name, app).await?].concat();
        let (history, _) = history::fetch(&groups, stored, &choice.pins.own.package, app).await?;
        Ok(history.check(group, choice, &self.target)?)
    }

    async fn check_history_of_moved_groups(&self, name: &GroupName, app: &App) -> Result<(), Failure> {
        let (plans, choice) = (&self.view.package_plans, &self.decision.choice);
        let moves: Vec<Move> = plans.iter().flat_map(PackagePlanView::moves).collect();
        for moved in plans.iter().flat_map(PackagePlanView::moved_groups).collect::<BTreeSet<_>>() {
            let (Ok(moved), Some(found)) = (moved.parse::<GroupName>(), group::find(moved, app).await?) else {
                continue;
            };
            let stored = Stored::list(found.item.package.as_deref(), &ReadArgs::default(), app).await?;
            let (history, _) = history::fetch(&[moved], &stored, &choice.pins.own.package, app).await?;
            history.check_moved(name.as_str(), &moves, choice.manager)?;
        }
        Ok(())
    }

    async fn plan(&mut self, name: &GroupName, args: &UpgradeArgs, app: &App) -> Result<(), Failure> {
        let Decision { group, choice, base, query, upgrade, exceptions, .. } = &mut self.decision;
        let plan = args.roll.plan(name, &self.target, Some(upgrade), app).await?;
        self.rollout_id = plan.item.active_rollout_id.clone();
        self.view.roll.changed = plan.item.changes && self.rollout_id.is_none();
        if !self.view.roll.changed {
            if self.rollout_id.is_none() {
                choice.check_without_rollout(group)?;
            }
            exceptions.insert_str(0, &plan.item.except_absent());
            *exceptions += &plan.item.except_kept();
            self.view.roll.plan = Some(plan.item);
            return Ok(());
        }
        warn_of(&choice.doubts, "warning: ", app);
        let recipe = self.draft.as_ref().map_or(&base.recipe, |draft| &draft.written.recipe);
        let others = args.groups.iter().filter(|other| *other != name && args.to.is_some()).map(ToString::to_string);
        self.view.package_plans = package_plans::fetch(query, recipe, &plan.item, others.collect(), app).await?;
        for package_plan in &self.view.package_plans {
            args.roll.consent.show(&package_plan.to_text(app.output.page()), app)?;
        }
        if self.decision.is_one_way {
            args.roll.consent.show("This hop is one-way: a member that has taken it can't be rolled back.", app)?;
        }
        self.ending.0 = Ending::Planned;
        self.plan = Some(plan);
        Ok(())
    }

    /// What to ask before its rollout, if it needs one.
    pub fn question(&self) -> Option<String> {
        let verb = if self.plan.as_ref()?.item.downgrades() { "Downgrade" } else { "Roll" };
        let warning = if self.decision.is_one_way { " There is no way back." } else { "" };
        Some(format!("{verb} {} to {}?{warning}", self.view.roll.group, self.decision.choice.text()))
    }

    pub async fn upload(&mut self, roll: &Roll, app: &App) -> Result<(), Failure> {
        if let Some(draft) = self.draft.as_ref().filter(|_| self.plan.is_some()) {
            let stored = upload(app, &draft.release, false, &roll.write).await?;
            self.view.roll.target = Some(stored.ident.to_string());
            self.target = stored.ident;
            self.digest = stored.digest;
        }
        Ok(())
    }

    pub async fn start(&mut self, roll: &Roll, app: &App) -> Result<(), Failure> {
        if let Some(plan) = self.plan.take() {
            let upgrade = Some(&self.decision.upgrade);
            self.rollout_id = Some(roll.start(&plan, &self.target, &self.digest, upgrade, app).await?);
            self.view.roll.plan = Some(plan.item);
            self.ending.0 = Ending::Started;
        }
        Ok(())
    }

    /// A group that needs no rollout can still have members that lack its versions.
    fn name_pending_members(&mut self) {
        let Decision { choice, verdict, exceptions, .. } = &mut self.decision;
        let group = &self.view.roll.group;
        if !choice.may_be_installed {
            self.ending = (Ending::Waiting, format!("{} is still pending", choice.text()));
            *verdict = format!("{group} is not upgraded: {}", self.ending.1);
            *exceptions = ", because no member can take its turn".to_owned();
        }
        if let Some(node) = choice.out_and_behind.first() {
            *exceptions += &format!("; run `rollcall node in {node}`, and then `rollcall upgrade {group}`");
        } else if !choice.may_be_installed {
            *exceptions += &format!("; see `rollcall explain {group}`");
        }
    }

    /// Watches the rollout, or says why there is none.
    pub async fn finish(&mut self, roll: &Roll, patience: Patience, app: &App) -> Outcome {
        if let Some(plan) = self.plan.take() {
            let participle = if plan.item.downgrades() { "downgraded" } else { "rolled" };
            self.view.roll.plan = Some(plan.item);
            let versions = self.decision.choice.text();
            say(&format!("dry run: {} would be {participle} to {versions}", self.view.roll.group), app)?;
            return self.say_next(app);
        }
        let Some(id) = &self.rollout_id else {
            self.name_stale_units(app);
            if self.ending.0 == Ending::UpToDate {
                self.name_pending_members();
            }
            self.ending.1 += &self.decision.exceptions;
            return say(&format!("{}{}", self.decision.verdict, self.decision.exceptions), app);
        };
        self.ending.0 = Ending::Started;
        let exit = roll.follow_patiently(id, patience, &mut self.view.roll, app).await?;
        if exit == Exit::Done && roll.is_watched() {
            self.ending.0 = Ending::Upgraded;
            self.update_stale_units(app).await;
            self.name_stale_units(app);
            self.say_next(app)?;
        }
        Ok(exit)
    }

    fn say_next(&self, app: &App) -> Outcome {
        let has_finalize = !self.decision.recipe.pack().text("hooks/finalize").is_empty();
        match &self.view.next {
            Some(next) => say(&format!("next: {next}"), app),
            None if has_finalize && !self.decision.choice.moves.is_empty() => {
                say(&format!("next: `rollcall finalize {}`, once you trust this version", self.view.roll.group), app)
            }
            None => Ok(Exit::Done),
        }
    }

    /// The rollout has succeeded, so a failure here is only a warning.
    async fn update_stale_units(&mut self, app: &App) {
        let packages = self.decision.choice.pins.all().map(|pin| pin.package.clone()).collect();
        let query = rollcall_proto::v1::InventoryQuery { packages, ..self.decision.query.clone() };
        let answers = members::ask(query, app).await.unwrap_or_else(|failure| {
            app.output.note(&format!("warning: can't tell which units use replaced files: {failure}"));
            Vec::new()
        });
        let problems = answers.iter().filter_map(|answer| Some((answer.name.as_str(), answer.problem()?)));
        warn_of(&problems.collect(), "warning: can't tell which units use replaced files on ", app);
        for node in &mut self.view.nodes {
            let answer = answers.iter().find(|answer| answer.name == node.node_name);
            node.stale_units = answer.map(|answer| answer.inventory.stale_units.clone()).unwrap_or_default();
        }
    }

    fn name_stale_units(&self, app: &App) {
        let stale = self.view.nodes.iter().filter(|node| !node.stale_units.is_empty());
        let units: NodeTexts = stale.map(|node| (node.node_name.as_str(), node.stale_units.join(", "))).collect();
        if !units.is_empty() {
            app.output.note(&format!("warning: these units use replaced files until their next start{units}"));
        }
    }

    pub fn into_row(self) -> SummaryRow {
        let (result, detail) = self.ending;
        SummaryRow { group: self.view.roll.group.clone(), result, detail, upgrade: Some(self.view) }
    }
}
