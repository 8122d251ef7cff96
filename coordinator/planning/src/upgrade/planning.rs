//! Collects what the choice of versions depends on, and has the library make it.

use rollcall_ident::{GroupName, SettingChange};
use rollcall_proto::v1::{self, Health, UpgradeVerdict};
use rollcall_release::recipes::{Recipe, RecipeError};
use rollcall_upgrades::Pin;
use rollcall_upgrades::upgrade::{
    CheckedVersions, ChosenVersions, Excess, Facts, Group, Hops, Survey, VersionInputs, VersionOptions, WantedVersions,
};

use super::subject::is_present;
use super::{Base, Edition, Edits, Subject, members, moved_groups, wanted_versions};
use crate::{Cluster, Inspected, bare_release, hop_from_wire, package_version};

/// Follows the versions in the summary of a night's upgrade that has not waited for their age.
pub const WAIVED_AGE: &str = " (the age is waived)";

/// Which package lists the members answer from.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lists {
    /// They fetch new ones first.
    Refreshed,
    /// Those that they have.
    Present,
}

/// An upgrade whose versions are chosen.
#[derive(Debug)]
pub struct Planning {
    /// What it builds on.
    pub base: Base,
    /// The new release, unless the group keeps its own.
    pub edition: Option<Edition>,
    /// The chosen version, as the peers compare it.
    pub upgrade: v1::PackageUpgrade,
    /// Why a patch's rights are not enough for it.
    pub excess: Option<Excess>,
    /// The plan. It is complete if [`Self::is_up_to_date`].
    pub plan: v1::UpgradePlan,
    pub(super) group: Group,
    pub(super) choice: ChosenVersions,
    pub(super) is_version_named: bool,
    pub(super) related_groups: Vec<GroupName>,
    /// The question to the members about the group's packages.
    pub(super) query: v1::InventoryQuery,
    /// The members' plans, if they were asked for them.
    pub(super) package_plans: Option<Vec<Inspected>>,
}

impl Planning {
    /// Asks the members, and chooses the versions.
    pub async fn begin<C: Cluster>(
        base: Base,
        intent: &VersionOptions,
        edits: &Edits,
        lists: Lists,
        cluster: &C,
    ) -> Result<Self, C::Error> {
        let subject = &base.subject;
        let present = &base.release.recipe;
        let is_version_named = intent.to.is_some();
        let mut recipe = present.with_pack(edits.pack.as_ref().unwrap_or(present.pack()))?;
        recipe.set(&edits.values)?;
        let is_edited = (!edits.values.is_empty() && !edits.are_values_swapped)
            || (!edits.is_pack_swapped && recipe.pack() != present.pack());

        let query = query_for(&base, &edits.packages);
        let (answers, group) = members::ask(subject, &query, lists, is_version_named, cluster).await?;
        let group =
            Group { is_scheduled: intent.is_scheduled, replaced_rollout: intent.replaced_rollout.clone(), ..group };
        let survey = group.survey(is_version_named)?;
        survey.notes.iter().for_each(|note| cluster.note(note));
        let current = present.settings.pins(survey.first_package_beside(&present.settings.extra_packages()));
        let package = edits.packages.first().unwrap_or(&current.own.package);
        let changes_settings = is_edited || edits.are_values_swapped;
        let wanted_versions =
            wanted_versions::resolve(intent, subject, changes_settings, (package, &current, survey.manager()), cluster)
                .await?;
        let mut versions =
            wanted_versions::version_settings(&wanted_versions, &recipe, survey.manager(), cluster).await?;
        versions.retain(|key, _| !edits.values.contains_key(key));
        recipe.set(&versions)?;

        let hops = hops_of(&base, &recipe, edits, package);
        let group = group.without_members_in_trouble(&hops, &current);
        let survey = group.survey(is_version_named)?;
        let request = VersionInputs {
            group: &group,
            survey: &survey,
            current: &current,
            packages: &edits.packages,
            wanted_versions: &wanted_versions,
            changes_settings: is_edited || !versions.is_empty(),
        };
        let decision = CheckedVersions::make(&Facts { request, hops: &hops, allows_one_way: intent.allows_one_way })?;
        warn_of(&base, &decision, &hops, cluster);
        let installed: Vec<_> = answers.iter().filter_map(|node| node.package(package)).collect();
        let version = package_version(&installed, &decision.choice.pins.own.version);
        let upgrade = v1::PackageUpgrade { version, named: decision.is_named };
        let mut plan = outline(&base, &decision, &wanted_versions, &recipe);
        plan.members = Some(versions_of(&survey, package));
        let edition = edition_of(&base, recipe, &decision, edits)?;
        let changes = edition.iter().flat_map(|edition| present.changes_in(&edition.recipe));
        plan.setting_changes =
            changes.map(|SettingChange { key, from, to }| v1::SettingChange { key, from, to }).collect();
        let excess = decision.excess.or_else(|| excess_of_release(&base, edition.as_ref()));
        let mut planning = Self {
            base,
            edition,
            upgrade,
            excess,
            plan,
            group,
            choice: decision.choice,
            is_version_named,
            related_groups: intent.related_groups.clone(),
            query,
            package_plans: None,
        };
        planning.follow_hops_of_moved_groups(is_version_named || intent.allows_one_way, cluster).await?;
        Ok(planning)
    }

