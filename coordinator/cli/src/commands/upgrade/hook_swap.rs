//! The first part of an upgrade: gives a group the fixes of its pack, another built-in pack, or a new check or drain,
//! before the next drain.
//!
//! It is a rollout to a release with the present packages. The agents take that without a turn.

use std::collections::BTreeSet;

use rollcall_ident::{GroupName, ReleaseIdent};
use rollcall_planning::upgrade::{Base, Edits};
use rollcall_planning::{Cluster as _, PackRelease, bare_release};
use rollcall_proto::v1;
use rollcall_release::recipes::{PackDraft, Recipe, VERSION};

use super::{UpgradeArgs, pack_change};
use crate::commands::adopt::{SCHEDULED_ROLLBACKS, USER_SETTING, policy_text};
use crate::display::view::{GroupView, MemberView};
use crate::flows::guided::{announce, changes_text, declare_group, say};
use crate::flows::live::{self, Patience};
use crate::input::args::{ReadArgs, WriteArgs};
use crate::input::failure::{Exit, Failure};
use crate::remote::app::App;
use crate::remote::client::{rollouts, stores};
use crate::remote::store::{Draft, upload};
use crate::remote::{groups, rollouts};

/// What has become of the swap.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Swap {
    /// The group keeps its hooks.
    None,
    /// Only a step can replace them, so a new release has the new ones.
    WithStep,
    /// A dry run has shown it.
    Planned,
    Done,
    /// This rollout waits for an approval or for the end of a freeze, and the command does not.
    Waits(String),
}

impl Swap {
    /// Whether a rollout of its own brings the hooks, or would.
    pub fn is_separate(&self) -> bool {
        !matches!(self, Self::None | Self::WithStep)
    }
}

/// Whether the options change the group's check or drain, and no package. A group without packages has nothing but guards.
pub(super) fn changes_guards(base: &Base, edits: &Edits) -> Result<bool, Failure> {
    let present = &base.release.recipe;
    if edits.values.is_empty() {
        return Ok(false);
    }
    let mut wanted = present.with_pack(edits.pack.as_ref().unwrap_or(present.pack()))?;
    wanted.set(&edits.values)?;
    if base.release.ident.is_unpackaged() {
        return Ok(!present.changes_in(&wanted).is_empty());
    }
    let (old, new) = (&present.settings, &wanted.settings);
    Ok(present.has_manifest_pins()
        && old.guards() != new.guards()
        && old.manifest_pins().ok() == new.manifest_pins().ok())
}

/// Swaps the hooks, if the group's pack or its guards have changed. `may_start`: the caller may start any rollout of the group.
pub(super) async fn run(
    base: &Base,
    edits: &Edits,
    may_start: bool,
    args: &UpgradeArgs,
    app: &App,
) -> Result<Swap, Failure> {
    let name = &base.subject.name;
    let present = &base.release.recipe;
    let mut recipe = present.with_pack(edits.pack.as_ref().unwrap_or(present.pack()))?;
    let is_changed = present.has_older_hooks() || recipe.pack() != present.pack() || changes_guards(base, edits)?;
    // Only an option tries a swap again that somebody has just stopped.
    if !is_changed || (edits.is_empty() && base.abandoned_rollout.is_some()) {
        return Ok(Swap::None);
    }
    if edits.is_empty() && !(may_start && may_publish(base, app).await?) {
        let who = if may_start { "a publisher" } else { "an admin" };
        app.output.note(&format!("note: {name} keeps its older hooks until {who} runs `rollcall upgrade {name}`"));
        return Ok(Swap::None);
    }
    if recipe.pack().name != present.pack().name {
        if !recipe.pack().is_built_in() && !base.release.ident.is_unpackaged() {
            return Ok(Swap::WithStep);
        }
        if args.roll.write.expected_revision.is_some() {
            return Err(Failure::Usage("a change of the pack takes no --expected-revision".to_owned()));
        }
        if let Some(why) = pack_change::obstacle(&base.release, &recipe)? {
            return Err(pack_change::refusal(&base.subject, &recipe.pack().name, &why));
        }
        if !edits.values.contains_key(USER_SETTING) {
            pack_change::choose_user(&base.subject, &mut recipe, app).await?;
        }
    } else if args.roll.write.expected_revision.is_some() {
        // The caller has decided about the group as it is now, and a swap would change it.
        return Ok(Swap::WithStep);
    }
    swap(base, recipe, edits, args, app).await
}

