//! Checks chosen versions against the history, and asks the members what their installation would do.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, Pattern, ReleaseIdent};
use rollcall_proto::v1::{self, UpgradeVerdict};
use rollcall_upgrades::upgrade::{History, Move, Retry};
use rollcall_upgrades::{NodeTexts, Refusal};

use super::{Planning, Subject, history};
use crate::{Cluster, Inspected, bare_release};

impl Planning {
    /// Returns the whole plan, without an id.
    ///
    /// `target` is the ident of the edition, or else that of the base. `preview` plans the rollout to it. `groups_going_back`
    /// are the other groups that the caller takes to a named version at the same time.
    pub async fn complete<C: Cluster>(
        &self,
        target: &ReleaseIdent,
        preview: impl Future<Output = Result<v1::PlanRolloutResponse, C::Error>>,
        groups_going_back: Vec<String>,
        cluster: &C,
    ) -> Result<v1::UpgradePlan, C::Error> {
        // ORDER: the preview would refuse a quarantined release, and say less about it.
        if !self.is_version_named {
            self.check_history(target, cluster).await?;
        }
        let rollout = preview.await?;
        let moved = nodes_with_a_step(&rollout);
        let mut plan = v1::UpgradePlan { target: target.to_string(), ..self.plan.clone() };
        if !rollout.active_rollout_id.is_empty() {
            plan.set_verdict(UpgradeVerdict::UnderWay);
        } else if moved.is_empty() {
            self.choice.check_without_rollout(&self.group)?;
            // A rollout without a step still makes the release that runs the group's target again.
            let replaces_rollout =
                self.is_version_named && self.group.is_rolling && self.group.target.as_ref() != Some(target);
            if replaces_rollout || self.base.abandoned_rollout.is_some() {
                plan.set_verdict(UpgradeVerdict::Ready);
            }
        } else {
            cluster.warn_of(&self.choice.doubts);
            plan.set_verdict(UpgradeVerdict::Ready);
            let known_plans = self.package_plans.clone().filter(|_| groups_going_back.is_empty());
            if let Some(query) = self.plan_query(groups_going_back) {
                let mut answers = match known_plans {
                    Some(answers) => answers,
                    None => cluster.inspect(query).await?,
                };
                answers.retain(|node| moved.contains(&node.name));
                // The rollout of a schedule leaves a member that refuses the packages.
                if self.group.is_scheduled && answers.iter().any(|node| node.inventory.plan.is_some()) {
                    answers.retain(|node| node.inventory.plan_problem.is_empty());
                }
                plan.package_plans = shared_plans(&plan.group, answers, cluster)?;
            }
            if !self.is_version_named {
                self.check_history_of_other_groups(&plan.package_plans, target, cluster).await?;
            }
            // The rollout of a schedule leaves a member that its setter may not take down.
            if !self.group.is_scheduled {
                check_rights(&rollout, &plan.package_plans, &cluster.limit().await?)?;
            }
        }
        Ok(v1::UpgradePlan { rollout: Some(rollout), ..plan })
    }

    async fn check_history<C: Cluster>(&self, target: &ReleaseIdent, cluster: &C) -> Result<(), C::Error> {
        let Subject { name, trusted, stored, .. } = &self.base.subject;
        let groups = [std::slice::from_ref(name), trusted].concat();
        let (history, _) = history::fetch(&groups, stored, &self.choice.pins.own.package, cluster).await?;
        let mut group = self.group.clone();
        // The versions of an abandoned target are still new to the group.
        if self.base.abandoned_rollout.is_some() {
            group.target = Some(self.base.release.ident.clone());
        }
        Ok(history.check(&group, &self.choice, target, self.retry(target, cluster).await?)?)
    }

    async fn retry<C: Cluster>(&self, target: &ReleaseIdent, cluster: &C) -> Result<Retry, C::Error> {
        let group = self.group.name.clone();
        let mut entries = cluster.quarantine().await?;
        entries.retain(|entry| bare_release(&entry.ident).as_ref() == Some(target) && covers(&entry.groups, &group));
        let quarantined = entries.into_iter().map(|entry| entry.ident).collect();
        Ok(Retry { group, version: self.choice.pins.own.version.clone(), quarantined, is_suspect: false })
    }

