//! The API call for each of the operator's verbs.

use rollcall_proto::v1;
use rollcall_proto::v1::node_service_client::NodeServiceClient;
use rollcall_proto::v1::rollout_service_client::RolloutServiceClient;
use rollcall_proto::v1::task_service_client::TaskServiceClient;
use rollcall_proto::v1::token_service_client::TokenServiceClient;
use rollcall_proto::v1::window_service_client::WindowServiceClient;
use rollcall_steps::RebootRule;
use tonic::Status;
use tonic::transport::Channel;

use crate::groups::{GROUPS, Group};
use crate::machines::EPOCH_MS;
use crate::node::{PLATFORM, Package, REBOOT_COMMAND};
use crate::schedule::Verb;
use crate::tasks::{Job, TaskRequest, Terms};

fn node_name(node: usize) -> String {
    format!("n{}", node + 1)
}

/// Sends the command that was first issued at `at_ms`, and returns its revision.
pub(crate) async fn ask(
    channel: Channel,
    group: Group,
    verb: Verb,
    rollout_id: String,
    at_ms: u64,
    options: v1::WriteOptions,
) -> Result<u64, Status> {
    let options = Some(options);
    match verb {
        Verb::Start(release) => {
            let (group, target) = (group.name.to_owned(), group.release(release).to_string());
            let request = v1::StartRolloutRequest { group, target, options, ..Default::default() };
            RolloutServiceClient::new(channel).start(request).await.map(|answer| answer.into_inner().revision)
        }
        // The time decides, so that no further random number is drawn.
        Verb::Restart { reboots: false } if at_ms.is_multiple_of(3) => {
            let request = v1::GroupWorkRequest { group: group.name.to_owned(), options };
            RolloutServiceClient::new(channel).reload(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::Finalize => {
            let request = v1::GroupWorkRequest { group: group.name.to_owned(), options };
            RolloutServiceClient::new(channel).finalize(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::Restart { reboots } => {
            let request = v1::RestartRolloutRequest { group: group.name.to_owned(), reboot: reboots, options };
            RolloutServiceClient::new(channel).restart(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::StartTask(TaskRequest { job, node, parallel }) => {
            let nodes = node.into_iter().map(node_name).collect();
            let request = v1::TaskRequest { nodes, parallel, options, ..request_for(job, parallel, at_ms) };
            TaskServiceClient::new(channel).start(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::Undo => {
            let request = v1::UndoRolloutRequest { group: group.name.to_owned(), options, ..Default::default() };
            RolloutServiceClient::new(channel).undo(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::RollBack => {
            let request = v1::RollBackRequest { group: group.name.to_owned(), options, ..Default::default() };
            RolloutServiceClient::new(channel).roll_back(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::Hold(node) => {
            let request = v1::HoldNodeRequest { node: node_name(node), options, ..Default::default() };
            NodeServiceClient::new(channel).hold(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::Release(node) => {
            let request = v1::ReleaseNodeRequest { node: node_name(node), options };
            NodeServiceClient::new(channel).release(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::TakeOut { node, for_ms, waives_majority: waive_majority } => {
            let mut request = v1::TakeNodeOutRequest { node: node_name(node), until: None, waive_majority, options };
            if let Some(for_ms) = for_ms {
                request.until.get_or_insert_default().seconds = ((EPOCH_MS + at_ms + for_ms) / 1_000).cast_signed();
            }
            NodeServiceClient::new(channel).take_out(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::BringIn(node) | Verb::ForceIn(node) => {
            let request =
                v1::BringNodeInRequest { node: node_name(node), options, force: matches!(verb, Verb::ForceIn(_)) };
            NodeServiceClient::new(channel).bring_in(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::LetGo(node) => {
            let request = v1::LetNodeGoRequest { node: node_name(node), options };
            NodeServiceClient::new(channel).let_node_go(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::Revoke(node) => {
            let request = v1::RevokeTokenRequest { node: node_name(node), force: true, options };
            TokenServiceClient::new(channel).revoke(request).await.map(|answer| answer.into_inner().revision)
        }
        Verb::LiftFreeze(freeze) => {
            let request = v1::LiftFreezeRequest { freeze_id: freeze.to_string(), options };
            WindowServiceClient::new(channel).lift_freeze(request).await.map(|answer| answer.into_inner().revision)
        }
        _ => {
            let node = if let Verb::Skip(node) = verb { node_name(node) } else { String::new() };
            let request = v1::RolloutVerbRequest { rollout_id, options, node, ..Default::default() };
            steer(channel, verb, request).await
        }
    }
}

/// A patch of four machines at a time also allows two without a group.
fn request_for(job: Job, parallel: u32, at_ms: u64) -> v1::TaskRequest {
    let mut kind = job_kind(job, at_ms);
    if let (v1::job::Kind::Patch(patch), 4) = (&mut kind, parallel) {
        patch.rules.get_or_insert_default().ungrouped_parallel = 2;
    }
    match (job, kind) {
        (Job::Patch { terms, .. }, v1::job::Kind::Patch(patch)) if terms != Terms::default() => {
            let until_ms = terms.for_ms.map(|for_ms| EPOCH_MS + at_ms + for_ms);
            let terms = Some(v1::PatchTerms { keep_going: terms.keeps_going, until_ms });
            let unattended_patch = Some(v1::UnattendedPatch { patch: Some(patch), terms, ..Default::default() });
            v1::TaskRequest { unattended_patch, ..Default::default() }
        }
        (_, kind) => v1::TaskRequest { job: Some(v1::Job { kind: Some(kind) }), ..Default::default() },
    }
}

fn job_kind(job: Job, at_ms: u64) -> v1::job::Kind {
    let command = |program: &str| v1::RunJob { arguments: vec![program.to_owned()], ..Default::default() };
    match job {
        Job::Patch { versions, reboot, .. } => {
            let reboot = match reboot {
                RebootRule::IfNeeded | RebootRule::Again => "if-needed",
                RebootRule::Never => "never",
                RebootRule::Always => "always",
            };
            let packages = Package::ALL.into_iter().filter(|package| versions[*package] > 0);
            let versions = packages.map(|package| (package.to_string(), versions[package].to_string())).collect();
            v1::job::Kind::Patch(v1::PatchJob {
                rules: Some(v1::PatchRules { reboot: reboot.to_owned(), ..Default::default() }),
                sets: vec![v1::VersionSet { platform: PLATFORM.to_owned(), versions }],
                timeout_ms: 0,
            })
        }
        Job::Rollback { patch } => {
            let rollback = Some(v1::PatchRollback { rollout_id: patch.to_string(), ..Default::default() });
            v1::job::Kind::Rollback(v1::RollbackJob { rollback, ..Default::default() })
        }
        Job::Run { reboots } => v1::job::Kind::Run(command(if reboots { REBOOT_COMMAND } else { "fstrim" })),
        Job::RunInGroup { group, restarts } => v1::job::Kind::Run(v1::RunJob {
            group: GROUPS[group].name.to_owned(),
            restart: restarts,
            ..command("true")
        }),
        Job::Drain { for_ms, waives_majority } => {
            let until_ms = for_ms.map(|for_ms| EPOCH_MS + at_ms + for_ms);
            v1::job::Kind::Drain(v1::DrainJob { until_ms, waive_majority: waives_majority })
        }
    }
}

async fn steer(channel: Channel, verb: Verb, request: v1::RolloutVerbRequest) -> Result<u64, Status> {
    let mut client = RolloutServiceClient::new(channel);
    let answer = match verb {
        Verb::Pause => client.pause(request).await,
        Verb::Resume => client.resume(request).await,
        Verb::Stop => client.stop(request).await,
        Verb::Abort => client.abort(request).await,
        Verb::Retry => client.retry(request).await,
        Verb::Skip(_) => client.skip(request).await,
        Verb::Promote => client.promote(request).await,
        _ => unreachable!("not about a rollout"),
    };
    answer.map(|answer| answer.into_inner().revision)
}