/// Offers the stored release again, which needs the rights of an upload.
async fn may_publish(base: &Base, app: &App) -> Result<bool, Failure> {
    let v1::StoredRelease { ident, digest, size_bytes, format, contents, .. } =
        base.subject.stored.record(&base.release.ident).cloned().unwrap_or_default();
    let offer = Some(v1::ReleaseOffer { ident, digest, size_bytes, format, contents, ..v1::ReleaseOffer::default() });
    let request = v1::CheckUploadRequest { offer };
    match app.client.call(request, async |channel, request| stores(channel).check_upload(request).await).await {
        Err(failure) if failure.is_refusal("role_missing") || failure.is_refusal("group_not_allowed") => Ok(false),
        checked => checked.map(|_| true),
    }
}

async fn swap(
    Base { subject, release: base, .. }: &Base,
    mut recipe: Recipe,
    edits: &Edits,
    args: &UpgradeArgs,
    app: &App,
) -> Result<Swap, Failure> {
    let name = &subject.name;
    let group = GroupView::from(subject.group.clone());
    let pack = recipe.pack().clone();
    let is_other_pack = pack.name != base.recipe.pack().name;
    let has_other_code = base.recipe.has_older_hooks() || pack != *base.recipe.pack();
    let without_swap = |why: String| {
        if is_other_pack {
            return Err(pack_change::refusal(subject, &pack.name, &why));
        }
        app.output.note(&match (base.ident.is_unpackaged(), has_other_code) {
            (true, _) => format!("note: {name} can't swap its hooks now, because {why}"),
            (false, true) => {
                format!("note: {name} gets the newer hooks of its pack only with a restart, because {why}")
            }
            (false, false) => format!("note: {name} may get its new check or drain only with a restart, because {why}"),
        });
        Ok(Swap::WithStep)
    };
    // The new hooks may need a setting. One that changes the packages waits for the upgrade itself.
    let mut with_settings = recipe.clone();
    with_settings.set(&edits.values)?;
    if with_settings.settings.manifest_pins().ok() == recipe.settings.manifest_pins().ok() {
        recipe = with_settings;
    }
    // A wrong check fails on every member, and each member tries the new one itself.
    let may_be_unhealthy = recipe.settings.guards() != base.recipe.settings.guards() || base.ident.is_unpackaged();
    if recipe.settings.get(VERSION).is_empty() && !base.ident.is_unpackaged() {
        return without_swap("its release names no package version".to_owned());
    } else if let Some(why) = obstacle(&group, base, may_be_unhealthy, app).await? {
        return without_swap(why);
    }
    recipe.set_one_way(false);
    let (draft, write) =
        (Draft::open(PackDraft::of_same_packages(&recipe, &base.ident)?)?, args.roll.write.for_follow_up());
    let planned = upload(app, &draft.release, true, &write).await?.ident;
    // The version stays, so the peers' guard against downgrades has nothing to judge.
    let upgrade = Some(v1::PackageUpgrade { version: None, named: true });
    let plan = rollouts::fetch_plan(name, planned.to_string(), upgrade.clone(), &ReadArgs::default(), app).await?;
    let config_of = |release: &str| release.parse::<ReleaseIdent>().ok().and_then(|release| release.config());
    let mut releases = group.members.iter().filter_map(|member| member.release.as_deref());
    if releases.any(|release| config_of(release) != config_of(&plan.item.target)) {
        return without_swap("some members lack its configuration".to_owned());
    }
    let mut policy = if is_other_pack { pack.adoption_rules().policy } else { toml::Table::new() };
    let goes_back = group.policy.scheduled_rollbacks;
    if is_other_pack && pack.adoption_rules().holds_data && goes_back == Some(true) {
        policy.insert(SCHEDULED_ROLLBACKS.to_owned(), false.into());
    }
    let heading = match (has_other_code, is_other_pack) {
        (false, _) => "These settings change:".to_owned(),
        (true, true) => format!("The pack {} has other hooks than {name}.", pack.name),
        (true, false) => format!("The pack {} has newer hooks than {name}.", pack.name),
    };
    let changes = changes_text(&heading, &base.recipe.changes_in(&draft.written.recipe));
    args.roll.consent.show(&(changes + &policy_text(&policy, app.output.page())), app)?;
    if !args.roll.consent.ask(&format!("Swap the hooks of {name}? Nothing is restarted."))? {
        say(&format!("dry run: {name} would first swap its hooks, without a restart"), app)?;
        return Ok(Swap::Planned);
    }
    let stored = upload(app, &draft.release, false, &write).await?;
    let mut revision = plan.revision;
    // CRASH: the policy comes first, because a second run finds no other pack once the swap has begun.
    if !policy.is_empty() {
        revision = declare_group(name, base.ident.package(), &policy, &write, app).await?;
    }
    let options = Some(WriteArgs { expected_revision: Some(revision), ..write }.into_wire());
    let (group, target) = (name.to_string(), stored.ident.to_string());
    let request = v1::StartRolloutRequest { group, target, digest: stored.digest, options, upgrade };
    let started = app.client.call(request, async |channel, request| rollouts(channel).start(request).await).await?;
    let started = announce(started, app)?;
    let waits_on = |reason: &str| started.waiting_on.as_ref().is_some_and(|it| it.reason == reason);
    if (waits_on("frozen") && args.all) || ((waits_on("frozen") || waits_on("approval")) && !args.roll.is_watched()) {
        return Ok(Swap::Waits(started.rollout_id));
    }
    watch(name, &started.rollout_id, &stored.ident, app).await.map(|()| Swap::Done)
}

