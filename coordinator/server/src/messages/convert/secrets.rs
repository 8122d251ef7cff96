//! Masks the secrets of configurations, scripts and reasons, and puts them back for a caller with the right.
//!
//! # Invariants
//! - Every conversion masks. An answer has a secret only if its service calls a `reveal` function.
//! - No masked value comes back as a secret, so a client can't destroy one by writing what it has read.

use std::sync::Arc;

use rollcall_ident::{MASK, RolloutId, has_masked_secret, is_secret_setting, mask_arguments, mask_secrets};
use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;
use rollcall_rollout::{Job, Proof, State};
use toml::{Table, Value};

/// Gives a group its whole configuration, if the caller may read that.
pub fn reveal_config(mut shown: v1::Group, state: &State, proof: Proof) -> v1::Group {
    if let Some(spec) = shown.spec.as_mut().filter(|_| shown.config_masked)
        && let Some(group) = spec.name.parse().ok().and_then(|name| state.groups().get(&name))
        && state.may_read_config(proof, &group.name)
    {
        spec.config = group.config_text().cloned();
        shown.config_masked = false;
    }
    shown
}

/// Gives a run its whole command and script, if the caller may read them. Its summary and its title stay masked.
pub fn reveal_command(mut shown: v1::Rollout, state: &State, proof: Proof) -> v1::Rollout {
    if let Some(job) = shown.rollout_id.parse().ok().and_then(|id| readable_run(state, id, proof)) {
        reveal_job(&mut shown, &job);
    }
    shown
}

/// The job of the run with this id, if the caller may read its secrets.
pub fn readable_run(state: &State, id: RolloutId, proof: Proof) -> Option<Arc<Job>> {
    let task = state.tasks().get(&id)?;
    (task.kind.is_run() && state.may_read_command(proof, task)).then(|| task.target.clone())
}

/// Like [`reveal_command`], with a job from [`readable_run`].
pub fn reveal_job(shown: &mut v1::Rollout, job: &Job) {
    let kind = shown.task.as_mut().and_then(|task| task.job.as_mut()?.kind.as_mut());
    let (Some(run), Some(Kind::Run(wire) | Kind::RunNow(wire))) = (job.run(), kind) else { return };
    wire.arguments.clone_from(&run.arguments);
    if !wire.script.is_empty() {
        wire.script.clone_from(&run.script);
    }
    for note in shown.notes.iter_mut().filter(|note| note.kind == "command") {
        note.text = job.whole_description();
    }
}

/// A person's reason, or nothing. Version 0.7 has stored it with its secrets, and no caller gets those back.
pub fn masked_reason(reason: Option<&str>) -> String {
    reason.map(mask_secrets).unwrap_or_default()
}

/// A script without a secret keeps its bytes, even if they are not UTF-8.
pub(super) fn mask_script(script: &[u8]) -> Vec<u8> {
    let text = String::from_utf8_lossy(script);
    let masked = mask_secrets(&text);
    if masked == text { script.to_vec() } else { masked.into_bytes() }
}

/// The configuration without its secrets, or `None` if it has none. It then lacks its comments too.
pub(super) fn mask_config(text: &str) -> Option<String> {
    let Ok(whole) = text.parse::<Table>() else { return Some(String::new()) };
    let mut masked = whole.clone();
    masked.iter_mut().for_each(|(key, value)| mask_value(value, is_secret_setting(key)));
    let has_secret_in_comment =
        || text.lines().filter_map(|line| line.split_once('#')).any(|(_, rest)| mask_secrets(rest) != rest);
    // As text, because `nan` is not equal to itself.
    let masked = masked.to_string();
    (masked != whole.to_string() || has_secret_in_comment()).then_some(masked)
}

fn mask_value(value: &mut Value, is_secret: bool) {
    match value {
        Value::Table(table) => {
            table.iter_mut().for_each(|(key, inner)| mask_value(inner, is_secret || is_secret_setting(key)));
        }
        Value::Array(items) => match as_arguments(items).filter(|_| !is_secret) {
            Some(arguments) => *items = mask_arguments(&arguments).into_iter().map(Value::String).collect(),
            None => items.iter_mut().for_each(|item| mask_value(item, is_secret)),
        },
        Value::String(text) if !is_secret || text.is_empty() => *text = mask_secrets(text),
        Value::String(_) | Value::Integer(_) if is_secret => *value = MASK.into(),
        _ => {}
    }
}

/// The first key that has the mask in place of a secret.
pub(super) fn key_with_mask(table: &Table) -> Option<&str> {
    table.iter().find(|(key, value)| has_mask(value, is_secret_setting(key))).map(|(key, _)| key.as_str())
}

fn has_mask(value: &Value, is_secret: bool) -> bool {
    match value {
        Value::Table(table) => table.iter().any(|(key, inner)| has_mask(inner, is_secret || is_secret_setting(key))),
        Value::Array(items) => {
            as_arguments(items).is_some_and(|arguments| has_masked_secret(&arguments))
                || items.iter().any(|item| has_mask(item, is_secret))
        }
        Value::String(text) if is_secret => text == MASK,
        // A text may be a command line, as the argument after `-c` is.
        Value::String(text) => has_masked_secret(&["-c".to_owned(), text.clone()]),
        _ => false,
    }
}

/// A list of texts may be a command.
fn as_arguments(items: &[Value]) -> Option<Vec<String>> {
    items.iter().map(|item| item.as_str().map(str::to_owned)).collect()
}