    /// ORDER: this precedes the new release, whose manifest must say that there is no way back.
    async fn follow_hops_of_moved_groups<C: Cluster>(
        &mut self,
        has_consent: bool,
        cluster: &C,
    ) -> Result<(), C::Error> {
        let may_replace = self.is_version_named || self.group.replaced_rollout.is_some();
        let may_start = !self.is_up_to_date() && (may_replace || !self.group.is_rolling);
        let Some(query) = self.plan_query(Vec::new()).filter(|_| may_start) else { return Ok(()) };
        let answers = cluster.inspect(query).await?;
        // Only a new release can get that mark.
        let has_consent = has_consent && (self.edition.is_some() || self.plan.one_way);
        if moved_groups::check_hops(&self.base.subject.name, &answers, has_consent, cluster).await? {
            self.plan.one_way = true;
            self.excess.get_or_insert(Excess::OneWay);
            self.edition.iter_mut().for_each(|edition| edition.recipe.set_one_way(true));
        }
        self.package_plans = Some(answers);
        Ok(())
    }

    /// Whether every member runs a release with the chosen versions.
    pub fn is_up_to_date(&self) -> bool {
        self.choice.is_up_to_date
    }
}

/// Asks for `packages`, or else for those of the release.
fn query_for(base: &Base, packages: &[String]) -> v1::InventoryQuery {
    let recipe = &base.release.recipe;
    let mut packages = packages.to_vec();
    if packages.is_empty() {
        let own = recipe.settings.own_package();
        packages = own.map_or_else(|| recipe.pack().adoption_rules().packages, |own| vec![own.to_owned()]);
        packages.extend(recipe.settings.extra_packages());
    }
    v1::InventoryQuery { group: base.subject.name.to_string(), packages, ..v1::InventoryQuery::default() }
}

/// A copy has the logged hops of its base, so every host plans it alike. Any other release has those of the host's pack.
fn hops_of(base: &Base, recipe: &Recipe, edits: &Edits, package: &str) -> Hops {
    let Subject { name, group, stored, .. } = &base.subject;
    let logged = stored.record(&base.release.ident).filter(|record| edits.is_empty() && !record.hops.is_empty());
    Hops {
        group: name.to_string(),
        package: package.to_owned(),
        rules: logged
            .map_or_else(|| recipe.pack().hops(), |record| record.hops.iter().cloned().map(hop_from_wire).collect()),
        tried_series: recipe.pack().adoption_rules().tried_series,
        finalized: bare_release(&group.finalized).map(|release| release.version().to_owned()),
    }
}

fn edition_of(
    base: &Base,
    mut recipe: Recipe,
    decision: &CheckedVersions,
    edits: &Edits,
) -> Result<Option<Edition>, RecipeError> {
    let choice = &decision.choice;
    if choice.is_up_to_date || choice.keeps_release {
        return Ok(None);
    }
    recipe.set_one_way(decision.is_one_way);
    recipe.settings.pin(&choice.pins)?;
    Ok(Some(Edition {
        base: base.release.recipe.clone(),
        recipe,
        package: base.release.ident.package().clone(),
        pins: choice.pins.clone(),
        has_edits: !edits.is_empty(),
    }))
}

