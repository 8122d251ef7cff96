//! The files of a run. They hold all the evidence, so a run can be checked again without a cluster.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result};
use serde::{Deserialize, Serialize};

use crate::check::{
    Outcome, Verdict, available, budgets, catch_up, control, coverage, fences, grants, linearizable, no_repeat,
    no_skip, one_plan, one_token, overall, redis_clients, registers, releases, rollback, same_log, soak, stranded,
    undrained, unhealthy_stops, vetoes, watches, width,
};
use crate::disruptions;
use crate::history::History;
use crate::hosts::evidence::Logged;
use crate::hosts::turnover::Turnover;
use crate::nemesis::Fault;
use crate::nemesis::conductor::Inflicted;
use crate::ops::book::read_lines;
use crate::ops::{Kind, Op};
use crate::placement::Placement;
use crate::redis::evidence::{self, Evidence};
use crate::sample;
use crate::workload::budgets::{GROUP_LIMIT, MEMBERS, SET_LIMIT};
use crate::workload::crew::last_revision_of;
use crate::workload::maintenance::GROUPS;
use crate::workload::rollout::{MIN_HEALTHY_TIME, Steered};
use crate::workload::{Plant, Workload};

/// The `max_unavailable` of the nodes' groups, except in the budgets workload.
const BUDGET: usize = 1;

/// The parameters of a run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Settings {
    /// The workloads.
    pub workloads: Vec<Workload>,
    /// The requested kinds of fault.
    pub faults: Vec<Fault>,
    /// How long faults are injected, in seconds.
    pub time_limit_s: u64,
    /// The random seed.
    pub seed: u64,
    /// How many peers.
    pub peers: usize,
    /// How many nodes.
    pub nodes: usize,
    /// How many clients.
    pub clients: u64,
    /// How many registers.
    pub keys: usize,
    /// Operations that each client tries in a second.
    pub rate: u64,
    /// Whether a file name survives a power cut only if its folder was synced.
    pub strict: bool,
    /// Whether the cluster uses mutual TLS and roles.
    #[serde(default)]
    pub secure: bool,
    /// The fault planted in the clients.
    #[serde(default)]
    pub plant: Option<Plant>,
    /// The fault planted in the peers.
    #[serde(default)]
    pub plant_in_peers: Option<String>,
}

/// How the cluster recovered after the last fault.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Ending {
    /// Milliseconds until all peers served again, or `None` if they did not.
    pub recovered_in_ms: Option<u64>,
    /// What failed.
    pub failed: Option<String>,
    /// Anomalies that broke no promise.
    #[serde(default)]
    pub notes: Vec<String>,
    /// The release that each node runs at the end.
    #[serde(default)]
    pub runs: BTreeMap<String, String>,
    /// How many peers have a snapshot at the end.
    #[serde(default)]
    pub peers_with_snapshot: usize,
    /// How the peers were replaced.
    #[serde(default)]
    pub turnover: Turnover,
    /// The start of fault injection, in nanoseconds since the run began.
    pub faults_from: u64,
    /// The end of fault injection, on the same clock.
    pub faults_to: u64,
}

/// The result of a run.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Results {
    /// The worst outcome of all verdicts.
    pub outcome: Outcome,
    /// The run's parameters.
    pub settings: Settings,
    /// How it ended.
    pub ending: Ending,
    /// All verdicts.
    pub verdicts: Vec<Verdict>,
    /// All faults.
    pub faults: Vec<Inflicted>,
    /// The number of client operations by name and outcome.
    pub operations: BTreeMap<String, usize>,
}

/// A run.
#[derive(Debug)]
pub struct Stored {
    /// The run's folder.
    pub folder: PathBuf,
    /// The run's parameters.
    pub settings: Settings,
    /// How it ended.
    pub ending: Ending,
    /// The clients' operations.
    pub history: Vec<Op>,
    /// The injected faults.
    pub faults: Vec<Inflicted>,
    /// The peers' audit trails.
    pub log: Vec<Logged>,
    /// The witness's records.
    pub witness: History,
    /// The records of the Redis workload, if it has ended.
    pub redis: Option<Evidence>,
}

