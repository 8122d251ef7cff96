//! `rollcall group apply`: sends a group file and reports what it changed.

use std::path::PathBuf;

use clap::Args;
use rollcall_proto::v1;
use serde::Serialize;

use crate::commands::group::settings;
use crate::display::group_file::{self, Change, changes};
use crate::display::view::{AssignmentView, At, EffectsView, GroupView, StartView};
use crate::flows::effects::show_with_effects;
use crate::flows::guided::assign;
use crate::flows::similar_channel::warn_of_similar;
use crate::input::args::{Format, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::input::maintenance::time_zone_warning;
use crate::remote::app::App;
use crate::remote::client::{access, groups};
use crate::remote::groups;

/// The arguments of `group apply`.
#[derive(Debug, Args)]
pub struct ApplyArgs {
    /// The group's TOML file; - reads from stdin
    #[arg(long, short, value_name = "FILE")]
    file: PathBuf,
    /// Show what would change, and write nothing
    #[arg(long)]
    dry_run: bool,
    /// Reset everything that the file omits to its default, including channel, windows and config
    #[arg(long)]
    replace: bool,
    /// Let operators start rollouts although the group's machines host peers; this makes them admins in effect
    #[arg(long, value_name = "BOOL", num_args = 0..=1, require_equals = true, default_missing_value = "true")]
    #[arg(conflicts_with = "dry_run")]
    allow_operators: Option<bool>,
    #[command(flatten)]
    write: WriteArgs,
}

#[derive(Debug, Serialize)]
struct AppliedView {
    #[serde(flatten)]
    group: GroupView,
    dry_run: bool,
    created: bool,
    changes: Vec<Change>,
    /// Keys that the file omits and that `--replace` would reset.
    kept_keys: Vec<String>,
    /// Settings that won't work as expected.
    warnings: Vec<String>,
    started_rollout_id: Option<String>,
    /// The target of the rollout that started, or would start.
    started_target: Option<String>,
    #[serde(flatten)]
    start: StartView,
    /// `--allow-operators` follows, and may change the group's rights.
    #[serde(skip)]
    sets_rights: bool,
}

/// The group before the change, if it existed, and the peer's answer.
type BeforeAndAfter = (Option<GroupView>, v1::ApplyGroupResponse);

/// Runs the command.
pub async fn run(ApplyArgs { file, dry_run, replace, allow_operators, write }: ApplyArgs, app: &App) -> Outcome {
    let (spec, members) = group_file::load(&file)?;
    let members = check_members(members, &write, app).await?;
    settings::check_config(&spec, app).await?;
    let windows = spec.windows.iter().flat_map(|list| &list.values);
    for warning in windows.filter_map(|window| time_zone_warning(&window.time_zone)) {
        app.output.note(&warning);
    }
    let options = Some(write.clone().into_wire());
    let outcome =
        if dry_run { preview(&spec, options, replace, app).await } else { apply(&spec, options, replace, app).await };
    warn_of_similar(spec.channel(), &outcome, app).await;
    let (mut before, mut response) = outcome?;
    let mut group = GroupView::from(response.group.ok_or_else(|| Failure::incomplete_answer("the group"))?);
    if let Some(before) = &mut before {
        before.assignment.clone_from(&group.assignment);
    }
    // A dry run can't assign to a group that does not exist.
    if let Some(request) = members.filter(|_| !dry_run || before.is_some()) {
        let assigned = assign(v1::AssignRequest { dry_run, ..request }, write.for_follow_up(), app).await;
        let assigned = assigned.inspect_err(|_| app.output.note("everything but [members] was applied"))?;
        if assigned.nodes.is_empty() && assigned.group.assignment.is_some() {
            app.output
                .note("warning: [members] selects no node yet; `rollcall node list -o wide` shows names and labels");
        }
        (response.revision, group.assignment) = (assigned.revision, assigned.group.assignment);
    }
    let item = AppliedView {
        dry_run,
        created: before.is_none(),
        kept_keys: if replace || before.is_none() { Vec::new() } else { kept_keys(&spec, &group, app).await },
        changes: before.map(|before| changes(&before, &group)).unwrap_or_default(),
        started_rollout_id: Some(response.started_rollout_id).filter(|id| !id.is_empty()),
        started_target: response.started.as_ref().map(|started| started.target.clone()),
        start: response.started.into(),
        warnings: response.warnings,
        sets_rights: allow_operators.is_some(),
        group,
    };
    show(&At { revision: response.revision, item }, &response.effects.into(), app)?;
    if let Some(allow) = allow_operators {
        let request =
            v1::AllowOperatorsRequest { group: spec.name, allow, options: Some(write.for_follow_up().into_wire()) };
        app.client.call(request, async |channel, request| access(channel).allow_operators(request).await).await?;
        app.output.note(&format!(
            "  {} may start rollouts on its machines that host peers",
            if allow { "operators" } else { "only admins" }
        ));
    }
    Ok(Exit::Done)
}

/// Returns `[members]` unless the group has it already, so that an operator can apply a file that repeats it. A refusal
/// comes before anything is written.
async fn check_members(
    members: Option<v1::AssignRequest>,
    write: &WriteArgs,
    app: &App,
) -> Result<Option<v1::AssignRequest>, Failure> {
    let Some(request) = members else { return Ok(None) };
    let group = groups::find(&request.group, app).await?;
    if !AssignmentView::is_changed_by(group.as_ref().and_then(|group| group.item.assignment.as_ref()), &request) {
        return Ok(None);
    }
    match assign(v1::AssignRequest { dry_run: true, ..request.clone() }, write.for_follow_up(), app).await {
        Err(failure) if !failure.is_refusal("unknown_group") => Err(failure),
        _ => Ok(Some(request)),
    }
}

async fn apply(
    spec: &v1::GroupSpec,
    options: Option<v1::WriteOptions>,
    replace: bool,
    app: &App,
) -> Result<BeforeAndAfter, Failure> {
    let before = groups::find(&spec.name, app).await?.map(|found| found.item);
    let request = v1::ApplyGroupRequest { spec: Some(spec.clone()), options };
    let response = app.client.call(request, async |channel, request| {
        if replace { groups(channel).replace(request).await } else { groups(channel).apply(request).await }
    });
    Ok((before, response.await?))
}

async fn preview(
    spec: &v1::GroupSpec,
    options: Option<v1::WriteOptions>,
    replace: bool,
    app: &App,
) -> Result<BeforeAndAfter, Failure> {
    let request = v1::PreviewGroupRequest { spec: Some(spec.clone()), options, replace };
    let v1::PreviewGroupResponse { revision, current, group, started, warnings } =
        app.client.call(request, async |channel, request| groups(channel).preview(request).await).await?;
    let before = current.map(|spec| v1::Group { spec: Some(spec), ..v1::Group::default() }.into());
    Ok((before, v1::ApplyGroupResponse { revision, group, started, warnings, ..Default::default() }))
}

/// Finds what `--replace` would reset. This is only a hint, so it is empty if the peer cannot tell.
async fn kept_keys(spec: &v1::GroupSpec, group: &GroupView, app: &App) -> Vec<String> {
    let replaced = preview(spec, None, true, app).await.ok().and_then(|(_, response)| response.group);
    let replaced = replaced.map(|replaced| GroupView { assignment: group.assignment.clone(), ..replaced.into() });
    replaced.into_iter().flat_map(|replaced| changes(group, &replaced)).map(|change| change.key).collect()
}

/// A real apply prints one line on stdout, which scripts read, and the details on stderr.
fn show(view: &At<AppliedView>, effects: &EffectsView, app: &App) -> Result<(), Failure> {
    let At { revision, item } = view;
    let (name, details) = (&item.group.name, item.details().join("\n"));
    if item.dry_run {
        let text = format!("dry run for group {name} at revision {revision}\n{details}");
        return show_with_effects(view, &text, effects, &[], app);
    }
    let started = item.started_rollout_id.as_ref().map(|id| format!("; it started rollout {id}")).unwrap_or_default();
    let named = item.started_rollout_id.as_deref().map(|id| item.start.named(id)).unwrap_or_default();
    show_with_effects(view, &format!("group {name} applied at revision {revision}{started}"), effects, &named, app)?;
    if app.output.format() == Format::Table && !details.is_empty() {
        app.output.note(&details);
    }
    Ok(())
}

impl AppliedView {
    fn details(&self) -> Vec<String> {
        let mut lines: Vec<_> = self.changes.iter().map(|change| format!("  {change}")).collect();
        if self.created {
            lines
                .push(if self.dry_run { "  the group would be created" } else { "  the group was created" }.to_owned());
        } else if lines.is_empty() && !self.sets_rights {
            lines.push(if self.dry_run { "  nothing would change" } else { "  nothing changed" }.to_owned());
        }
        if !self.kept_keys.is_empty() {
            lines.push(format!("not in the file, but kept (--replace resets them): {}", self.kept_keys.join(", ")));
        }
        if let Some(target) = self.started_target.as_ref().filter(|_| self.dry_run) {
            lines.push(format!("a rollout to {target} would start"));
        }
        lines.extend(self.start.notes(self.started_rollout_id.as_deref().unwrap_or("that rollout")));
        lines.extend(self.warnings.iter().map(|warning| format!("warning: {warning}")));
        lines
    }
}