    async fn check_history_of_other_groups<C: Cluster>(
        &self,
        plans: &[v1::SharedPackagePlan],
        target: &ReleaseIdent,
        cluster: &C,
    ) -> Result<(), C::Error> {
        let (groups, moves) = moves_in(plans);
        let retry = self.retry(target, cluster).await?;
        for name in groups.iter().chain(&self.related_groups) {
            let Some(other) = Subject::find(name, cluster).await? else { continue };
            let (history, _) =
                history::fetch(&[other.name], &other.stored, &self.choice.pins.own.package, cluster).await?;
            let check = if groups.contains(name) { History::check_moved } else { History::check_related };
            check(&history, &retry, &moves, self.choice.manager, self.group.is_scheduled)?;
        }
        Ok(())
    }

    /// `None` if the author's own code chooses packages that can't be named here.
    pub(super) fn plan_query(&self, groups_going_back: Vec<String>) -> Option<v1::InventoryQuery> {
        let recipe = self.edition.as_ref().map_or(&self.base.release.recipe, |edition| &edition.recipe);
        let pins = recipe.settings.manifest_pins().ok()?.into_iter().map(|pin| v1::PackagePin {
            names: pin.names().to_vec(),
            version: pin.version().to_owned(),
            platforms: pin.platforms().clone().into_iter().collect(),
        });
        let plan = Some(v1::PlanQuery { pins: pins.collect(), groups_going_back });
        Some(v1::InventoryQuery { plan, ..self.query.clone() })
    }
}

/// Refuses an upgrade that would block as soon as it starts, because a step takes down a group outside the caller's limit.
///
/// The preview knows which services depend on the group, and the plans know which ones the packages affect.
fn check_rights(
    preview: &v1::PlanRolloutResponse,
    plans: &[v1::SharedPackagePlan],
    limit: &[String],
) -> Result<(), Refusal> {
    let in_preview = preview.blockers.iter().filter(|on| on.reason == "rights_missing").map(|on| on.detail.clone());
    let in_plans = plans.iter().filter_map(|shared| {
        let group = shared.plan.as_ref()?.affected_groups.iter().find(|group| !covers(limit, group))?;
        Some(format!("missing rights for {group}, whose member on {} would go down too", shared.nodes.first()?))
    });
    in_preview.chain(in_plans).next().map_or(Ok(()), |cause| Err(Refusal::RightsMissing { cause }))
}

/// No patterns cover every group.
fn covers(patterns: &[String], group: &str) -> bool {
    patterns.is_empty()
        || patterns.iter().flat_map(|text| text.parse::<Pattern>()).any(|pattern| pattern.matches(group))
}

fn nodes_with_a_step(rollout: &v1::PlanRolloutResponse) -> BTreeSet<String> {
    rollout.rounds.iter().flat_map(|round| &round.steps).map(|step| step.node_name.clone()).collect()
}

/// Each plan once, with its nodes. Fails if a node would refuse the packages.
fn shared_plans(
    group: &str,
    nodes: Vec<Inspected>,
    cluster: &impl Cluster,
) -> Result<Vec<v1::SharedPackagePlan>, Refusal> {
    let refusing = nodes.iter().filter(|node| !node.inventory.plan_problem.is_empty());
    let problems: NodeTexts = refusing.map(|node| (node.name.as_str(), node.inventory.plan_problem.clone())).collect();
    if !problems.is_empty() {
        return Err(Refusal::PlanRefused { group: group.to_owned(), problems });
    }
    let unknown = nodes.iter().filter_map(|node| Some((node.name.as_str(), format!("no plan: {}", node.problem()?))));
    cluster.warn_of(&unknown.collect());
    let mut plans: Vec<v1::SharedPackagePlan> = Vec::new();
    for node in nodes.into_iter().filter(|node| node.inventory.plan.is_some()) {
        match plans.iter_mut().find(|shared| shared.plan == node.inventory.plan) {
            Some(shared) => shared.nodes.push(node.name),
            None => plans.push(v1::SharedPackagePlan { nodes: vec![node.name], plan: node.inventory.plan }),
        }
    }
    Ok(plans)
}

/// The other groups whose own packages change, and all versions that the plans install.
fn moves_in(plans: &[v1::SharedPackagePlan]) -> (BTreeSet<GroupName>, Vec<Move>) {
    let plans = || plans.iter().flat_map(|shared| &shared.plan);
    let groups = plans().flat_map(|plan| &plan.moved_groups).filter_map(|name| name.parse().ok());
    let installed = plans().flat_map(|plan| &plan.changes).filter(|change| !change.to.is_empty());
    let moves = installed.map(|change| Move {
        package: change.name.clone(),
        platform: String::new(),
        version: change.to.clone(),
    });
    (groups.collect(), moves.collect())
}
