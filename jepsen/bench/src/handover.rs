//! Measures hand-over latency: the time from one node's passing health check to the next node's first hook. It uses
//! real agents whose hooks log timestamps.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, bail};
use rollcall_harness::agent::{AgentConfig, ServiceConfig};
use rollcall_harness::binaries::Binaries;
use rollcall_harness::depot::Depot;
use rollcall_proto::v1;

use crate::builds::Builds;
use crate::limit::Limit::{AtMost, AtMostTimes};
use crate::report::Findings;
use crate::rollcall::{Mode, Rollcall};
use crate::rounds::ALLOWED_GROWTH;
use crate::row::Figure;
use crate::times::Times;

pub const GROUP: &str = "bench.default";
const PACKAGE: &str = "acme/bench";
const NODES: usize = 5;
pub const ROLLOUTS: usize = 50;

/// How often each build runs when two are compared.
const PAIRS: usize = 12;

const ROLLOUTS_PER_ROUND: usize = 5;

/// BOUND: timeout of one rollout.
const ENDS_WITHIN: Duration = Duration::from_secs(120);

/// Runs the benchmark on a secure and an open cluster in turn, and then on both builds in turn.
pub async fn measure(builds: &Builds, quick: bool) -> Result<Findings> {
    let rollouts = if quick { 5 } else { ROLLOUTS };
    let secure = AgentGroup::start(builds.ours.clone(), Mode::Secure, rollouts).await?;
    let open = AgentGroup::start(builds.ours.clone(), Mode::Open, rollouts).await?;
    let (mut with_tls, mut without_tls) = (Vec::new(), Vec::new());
    for number in 1..=rollouts {
        with_tls.extend(secure.hand_overs(number).await?);
        without_tls.extend(open.hand_overs(number).await?);
    }
    drop((secure, open));
    let count = with_tls.len();
    let [with_tls, without_tls] = [with_tls, without_tls].map(|times| Times::new(times).percentile_ms(50.0));
    let mut rows = vec![
        Figure::new("P3.p50", "hand-over, p50", with_tls, "ms")
            .goal(AtMost(10.0))
            .note(format!("of {count}"))
            .advise(AtMost(19.0)),
        Figure::new("P3.tls", "the same, beside an open cluster", with_tls, "ms")
            .beside(without_tls)
            .goal(AtMostTimes(1.1))
            .advise(AtMostTimes(1.25)),
    ];
    if builds.has_other() {
        let medians = builds.alternate(PAIRS, median_in_new_cluster_ms).await?;
        rows.extend(medians.compare("P3", "hand-over, p50", "ms", ALLOWED_GROWTH));
    }
    Ok(Findings { rows })
}

/// Each round has its own cluster, so that differences between two clusters of one build count as noise.
async fn median_in_new_cluster_ms(binaries: Binaries) -> Result<f64> {
    let group = AgentGroup::start(binaries, Mode::Secure, ROLLOUTS_PER_ROUND).await?;
    let mut times = Vec::new();
    for number in 1..=ROLLOUTS_PER_ROUND {
        times.extend(group.hand_overs(number).await?);
    }
    Ok(Times::new(times).percentile_ms(50.0))
}

/// A cluster whose nodes run the first of `releases`.
pub struct AgentGroup {
    rollcall: Rollcall,
    marks: PathBuf,
    releases: Vec<String>,
}

impl AgentGroup {
    /// Starts the cluster, with a release for each of `rollouts`.
    pub async fn start(binaries: Binaries, mode: Mode, rollouts: usize) -> Result<Self> {
        let mut rollcall = Rollcall::start_with(binaries, mode).await?;
        let marks = rollcall.run.path().join("marks");
        let depot = Depot::create(rollcall.run.folder("depot")?)?;
        let releases: Vec<String> = (0..=rollouts)
            .map(|number| add_release(&depot, rollcall.run.path(), &marks, number))
            .collect::<Result<_>>()?;
        rollcall.add_agents((1..=NODES).map(|number| agent(&depot, number))).await?;
        let policy = v1::Policy { min_healthy_time_ms: Some(0), ..Default::default() };
        let spec = v1::GroupSpec {
            name: GROUP.to_owned(),
            package: Some(PACKAGE.to_owned()),
            policy: Some(policy),
            ..Default::default()
        };
        rollcall.api.apply_group(spec).await?;
        roll(&rollcall, &releases[0]).await?;
        Ok(Self { rollcall, marks, releases })
    }

    /// Rolls to a release and returns the hand-over times.
    pub async fn hand_overs(&self, number: usize) -> Result<Vec<Duration>> {
        roll(&self.rollcall, &self.releases[number]).await?;
        hand_overs(&parse(&std::fs::read_to_string(&self.marks)?)?, &self.releases[number])
    }
}