impl Stored {
    /// Reads a run's folder.
    pub fn load(folder: &Path) -> Result<Self> {
        let redis = folder.join(evidence::FILE);
        Ok(Self {
            redis: redis.exists().then(|| load_json(&redis)).transpose()?,
            folder: folder.to_path_buf(),
            settings: load_json(&folder.join("settings.json"))?,
            ending: load_json(&folder.join("ending.json"))?,
            history: read_lines(&folder.join("history.jsonl"))?,
            faults: load_json(&folder.join("faults.json"))?,
            log: read_lines(&folder.join("log.jsonl"))?,
            witness: History { records: read_lines(&folder.join("witness.jsonl"))? },
        })
    }

    /// Runs all checks and writes `results.json`.
    pub fn judge(&self) -> Result<Results> {
        let operations: Vec<&str> =
            self.settings.workloads.iter().flat_map(|workload| workload.operations()).copied().collect();
        let has_sample_service = self.settings.nodes > 0 && !self.settings.workloads.contains(&Workload::Redis);
        let mut verdicts = if has_sample_service { self.judge_steps() } else { Vec::new() };
        for workload in &self.settings.workloads {
            match workload {
                Workload::Register => {
                    verdicts.extend(registers::check(&self.history, &self.log));
                    verdicts.push(linearizable::check(&self.history));
                }
                Workload::Watch => {
                    verdicts.extend(watches::check(&self.history, &self.log, last_revision_of(&self.history)));
                }
                Workload::Rollout => verdicts.extend(self.judge_rollouts()),
                Workload::Maintenance => verdicts.extend(self.judge_maintenance()),
                Workload::Releases => verdicts.push(releases::check(&self.history, self.settings.peers)),
                Workload::Budgets => verdicts.extend(self.judge_budgets()),
                Workload::Redis => verdicts.extend(self.judge_redis()),
            }
        }
        if self.settings.faults.contains(&Fault::Replace) {
            verdicts.push(stranded::check(&self.ending.turnover, &self.log));
        }
        verdicts.push(same_log::check(&self.log, self.settings.peers));
        let Ending { faults_from, faults_to, .. } = self.ending;
        verdicts.push(available::check(&self.history, &self.faults, self.settings.peers, faults_from, faults_to));
        verdicts.extend(coverage::check(&self.history, &self.faults, &operations, &self.settings.faults));
        verdicts.push(coverage::snapshots(self.ending.peers_with_snapshot, last_revision_of(&self.history)));
        verdicts.push(self.judge_ending());
        let mut operations = BTreeMap::new();
        for op in self.history.iter().filter(|op| op.process.is_some()) {
            let kind = serde_json::to_value(op.kind)?;
            *operations.entry(format!("{} {}", op.f, kind.as_str().unwrap_or_default())).or_default() += 1;
        }
        let results = Results {
            outcome: overall(&verdicts),
            settings: self.settings.clone(),
            ending: self.ending.clone(),
            verdicts,
            faults: self.faults.clone(),
            operations,
        };
        store_json(&self.folder.join("results.json"), &results)?;
        Ok(results)
    }

    /// The checks of every run with nodes.
    fn judge_steps(&self) -> Vec<Verdict> {
        let (witness, log) = (&self.witness, &self.log);
        let revoked = grants::revoked_fences(log);
        let disruptions = disruptions::find(&witness.records, log, &GROUPS.map(|(group, _)| group));
        let mut verdicts = if self.settings.workloads.contains(&Workload::Budgets) {
            vec![
                width::check_disruptions(&disruptions, sample::GROUP, GROUP_LIMIT),
                fences::check_each_member(witness, &revoked),
            ]
        } else {
            vec![
                width::check_disruptions(&disruptions, sample::GROUP, BUDGET),
                one_token::check(&witness.records, &revoked),
                fences::check(witness, &revoked),
            ]
        };
        verdicts.extend([
            grants::check(&witness.records, log),
            no_repeat::check(witness, &self.faults),
            soak::check(&witness.records, log, MIN_HEALTHY_TIME),
            one_plan::check(&witness.records),
            undrained::check(&disruptions),
        ]);
        verdicts
    }

