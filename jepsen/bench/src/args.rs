//! Command-line arguments.

use std::path::PathBuf;

use clap::{Parser, ValueEnum};

/// Benchmarks real Rollcall processes against their goals and guards, and against etcd in the same run.
#[derive(Debug, Parser)]
#[command(
    name = "rollcall-bench",
    version,
    after_help = "\
Examples:
  rollcall-bench --quick
  rollcall-bench P1 P4
  rollcall-bench P3 P8 --beside ../earlier/target/release

Exit codes: 0 no guard is broken, 1 one is, 3 something couldn't be measured. A missed goal is only reported."
)]
pub struct Args {
    /// The benchmarks to run. Default: all.
    #[arg(value_enum, value_name = "PART", ignore_case = true)]
    pub parts: Vec<Part>,
    /// Run shorter benchmarks, about four minutes in total. They judge only the guards on correctness.
    #[arg(long)]
    pub quick: bool,
    /// A folder with the programs of another build. Compares the hand-over, the rollout, the store and the sizes with it.
    #[arg(long, value_name = "DIR")]
    pub beside: Option<PathBuf>,
    /// The folder for the report.
    #[arg(long, value_name = "DIR", default_value = "target/bench")]
    pub out: PathBuf,
}

/// A benchmark that can run on its own.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, ValueEnum)]
pub enum Part {
    /// Acknowledged writes, compared with etcd's puts.
    #[value(name = "P1", alias = "writes")]
    Writes,
    /// Linearizable reads, compared with etcd.
    #[value(name = "P2", alias = "reads")]
    Reads,
    /// Time from one node's passing health check to the next node's first hook.
    #[value(name = "P3", alias = "handover")]
    HandOver,
    /// Write outage after the leader is killed, compared with etcd.
    #[value(name = "P4", alias = "failover")]
    Failover,
    /// Cost and reconnection time of thousands of sessions.
    #[value(name = "P5", alias = "sessions")]
    Sessions,
    /// Step throughput of a rollout over many nodes.
    #[value(name = "P6", alias = "rollout")]
    Rollout,
    /// Start-up time of a peer that has applied many entries.
    #[value(name = "P7", alias = "start")]
    Start,
    /// Resource use of an idle cluster.
    #[value(name = "P8", alias = "idle")]
    Idle,
    /// An upload and its way to the agents, compared with curl.
    #[value(name = "P9", alias = "store")]
    Store,
    /// A rollout of a Redis Cluster with a budget for each shard, compared with a serial one.
    #[value(name = "P10", alias = "shards")]
    Shards,
    /// Size and speed of the web page, and the number of notifications, in a rollout over many nodes.
    #[value(name = "P12", alias = "web")]
    Web,
    /// `rollcall updates` over many machines.
    Updates,
    /// An occurrence of a schedule over many machines, with and without trouble.
    Schedule,
    /// What each everyday command costs a peer, in a cluster and in one of ten times its size.
    Commands,
    /// What a step of a rollout costs a peer, with and without watchers.
    Watchers,
    /// An agent with ten services, and a step through systemd. Needs root.
    Drivers,
    /// A patch of nine machines under load, compared with Ansible. Needs root.
    Ansible,
}

impl Args {
    /// The selected benchmarks, sorted and without duplicates.
    pub fn chosen(&self) -> Vec<Part> {
        let mut parts = if self.parts.is_empty() { Part::value_variants().to_vec() } else { self.parts.clone() };
        parts.sort_unstable();
        parts.dedup();
        parts
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn chosen(arguments: &[&str]) -> Vec<Part> {
        Args::parse_from(["bench"].iter().chain(arguments)).chosen()
    }

    #[test]
    fn parts_default_to_all_and_accept_aliases() {
        assert_eq!(chosen(&[]), Part::value_variants());
        assert_eq!(chosen(&["p4", "P1", "failover"]), [Part::Writes, Part::Failover]);
        assert_eq!(chosen(&["start", "--quick"]), [Part::Start]);
    }
}
