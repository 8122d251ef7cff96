//! What a read costs grows with its answer. These tests count calls, messages and bytes; the benchmark has the times.

mod idle_fleet;
mod meter;

use std::time::Instant;

use prost::Message as _;
use rollcall_proto::v1::channel_service_client::ChannelServiceClient;
use rollcall_proto::{WatchedRollout, v1};
use serde_json::Value;
use tokio::io::{AsyncBufReadExt as _, BufReader};
use tokio::time::timeout;
use tokio_stream::StreamExt as _;
use tonic::Streaming;

use crate::support::PATIENCE;
use idle_fleet::{GROUP, IdleFleet};

fn verb(rollout_id: &str, node: &str) -> v1::RolloutVerbRequest {
    v1::RolloutVerbRequest { rollout_id: rollout_id.to_owned(), node: node.to_owned(), ..Default::default() }
}

async fn watch(fleet: &IdleFleet, rollout_id: &str, changes_only: bool) -> Streaming<v1::GetRolloutResponse> {
    let request = v1::WatchRolloutRequest { rollout_id: rollout_id.to_owned(), changes_only, ..Default::default() };
    fleet.rollouts().watch(request).await.unwrap().into_inner()
}

async fn get(fleet: &IdleFleet, rollout_id: &str) -> Option<v1::Rollout> {
    let request = v1::GetRolloutRequest { rollout_id: rollout_id.to_owned(), ..Default::default() };
    fleet.rollouts().get(request).await.unwrap().into_inner().rollout
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn watch_of_changes_sends_only_the_changed_steps_and_adds_up_to_the_whole() {
    let fleet = IdleFleet::start(30).await;
    let id = fleet.start_rollout().await;
    let mut stream = watch(&fleet, &id, true).await;
    let mut watched = WatchedRollout::default();
    let first = stream.message().await.unwrap().unwrap();
    let whole_bytes = first.encoded_len();
    watched.complete(first).unwrap();
    // Each of these changes the order, a member, or what all queued steps wait on.
    for (line, changed_count) in [
        ("rollout skip ID --node web-1 --reason test", 1),
        ("rollout skip ID --node web-17 --reason test", 1),
        ("node set-health web-9 unhealthy --reason test", 1),
        ("rollout pause ID", 0),
        ("rollout resume ID", 0),
    ] {
        fleet.ask(&line.replace("ID", &id)).await;
        let mut sent_count = 0;
        loop {
            let message = timeout(PATIENCE, stream.message()).await.expect(line).unwrap().unwrap();
            let runs = &message.changes.as_ref().expect("the message is not whole").runs;
            sent_count += runs.iter().filter(|run| run.changed.is_some()).count();
            assert!(message.encoded_len() < whole_bytes / 4, "{line}: {message:?}");
            if watched.complete(message).unwrap().rollout == get(&fleet, &id).await {
                break;
            }
        }
        assert_eq!(sent_count, changed_count, "{line}");
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn cli_gets_only_the_changed_steps_and_prints_all() {
    let fleet = IdleFleet::start(40).await;
    let id = fleet.start_rollout().await;
    let (mut command, meter) = fleet.metered(&format!("rollout status {id} --watch")).await;
    let mut cli = command.spawn().unwrap();
    let mut lines = BufReader::new(cli.stdout.take().unwrap()).lines();
    let mut await_skipped = async |count: usize| loop {
        let line = timeout(PATIENCE, lines.next_line()).await.unwrap().unwrap().unwrap();
        let document: Value = serde_json::from_str(&line).unwrap();
        let steps = document["steps"].as_array().unwrap();
        assert_eq!(steps.len(), 40);
        if steps.iter().filter(|step| step["phase"] == "skipped").count() == count {
            break;
        }
    };
    await_skipped(0).await;
    let whole_bytes = meter.answer_bytes();
    for number in 1..=3 {
        fleet.rollouts().skip(verb(&id, &format!("web-{number}"))).await.unwrap();
        await_skipped(number).await;
    }
    let later_bytes = meter.answer_bytes() - whole_bytes;
    assert!(later_bytes < whole_bytes, "three changes took {later_bytes} bytes, and all steps {whole_bytes}");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn whole_messages_come_at_most_once_a_second_and_the_last_always() {
    let fleet = IdleFleet::start(20).await;
    let id = fleet.start_rollout().await;
    let began = Instant::now();
    let mut stream = watch(&fleet, &id, false).await;
    stream.message().await.unwrap().unwrap();
    for number in 1..=15 {
        fleet.rollouts().skip(verb(&id, &format!("web-{number}"))).await.unwrap();
    }
    // A change that was held back comes without a further one.
    let mut messages = Vec::new();
    let skipped = get(&fleet, &id).await.unwrap().steps;
    while messages.last().is_none_or(|last: &v1::Rollout| last.steps != skipped) {
        messages.push(timeout(PATIENCE, stream.message()).await.unwrap().unwrap().unwrap().rollout.unwrap());
    }
    // A slow machine only allows more.
    assert!(messages.len() as u64 <= began.elapsed().as_secs(), "{} in {:?}", messages.len(), began.elapsed());
    fleet.rollouts().stop(verb(&id, "")).await.unwrap();
    let rest: Vec<_> = timeout(PATIENCE, stream.map(Result::unwrap).collect()).await.unwrap();
    assert_eq!(rest.last().unwrap().rollout, get(&fleet, &id).await);
}

/// The peer reads its whole state for each call.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn status_takes_as_many_calls_for_ten_times_the_groups() {
    let fleet = IdleFleet::start(0).await;
    let mut calls = Vec::new();
    for (declared, group_count) in [(1, 10), (10, 100)] {
        for number in declared..group_count {
            fleet.declare(&format!("web.g{number}")).await;
        }
        let (status, meter) = fleet.ask("status").await;
        assert_eq!(status["groups"].as_array().unwrap().len(), group_count);
        calls.push(meter.calls());
    }
    assert_eq!(calls[0], calls[1]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn events_of_a_node_or_a_group_cost_the_same_in_a_longer_history() {
    let fleet = IdleFleet::start(2).await;
    for line in ["node hold web-1", "node release web-1", "node hold web-2", "node hold web-1", "node release web-1"] {
        fleet.ask(&format!("{line} --reason test")).await;
    }
    let all = fleet.ask("events").await.0["items"].as_array().unwrap().clone();
    let last = |count: usize, key: &str, value: &str| {
        let matching: Vec<&Value> = all.iter().filter(|event| event[key] == value).collect();
        serde_json::json!(matching[matching.len().saturating_sub(count)..])
    };
    let cases = [
        ("events --last 5 --node web-1", last(5, "node_name", "web-1")),
        ("events --last 2 --node 00000000-0000-4000-8000-000000000001", last(2, "node_name", "web-1")),
        ("events --last 5 --node web-3", last(5, "node_name", "web-3")),
        ("events --node web-2", last(usize::MAX, "node_name", "web-2")),
        ("events --last 1 --group web.default", last(1, "group", GROUP)),
    ];
    let costs = async || {
        let mut costs = Vec::new();
        for (line, expected) in &cases {
            let (answer, meter) = fleet.ask(line).await;
            assert_eq!(answer["items"], *expected, "{line}");
            costs.push((*line, meter.calls(), meter.answer_bytes()));
        }
        costs
    };
    let before = costs().await;
    let mut channels = ChannelServiceClient::new(fleet.channel.clone());
    for number in 0..300 {
        channels.create(v1::CreateChannelRequest { name: format!("channel-{number}"), options: None }).await.unwrap();
    }
    for (short, long) in before.into_iter().zip(costs().await) {
        assert!(long.1 == short.1 && long.2 < 2 * short.2, "calls and bytes: {short:?}, and then {long:?}");
    }
}
