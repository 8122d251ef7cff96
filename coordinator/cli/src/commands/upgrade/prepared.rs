//! The upgrade of one group, from its plan to its end.

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_planning::Cluster as _;
use rollcall_proto::v1::{self, UpgradeVerdict};
use rollcall_upgrades::NodeTexts;

use super::UpgradeArgs;
use super::hook_swap::Swap;
use super::planner::{self, Planned};
use super::view::{Ending, SummaryRow, UpgradeView, setting_changes};
use crate::display::view::{At, PlanView};
use crate::flows::guided::{Roll, changes_text, say};
use crate::flows::live::Patience;
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;

/// An upgrade that has been shown, and has changed nothing yet.
pub(super) struct Prepared {
    pub view: UpgradeView,
    /// What has become of it, with the versions or the failure.
    pub ending: (Ending, String),
    planned: Planned,
    swap: Swap,
    /// The steps of the rollout that is still to start.
    steps: Option<At<PlanView>>,
    rollout_id: Option<String>,
}

impl Prepared {
    /// Gets the plan, and shows it.
    pub async fn make(name: &GroupName, args: &UpgradeArgs, app: &App) -> Result<Self, Failure> {
        let (swap, planned) = planner::plan(name, args, app).await?;
        let plan = &planned.plan;
        let is_ready = plan.verdict() == UpgradeVerdict::Ready;
        let mut view = UpgradeView::new(args.roll.view(name, plan.revision), plan);
        view.swaps_hooks = swap.is_separate();
        view.roll.changed = is_ready || view.swaps_hooks;
        let mut steps = plan.rollout.clone().map(|steps| At { revision: steps.revision, item: PlanView::from(steps) });
        let page = app.output.page();
        let mut blocks = Vec::new();
        if !plan.setting_changes.is_empty() {
            blocks.push(changes_text("These settings change:", &setting_changes(plan)));
        }
        blocks.extend(steps.iter().filter(|steps| steps.item.changes).map(|steps| steps.summary(page)));
        blocks.extend(view.package_plans.iter().map(|package_plan| package_plan.to_text(page)));
        if is_ready && plan.one_way {
            blocks.push("This hop is one-way: a member that has taken it can't be rolled back.".to_owned());
        }
        blocks.iter().try_for_each(|block| args.roll.consent.show(block, app))?;
        let rollout_id = steps.as_ref().and_then(|steps| steps.item.active_rollout_id.clone());
        view.roll.plan = steps.take_if(|_| !is_ready).map(|steps| steps.item);
        let ending = (if is_ready { Ending::Planned } else { Ending::UpToDate }, plan.summary.clone());
        Ok(Self { view, ending, planned, swap, steps, rollout_id })
    }

    /// What to ask before its rollout, if it needs one.
    pub fn question(&self) -> Option<String> {
        let plan = &self.planned.plan;
        let verb = if self.steps.as_ref()?.item.downgrades() { "Downgrade" } else { "Roll" };
        let warning = if plan.one_way { " There is no way back." } else { "" };
        Some(format!("{verb} {} to {}?{warning}", plan.group, plan.summary))
    }

    pub async fn upload(&mut self, roll: &Roll, app: &App) -> Result<(), Failure> {
        if self.steps.is_some() { self.planned.upload(roll, app).await } else { Ok(()) }
    }

    pub async fn start(&mut self, roll: &Roll, app: &App) -> Result<(), Failure> {
        if let Some(steps) = self.steps.take() {
            let (id, target) = self.planned.start(&steps, roll, app).await?;
            self.rollout_id = Some(id);
            self.view.roll.target = target.map(|target| target.to_string());
            self.view.roll.plan = Some(steps.item);
            self.ending.0 = Ending::Started;
        }
        Ok(())
    }

