//! Groups.

use prost::Message as _;
use rollcall_proto::v1;
use rollcall_rollout::{Group, GroupPatch, Policy, PolicyPatch, State, UpdateCondition};

use super::assignment::assignment;
use super::policy::{one_of, policy, policy_patch};
use super::rollout::waiting_of;
use super::secrets::{key_with_mask, mask_config};
use super::window::{window, windows};
use super::{FieldError, member, optional, required};

/// Parses the group declaration of a request.
///
/// # Errors
/// Names the first invalid field.
pub fn group_patch(spec: Option<v1::GroupSpec>) -> Result<GroupPatch, FieldError> {
    let v1::GroupSpec { name, package, channel, update_condition, policy, windows, config } =
        spec.ok_or_else(|| FieldError::new("spec", "is missing"))?;
    Ok(GroupPatch {
        name: required("name", &name)?,
        package: package.map(|package| required("package", &package)).transpose()?,
        channel: channel.map(|channel| optional("channel", &channel)).transpose()?,
        update_condition: one_of("update_condition", update_condition, "latest, track-channel")?,
        policy: policy.map_or_else(|| Ok(PolicyPatch::default()), policy_patch)?,
        config: config.map(group_config).transpose()?,
        windows: windows.map(|list| list.values.into_iter().map(window).collect()).transpose()?,
    })
}

/// BOUND: the configuration is sent with orders and stored in each snapshot.
const MAX_CONFIG_BYTES: usize = 64 * 1024;

/// Validates the configuration for hooks. Returns `None` if it is empty.
fn group_config(text: String) -> Result<Option<String>, FieldError> {
    if text.len() > MAX_CONFIG_BYTES {
        return Err(FieldError::new(
            "config",
            format!("takes {} bytes; at most {MAX_CONFIG_BYTES} are allowed", text.len()),
        ));
    }
    let table: toml::Table =
        text.parse().map_err(|error| FieldError::new("config", format!("isn't TOML: {}", one_line(&error))))?;
    if let Some(key) = key_with_mask(&table) {
        let problem = format!("has the mask *** in place of a secret in {key:?}; write the secret itself");
        return Err(FieldError::new("config", problem));
    }
    Ok((!table.is_empty()).then_some(text))
}

fn one_line(error: &toml::de::Error) -> String {
    error.message().replace('\n', "; ")
}

/// Converts a group with its members. The secrets of its configuration are masked.
pub fn group(state: &State, group: &Group) -> v1::Group {
    let active = state.active_rollout(&group.name);
    let name_of = |id| state.nodes().get(id).map(|node| node.name.to_string());
    let config = group.config_text().cloned().unwrap_or_default();
    let masked = mask_config(&config);
    v1::Group {
        config_masked: masked.is_some(),
        spec: Some(group_spec(group, masked.unwrap_or(config))),
        target: group.target.as_ref().map(ToString::to_string).unwrap_or_default(),
        active_rollout_id: group.active_rollout.map(|id| id.to_string()).unwrap_or_default(),
        members: state.members(group).map(|(node, service)| member(Some(group), node, service)).collect(),
        modified_revision: group.modified_revision.0,
        waiting_on: active.and_then(|rollout| waiting_of(state, rollout)),
        left_out_nodes: group.left_out.keys().filter_map(name_of).collect(),
        typical_step_ms: group.typical_step.map(|step| step.0),
        assignment: group.assignment.as_deref().map(assignment),
        proposed_assignment: group.proposed_assignment.as_deref().map(assignment),
        omitted_members: 0,
        trouble: rollcall_rollout::trouble_in(state, group).unwrap_or_default(),
        outage_ended_at: group.outage_ended_at.map(super::moment),
        finalized: group.finalized.as_ref().map(ToString::to_string).unwrap_or_default(),
        unfinalized: state.unfinalized_release(group).map(|it| it.bare().to_string()).unwrap_or_default(),
    }
}

/// Converts the declaration of a group. Every field is set.
fn group_spec(group: &Group, config: String) -> v1::GroupSpec {
    v1::GroupSpec {
        name: group.name.to_string(),
        package: Some(group.package.to_string()),
        channel: Some(group.channel.as_ref().map(ToString::to_string).unwrap_or_default()),
        update_condition: Some(group.update_condition.to_string()),
        policy: Some(policy(&group.policy)),
        windows: Some(v1::WindowList { values: windows(group) }),
        config: Some(config),
    }
}

/// Sets every absent field except `package` to its default at this feature level.
pub fn with_defaults(spec: &v1::GroupSpec, level: u32) -> v1::GroupSpec {
    let mut complete = v1::GroupSpec {
        name: String::new(),
        package: None,
        channel: Some(String::new()),
        update_condition: Some(UpdateCondition::Latest.to_string()),
        policy: Some(policy(&Policy::default_at(level))),
        windows: Some(v1::WindowList::default()),
        config: Some(String::new()),
    };
    // A protobuf merge overwrites the fields that are present and appends to lists, which are all empty by default.
    complete.merge(spec.encode_to_vec().as_slice()).expect("a message decodes from its own encoding");
    complete
}