    fn judge_budgets(&self) -> Vec<Verdict> {
        let records = &self.witness.records;
        let disruptions = disruptions::find(records, &self.log, &[sample::GROUP]);
        let placement = Placement::find(&MEMBERS, &self.history, records);
        let admissions = budgets::admissions(&disruptions, sample::GROUP, &placement, &self.faults);
        let mut verdicts = vec![
            budgets::check_group(&admissions, GROUP_LIMIT),
            budgets::check_sets(&admissions, &placement, SET_LIMIT),
            budgets::check_zones(&admissions, &placement),
            budgets::check_majorities(&admissions, &placement),
            catch_up::check(records, &self.log, &placement.returns),
            vetoes::check(&disruptions),
            coverage::budgets(&admissions),
        ];
        verdicts.extend(placement.returns.last().map(|last| runs_target(&self.ending.runs, &last.missed)));
        verdicts
    }

    fn judge_redis(&self) -> Vec<Verdict> {
        let records = &self.witness.records;
        let mut verdicts = redis_clients::check(self.redis.as_ref().unwrap_or(&Evidence::default()), records);
        verdicts.push(coverage::redis(&self.history, records, &self.faults));
        verdicts
    }

    fn judge_maintenance(&self) -> Vec<Verdict> {
        let records = &self.witness.records;
        let disruptions = disruptions::find(records, &self.log, &GROUPS.map(|(group, _)| group));
        vec![
            width::check_disruptions(&disruptions, sample::DB_GROUP, BUDGET),
            vetoes::check(&disruptions),
            soak::check_passive(records, &disruptions, &GROUPS, MIN_HEALTHY_TIME),
            coverage::maintenance(&self.history, records, &disruptions),
        ]
    }

    fn judge_rollouts(&self) -> Vec<Verdict> {
        let (witness, log) = (&self.witness, &self.log);
        let steered: Vec<Steered> = self
            .history
            .iter()
            .filter(|op| op.kind == Kind::Ok)
            .filter_map(|op| serde_json::from_value(op.value.clone()).ok())
            .collect();
        let rolled_back = steered.iter().filter(|seen| seen.status == "rolled_back").map(|seen| seen.rollout.clone());
        let mut verdicts = vec![
            unhealthy_stops::check(&witness.records, log),
            rollback::check(&witness.records, log, &rolled_back.collect(), &self.faults),
        ];
        verdicts.extend(control::check(&self.history, &witness.records, log));
        let nodes: Vec<String> = self.ending.runs.keys().cloned().collect();
        let last = self.history.iter().rev().find(|op| op.f == "start" && op.kind == Kind::Ok);
        if let Some(last) = last.and_then(|op| serde_json::from_value::<Steered>(op.value.clone()).ok())
            && !nodes.is_empty()
        {
            verdicts.push(no_skip::check(witness, &last.rollout, &last.target, &nodes));
            verdicts.push(runs_target(&self.ending.runs, &last.target));
        }
        verdicts
    }

    fn judge_ending(&self) -> Verdict {
        const PROMISE: &str = "R13 the cluster recovers after the faults";
        match (&self.ending.failed, self.ending.recovered_in_ms) {
            (None, Some(ms)) => Verdict::held(PROMISE, format!("after {ms} ms; the last reads and writes succeeded")),
            (Some(why), _) => Verdict::violated(PROMISE, why),
            (None, None) => Verdict::unknown(PROMISE, "the run was cut short"),
        }
    }
}

/// Checks R5 against the processes that run on the nodes.
fn runs_target(runs: &BTreeMap<String, String>, target: &str) -> Verdict {
    let others = runs.iter().filter(|(_, release)| *release != target);
    let violations: Vec<String> = others.map(|(node, release)| format!("{node}: {release}")).collect();
    Verdict::from_violations("R5 at the end every node runs the last target", target, &violations)
}

/// Writes a value as indented JSON.
pub fn store_json(path: &Path, value: &impl Serialize) -> Result<()> {
    std::fs::write(path, serde_json::to_string_pretty(value)?)
        .with_context(|| format!("can't write {}", path.display()))
}

fn load_json<T: serde::de::DeserializeOwned>(path: &Path) -> Result<T> {
    let text = std::fs::read_to_string(path)
        .with_context(|| format!("can't read {}; is this the folder of a run?", path.display()))?;
    serde_json::from_str(&text).with_context(|| format!("can't parse {}", path.display()))
}