    /// Watches the rollout, or says why there is none.
    pub async fn finish(&mut self, roll: &Roll, patience: Patience, app: &App) -> Outcome {
        if let Some(steps) = self.steps.take() {
            let participle = if steps.item.downgrades() { "downgraded" } else { "rolled" };
            self.view.roll.plan = Some(steps.item);
            let v1::UpgradePlan { group, summary, .. } = &self.planned.plan;
            say(&format!("dry run: {group} would be {participle} to {summary}"), app)?;
            return self.say_next(app);
        }
        let Some(id) = &self.rollout_id else {
            self.name_stale_units(app);
            let (ending, verdict, detail) = self.without_rollout();
            self.ending = (ending, detail);
            return say(&format!("{verdict}{}", self.ending.1), app);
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

    /// Why the group gets no rollout: the beginning of the sentence, and its rest. Members can lack the versions all the same.
    fn without_rollout(&self) -> (Ending, String, String) {
        let plan @ v1::UpgradePlan { group, summary, from_group, .. } = &self.planned.plan;
        if let Swap::Waits(id) = &self.swap {
            let text =
                format!("{id} swaps the hooks of {group}; run `rollcall upgrade {group}` again when it has ended");
            return (Ending::Started, String::new(), text);
        }
        let advice = plan
            .out_nodes
            .first()
            .map(|node| format!("; run `rollcall node in {node}`, and then `rollcall upgrade {group}`"));
        if plan.verdict() == UpgradeVerdict::Waiting {
            let advice = advice.unwrap_or_else(|| format!("; see `rollcall explain {group}`"));
            let detail = format!("{summary} is still pending, because no member can take its turn{advice}");
            return (Ending::Waiting, format!("{group} is not upgraded: "), detail);
        }
        let verdict = match from_group.as_str() {
            _ if plan.target.parse::<ReleaseIdent>().is_ok_and(|target| target.is_unpackaged()) => {
                format!("{group} has nothing to upgrade: ")
            }
            "" => format!("{group} is up to date: "),
            other => format!("{group} needs nothing from {other}: it has "),
        };
        (Ending::UpToDate, verdict, format!("{summary}{}{}", self.exceptions(), advice.unwrap_or_default()))
    }

    /// The clauses for the members that may lack the versions.
    fn exceptions(&self) -> String {
        let v1::UpgradePlan { skipped_nodes, away_nodes, .. } = &self.planned.plan;
        let steps = self.view.roll.plan.as_ref();
        let mut text = steps.map(PlanView::except_absent).unwrap_or_default();
        if !skipped_nodes.is_empty() {
            text += &format!(", except for {}, which an operator has skipped", skipped_nodes.join(", "));
        }
        if !away_nodes.is_empty() {
            text += &format!("; not asked: {}", away_nodes.join(", "));
        }
        text + &steps.map(PlanView::except_kept).unwrap_or_default()
    }

    fn say_next(&self, app: &App) -> Outcome {
        match &self.view.next {
            Some(next) => say(&format!("next: {next}"), app),
            None if self.planned.plan.can_finalize => {
                say(&format!("next: `rollcall finalize {}`, once you trust this version", self.view.roll.group), app)
            }
            None => Ok(Exit::Done),
        }
    }

    /// The rollout has succeeded, so a failure here is only a warning.
    async fn update_stale_units(&mut self, app: &App) {
        let packages = self.planned.plan.pins.iter().flat_map(|pin| pin.names.clone()).collect();
        let query =
            v1::InventoryQuery { group: self.view.roll.group.clone(), packages, ..v1::InventoryQuery::default() };
        let answers = app.inspect(query).await.unwrap_or_else(|failure| {
            app.output.note(&format!("warning: can't tell which units use replaced files: {failure}"));
            Vec::new()
        });
        let problems = answers.iter().filter_map(|answer| Some((answer.name.as_str(), answer.problem()?)));
        for line in NodeTexts::from_iter(problems).lines() {
            app.output.note(&format!("warning: can't tell which units use replaced files on {line}"));
        }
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