fn excess_of_release(base: &Base, edition: Option<&Edition>) -> Option<Excess> {
    if !base.release.recipe.has_manifest_pins() {
        Some(Excess::OldForm)
    } else if base.changes_a_member || edition.is_some_and(|edition| edition.has_edits) {
        Some(Excess::OtherHooks)
    } else {
        edition.is_some_and(|edition| edition.renames_a_package() != Ok(false)).then_some(Excess::OtherPackage)
    }
}

fn warn_of(base: &Base, decision: &CheckedVersions, hops: &Hops, cluster: &impl Cluster) {
    let choice = &decision.choice;
    if let Some(rollout) = &base.abandoned_rollout {
        cluster.note(&format!(
            "note: {rollout} has not brought its hooks and settings to all members; this upgrade builds on {}",
            base.release.ident
        ));
    } else if base.changes_a_member {
        cluster.note(&format!(
            "note: only some members have the hooks and settings of {}; this upgrade brings them to all",
            base.release.ident
        ));
    }
    if let Some(untried) = hops.untried(&choice.pins.own).filter(|_| decision.is_one_way) {
        cluster.note(&format!("warning: {untried}"));
    }
    choice.phased.lines().for_each(|line| cluster.note(&line));
    cluster.warn_of(&choice.passed_over);
    let unwell = base.subject.group.members.iter().filter_map(|member| match member.health() {
        Health::Critical => Some((member.node_name.as_str(), "its health is critical".to_owned())),
        Health::Unknown => Some((member.node_name.as_str(), "its health is unknown".to_owned())),
        _ => None,
    });
    cluster.warn_of(&unwell.collect());
}

/// The plan of a group that needs no rollout.
fn outline(
    base: &Base,
    decision: &CheckedVersions,
    wanted_versions: &WantedVersions,
    recipe: &Recipe,
) -> v1::UpgradePlan {
    let Subject { name, group, revision, .. } = &base.subject;
    let choice = &decision.choice;
    let pin = |Pin { package, version, platforms }| v1::PackagePin {
        names: vec![package],
        version,
        platforms: platforms.into_iter().collect(),
    };
    let away = group.members.iter().filter(|member| !is_present(member));
    v1::UpgradePlan {
        revision: *revision,
        group: name.to_string(),
        verdict: if choice.may_be_installed { UpgradeVerdict::UpToDate } else { UpgradeVerdict::Waiting }.into(),
        target: base.release.ident.to_string(),
        pins: choice.pins.all().cloned().map(pin).collect(),
        summary: choice.text()
            + if matches!(wanted_versions, WantedVersions::Proven(proven) if proven.is_waived) {
                WAIVED_AGE
            } else {
                ""
            },
        one_way: decision.is_one_way,
        next: decision.next.clone().map(|next| next.0).unwrap_or_default(),
        can_finalize: !choice.moves.is_empty() && !recipe.pack().text("hooks/finalize").is_empty(),
        from_group: if let WantedVersions::Proven(proven) = wanted_versions {
            proven.group.clone()
        } else {
            String::new()
        },
        skipped_nodes: group.left_out_nodes.clone(),
        away_nodes: away.map(|member| member.node_name.clone()).collect(),
        out_nodes: choice.out_and_behind.clone(),
        ..v1::UpgradePlan::default()
    }
}

/// `package` is the installed one, which a successor may replace in the pins.
fn versions_of(survey: &Survey<'_>, package: &str) -> v1::UpgradeMembers {
    let members = survey.machines.iter().filter_map(|machine| {
        let installed = machine.inventory.package(package)?;
        Some(v1::MemberVersions {
            node_name: machine.member.name.clone(),
            platform: machine.inventory.platform.clone(),
            installed: installed.version.clone(),
            offered: installed.offered.clone(),
            phased: installed.phased.clone().unwrap_or_default(),
            stale_units: machine.inventory.stale_units.clone(),
        })
    });
    v1::UpgradeMembers { values: members.collect() }
}
