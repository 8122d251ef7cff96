//! What a task does on each machine.

use std::collections::BTreeMap;

use rollcall_ident::{Millis, WallTime, has_masked_secret, mask_arguments};
use rollcall_proto::v1;
use rollcall_proto::v1::job::Kind;
use rollcall_rollout::{DrainJob, Job, PatchJob, RunJob};

use super::agent::{at_most, missing, short};
use super::patch::{parse_rollback, parse_rules, parse_sets, rollback, rules, version_set};
use super::{FieldError, optional};

/// BOUND: a run's script, and its arguments together. The log has them, and so has every order.
const MAX_COMMAND_BYTES: usize = 64 << 10;

/// BOUND: the limit for a job on one machine, so that it can be added to a time.
const MAX_TIMEOUT: Millis = Millis(30 * 24 * 3_600_000);

/// Parses a job.
///
/// # Errors
/// Names the first invalid field.
pub fn parse_job(job: Option<v1::Job>) -> Result<Job, FieldError> {
    Ok(match job.and_then(|job| job.kind).ok_or_else(|| missing("job"))? {
        Kind::Patch(patch) => Job::Patch(parse_patch_job(patch)?),
        // The caller adds the rules, which are those of the patch.
        Kind::Rollback(job) => Job::Patch(PatchJob {
            rollback: Some(parse_rollback(job.rollback)?),
            timeout: parse_timeout(job.timeout_ms)?,
            ..PatchJob::default()
        }),
        Kind::Run(run) => Job::Run(parse_run(run)?),
        Kind::RunNow(run) if run.restart => {
            return Err(FieldError::new("restart", "needs a turn, which a command that runs now does not take"));
        }
        Kind::RunNow(run) if run.reload => {
            return Err(FieldError::new("reload", "needs a turn, which a command that runs now does not take"));
        }
        Kind::RunNow(run) => Job::RunNow(parse_run(run)?),
        Kind::Drain(v1::DrainJob { until_ms, waive_majority }) => {
            Job::Drain(DrainJob { until: until_ms.map(WallTime), waives_majority: waive_majority })
        }
    })
}

pub(super) fn parse_patch_job(v1::PatchJob { rules, sets, timeout_ms }: v1::PatchJob) -> Result<PatchJob, FieldError> {
    Ok(PatchJob {
        rules: parse_rules(rules.as_ref())?,
        sets: parse_sets(&sets)?,
        timeout: parse_timeout(timeout_ms)?,
        rollback: None,
        staged: None,
    })
}

fn parse_run(run: v1::RunJob) -> Result<RunJob, FieldError> {
    let v1::RunJob { arguments, script, script_name, group, restart, timeout_ms, reload } = run;
    if script.is_empty() && arguments.first().is_none_or(String::is_empty) {
        return Err(FieldError::new("arguments", "must name a program, unless there is a script"));
    }
    if arguments.iter().any(|argument| argument.contains('\0')) {
        return Err(FieldError::new("arguments", "have a NUL byte, which no program can be given"));
    }
    if restart && group.is_empty() {
        return Err(FieldError::new("restart", "needs the group whose service it restarts"));
    }
    if reload && (restart || group.is_empty()) {
        return Err(FieldError::new("reload", "needs the group whose unit it reloads, and no restart"));
    }
    at_most("arguments", arguments.iter().map(|argument| argument.len() + 1).sum(), MAX_COMMAND_BYTES)?;
    at_most("script", script.len(), MAX_COMMAND_BYTES)?;
    if has_masked_secret(&arguments) {
        return Err(FieldError::new("arguments", "have the mask *** in place of a secret; write the secret itself"));
    }
    if has_masked_secret(&["-c".to_owned(), String::from_utf8_lossy(&script).into_owned()]) {
        return Err(FieldError::new("script", "has the mask *** in place of a secret; write the secret itself"));
    }
    Ok(RunJob {
        arguments,
        script,
        script_name: short("script_name", &script_name)?,
        group: optional("group", &group)?,
        restarts: restart,
        reloads: reload,
        timeout: parse_timeout(timeout_ms)?,
        masked_arguments: None,
    })
}

fn parse_timeout(timeout_ms: u64) -> Result<Option<Millis>, FieldError> {
    if timeout_ms > MAX_TIMEOUT.0 {
        return Err(FieldError::new("timeout_ms", "is longer than 30 days"));
    }
    Ok((timeout_ms > 0).then_some(Millis(timeout_ms)))
}

/// The job without its versions and its script, which are large. The secrets of a run are masked.
pub(super) fn job_outline(job: &Job) -> v1::Job {
    let in_ms = |timeout: Option<Millis>| timeout.map_or(0, |limit| limit.0);
    let run_outline = |run: &RunJob| v1::RunJob {
        arguments: mask_arguments(&run.arguments),
        script: Vec::new(),
        script_name: run.script_name.clone(),
        group: run.group.as_ref().map(ToString::to_string).unwrap_or_default(),
        restart: run.restarts,
        reload: run.reloads,
        timeout_ms: in_ms(run.timeout),
    };
    let kind = match job {
        Job::Patch(patch @ PatchJob { rollback: Some(wanted), .. }) => Kind::Rollback(v1::RollbackJob {
            rollback: Some(rollback(wanted)),
            rules: Some(rules(&patch.rules)),
            timeout_ms: in_ms(patch.timeout),
        }),
        Job::Patch(patch) => Kind::Patch(v1::PatchJob {
            rules: Some(rules(&patch.rules)),
            sets: Vec::new(),
            timeout_ms: in_ms(patch.timeout),
        }),
        Job::Run(run) => Kind::Run(run_outline(run)),
        Job::RunNow(run) => Kind::RunNow(run_outline(run)),
        Job::Drain(drain) => Kind::Drain(v1::DrainJob {
            until_ms: drain.until.map(|until| until.0),
            waive_majority: drain.waives_majority,
        }),
    };
    v1::Job { kind: Some(kind) }
}

/// The whole job for an agent, with the versions of `platform`. A platform that the patch lacks gets an empty set.
pub(super) fn job_for(job: &Job, platform: Option<&str>) -> v1::Job {
    let mut wire = job_outline(job);
    match (job, &mut wire.kind) {
        (Job::Patch(patch), Some(Kind::Patch(wire))) => {
            let none = BTreeMap::new();
            wire.sets.extend(platform.map(|own| version_set(own, patch.sets.get(own).unwrap_or(&none))));
        }
        (Job::Run(run) | Job::RunNow(run), Some(Kind::Run(wire) | Kind::RunNow(wire))) => {
            wire.arguments.clone_from(&run.arguments);
            wire.script.clone_from(&run.script);
        }
        _ => {}
    }
    wire
}
