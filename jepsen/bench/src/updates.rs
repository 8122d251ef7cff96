//! Measures `rollcall updates` over many machines, of which a few don't answer.

use std::process::Stdio;
use std::time::Instant;

use anyhow::{Context, Result, ensure};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::procfs;
use rollcall_proto::v1;
use serde_json::Value;
use tokio::io::AsyncReadExt as _;

use crate::builds::{Builds, SIZE_PAIRS};
use crate::fleet::{Instruction, PACKAGE, node_name};
use crate::limit::Limit::AtMost;
use crate::report::Findings;
use crate::rollcall::{Mode, Rollcall};
use crate::row::{Figure, Row};

const GROUP: &str = "bench.updates";

const MACHINE_COUNT: usize = 1_000;

/// As many as a point release has.
const UPDATES_PER_MACHINE: usize = 200;

/// One in this many machines never answers.
const MACHINES_PER_SILENT: usize = 100;

/// The machines have this many different sets of versions.
const VARIANT_COUNT: usize = 10;

const MIB: f64 = 1_024.0 * 1_024.0;

/// Runs the benchmark.
pub async fn measure(builds: &Builds) -> Result<Findings> {
    let rounds = builds.alternate(SIZE_PAIRS, measure_once).await?;
    let mut rows = rounds.map(|(rows, _)| rows.clone()).rows_comparing(&["updates.cli"])?;
    rows.extend(rounds.map(|(_, peak)| *peak).compare_bytes("updates.peak", "peak memory of all peers"));
    Ok(Findings { rows })
}

/// Also returns the peak memory of all peers, in bytes.
async fn measure_once(binaries: Binaries) -> Result<(Vec<Row>, u64)> {
    let rollcall = Rollcall::start_with(binaries, Mode::Secure).await?;
    let spec = v1::GroupSpec { name: GROUP.to_owned(), package: Some(PACKAGE.to_owned()), ..Default::default() };
    rollcall.api.apply_group(spec).await?;
    let fleet = rollcall.start_fleet(MACHINE_COUNT, GROUP).await?;
    let is_silent = |number: &usize| number.is_multiple_of(MACHINES_PER_SILENT);
    for number in 0..MACHINE_COUNT {
        fleet.order(
            number,
            Instruction::HaveUpdates((!is_silent(&number)).then(|| Box::new(list_of(number % VARIANT_COUNT)))),
        );
    }
    fleet.report_all("").await?;
    fleet.ensure_nothing_refused()?;

    let (peers_before, began) = (peak_of_peers(&rollcall)?, Instant::now());
    let (answer, own_peak) = ask(&rollcall).await?;
    let took = began.elapsed().as_secs_f64();
    let peers_peak = peak_of_peers(&rollcall)?;
    let growth = peers_peak.saturating_sub(peers_before) as f64 / MIB;

    let items = |key: &str| answer[key].as_array().into_iter().flatten();
    let unanswered = items("machines").filter(|it| it["answer"] != "named").map(|it| it["node_name"].clone());
    let silent = (0..MACHINE_COUNT).filter(is_silent).map(|number| Value::from(node_name(number)));
    let (unanswered, silent): (Vec<Value>, Vec<Value>) = (unanswered.collect(), silent.collect());
    ensure!(unanswered == silent, "it names {unanswered:?} as unanswered, and {silent:?} were silent");
    let named: usize = items("packages").filter_map(|it| it["nodes"].as_array()).map(Vec::len).sum();
    ensure!(named == (MACHINE_COUNT - silent.len()) * UPDATES_PER_MACHINE, "it names only {named} updates");

    let what = format!("`rollcall updates` over {MACHINE_COUNT} machines with {UPDATES_PER_MACHINE} updates each");
    let rows = vec![
        Figure::new("updates.time", what, took, "s")
            .goal(AtMost(10.0))
            .note(format!("{} machines never answer", silent.len()))
            .advise(AtMost(10.0)),
        Figure::new("updates.cli", "peak memory of the command", own_peak as f64 / MIB, "MiB").advise(AtMost(64.0)),
        Figure::new("updates.peers", "growth of the peak memory of all peers", growth, "MiB").advise(AtMost(256.0)),
    ];
    Ok((rows, peers_peak))
}

fn list_of(variant: usize) -> v1::UpdateList {
    let update = |index: usize| v1::PackageUpdate {
        name: format!("libexample{index}"),
        source: format!("example{index}"),
        installed: format!("1.2.3-{variant}+deb12u1"),
        offered: "1.2.4-1+deb12u1".to_owned(),
        class: "security".to_owned(),
        status: "pending".to_owned(),
        ..Default::default()
    };
    v1::UpdateList { packages: (0..UPDATES_PER_MACHINE).map(update).collect(), ..Default::default() }
}

/// The command's answer and its peak memory.
async fn ask(rollcall: &Rollcall) -> Result<(Value, u64)> {
    let mut command = rollcall.admin()?.command();
    command.args(["updates", "-o", "json", "--endpoints", &rollcall.cluster.endpoints().join(",")]);
    let mut process = command.stdout(Stdio::piped()).stderr(Stdio::null()).kill_on_drop(true).spawn()?;
    let mut output = process.stdout.take().context("it has no output")?;
    let mut text = vec![output.read_u8().await.context("`rollcall updates` has printed nothing")?];
    // The answer does not fit into the pipe, so the command still runs.
    let peak = process.id().and_then(procfs::peak_memory).context("`rollcall updates` has ended early")?;
    output.read_to_end(&mut text).await?;
    let status = process.wait().await?;
    ensure!(status.code() == Some(1), "`rollcall updates` has ended with {status}, although machines were silent");
    Ok((serde_json::from_slice(&text)?, peak))
}

fn peak_of_peers(rollcall: &Rollcall) -> Result<u64> {
    let peaks = rollcall.cluster.peers.iter().map(|peer| procfs::peak_memory(peer.id()?));
    peaks.sum::<Option<u64>>().context("a peer is gone")
}