/// The config of an agent that runs the sample service.
pub fn agent(depot: &Depot, number: usize) -> AgentConfig {
    let service = ServiceConfig {
        group: GROUP.to_owned(),
        source: depot.source(),
        health_check_interval: "30s".to_owned(),
        config: BTreeMap::new(),
    };
    AgentConfig { name: format!("node-{number}"), service: vec![service], ..AgentConfig::default() }
}

/// Adds a release whose service sleeps and whose hooks log timestamps.
pub fn add_release(depot: &Depot, scratch: &Path, marks: &Path, number: usize) -> Result<String> {
    use std::os::unix::fs::PermissionsExt as _;
    let ident = format!("{PACKAGE}/1.0/202601010{number:05}");
    let layer = scratch.join("layer");
    std::fs::create_dir_all(layer.join("hooks"))?;
    let mark = |hook: &str| {
        format!(
            "#!/bin/bash\necho \"$EPOCHREALTIME $ROLLCALL_NODE {hook} $ROLLCALL_PKG_IDENT ${{ROLLCALL_TO:--}}\" >>'{}'\n",
            marks.display()
        )
    };
    let hooks = [
        ("ready-to-update", mark("ready-to-update")),
        ("run", mark("run") + "exec sleep infinity\n"),
        ("health-check", mark("health-check")),
    ];
    for (name, text) in hooks {
        let path = layer.join("hooks").join(name);
        std::fs::write(&path, text)?;
        std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o755))?;
    }
    depot.add(&ident, &[&layer], "\n[service]\nstop_timeout = \"3s\"\n")?;
    Ok(ident)
}

/// Moves all nodes to a release.
pub async fn roll(rollcall: &Rollcall, release: &str) -> Result<()> {
    rollcall.roll(GROUP, release, ENDS_WITHIN).await.map(drop)
}

/// One line that a hook logged.
#[derive(Debug, Clone, PartialEq, Eq)]
struct Mark {
    at: Duration,
    node: String,
    hook: String,
    release: String,
    to: String,
}

fn parse(text: &str) -> Result<Vec<Mark>> {
    let line = |line: &str| {
        let mut words = line.split(' ').map(str::to_owned);
        let mut next = || words.next().with_context(|| format!("a hook wrote {line:?}"));
        // Some locales use a decimal comma.
        let at = next()?.replace(',', ".").parse().map(Duration::from_secs_f64)?;
        Ok(Mark { at, node: next()?, hook: next()?, release: next()?, to: next()? })
    };
    let mut marks: Vec<Mark> = text.lines().map(line).collect::<Result<_>>()?;
    marks.sort_by_key(|mark| mark.at);
    Ok(marks)
}

/// Returns, for the rollout to `release`, each node's delay after its predecessor's first health check.
fn hand_overs(marks: &[Mark], release: &str) -> Result<Vec<Duration>> {
    let mut asked: Vec<&Mark> = Vec::new();
    for mark in marks.iter().filter(|mark| mark.hook == "ready-to-update" && mark.to == release) {
        if asked.iter().all(|earlier| earlier.node != mark.node) {
            asked.push(mark);
        }
    }
    if asked.len() != NODES {
        bail!("{} nodes ran ready-to-update for {release}", asked.len());
    }
    let proved = |node: &str| {
        // Match by release, which is unique to the rollout. `run` starts concurrently and may log after the check.
        let is_it = |mark: &&Mark| mark.node == node && mark.release == release && mark.hook == "health-check";
        Some(marks.iter().find(is_it)?.at)
    };
    asked
        .windows(2)
        .map(|pair| {
            let proved = proved(&pair[0].node).with_context(|| format!("{} ran no health check", pair[0].node))?;
            pair[1].at.checked_sub(proved).with_context(|| format!("{} didn't wait", pair[1].node))
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn marks(last: f64) -> Vec<Mark> {
        let mut text = String::new();
        for number in 0..NODES {
            let at = number as f64;
            for (hook, after, release) in [("ready-to-update", 0.0, "1"), ("run", 0.5, "2"), ("health-check", 0.9, "2")]
            {
                text += &format!("{:.6} n{number} {hook} {release} 2\n", at + after);
            }
        }
        let last_node = NODES - 1;
        let on_time = format!("{:.6} n{last_node} ready", last_node as f64);
        let there = text.replace(&on_time, &format!("{last:.6} n{last_node} ready"));
        parse(&there).unwrap()
    }

    #[test]
    fn hand_over_runs_from_health_check_to_next_ready_hook() {
        let times = hand_overs(&marks(4.0), "2").unwrap();
        assert_eq!(times.len(), NODES - 1);
        assert!(
            times.iter().all(|time| time.abs_diff(Duration::from_millis(100)) < Duration::from_millis(1)),
            "{times:?}"
        );
    }

    #[test]
    fn node_that_starts_early_is_an_error() {
        let error = hand_overs(&marks(3.8), "2").unwrap_err().to_string();
        assert!(error.contains("didn't wait"), "{error}");
    }
}