async fn watch(name: &GroupName, id: &str, target: &ReleaseIdent, app: &App) -> Result<(), Failure> {
    let subject = id.parse().map_err(|_| Failure::incomplete_answer("the rollout's id"))?;
    if live::watch_within_command(&subject, Patience::default(), app).await? != Exit::Done {
        return Err(Failure::Failed(format!(
            "{id} still swaps the hooks; run `rollcall upgrade {name}` again afterwards"
        )));
    }
    let members = groups::fetch(name.as_str(), &ReadArgs::default(), app).await?.item.members;
    let lacks = |member: &&MemberView| member.release.as_deref().and_then(bare_release).as_ref() != Some(target);
    let later: Vec<&str> = members.iter().filter(lacks).map(|member| member.node_name.as_str()).collect();
    let except = if later.is_empty() {
        String::new()
    } else {
        format!(", except on {}, which can follow when back", later.join(", "))
    };
    say(&format!("{name} has the new hooks{except}; nothing was restarted\n"), app).map(drop)
}

/// Why a rollout to new hooks would give a member a turn, or replace other work.
async fn obstacle(
    group: &GroupView,
    base: &PackRelease,
    may_be_unhealthy: bool,
    app: &App,
) -> Result<Option<String>, Failure> {
    let named = |is_it: &dyn Fn(&MemberView) -> bool| {
        group.members.iter().find(|member| is_it(member)).map(|member| member.node_name.clone())
    };
    if let Some(node) = named(&|member| member.pack.is_none()) {
        return Ok(Some(format!("{node} has not reported its pack")));
    } else if let Some(node) = named(&|member| member.drift.is_some()) {
        return Ok(Some(format!("{node} has drifted from its release")));
    }
    if !may_be_unhealthy && named(&|member| member.health == "healthy").is_none() {
        return Ok(Some("no member is healthy, so none can check them".to_owned()));
    }
    let mut others: BTreeSet<_> = group.members.iter().filter_map(|it| bare_release(it.release.as_deref()?)).collect();
    others.remove(&base.ident);
    // A swap that some member has refused is replaced by the next.
    if let Some(id) = group.active_rollout_id.as_ref().filter(|_| others.is_empty()) {
        return Ok(Some(format!("{id} is active")));
    }
    for release in others {
        let pins = app
            .release(&release)
            .await
            .ok()
            .and_then(Result::ok)
            .and_then(|it| it.recipe.settings.manifest_pins().ok());
        if pins.is_none() || pins != base.recipe.settings.manifest_pins().ok() {
            return Ok(Some("its members run different versions".to_owned()));
        }
    }
    Ok(None)
}
