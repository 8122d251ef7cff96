//! The command line.

use std::path::PathBuf;

use clap::{Args as ClapArgs, Parser, Subcommand};
use rollcall_jepsen::hosts::turnover::PEER_COUNT;
use rollcall_jepsen::nemesis::Fault;
use rollcall_jepsen::nemesis::late::Delayer;
use rollcall_jepsen::power::first::FirstProcess;
use rollcall_jepsen::power::keeper::Keeper;
use rollcall_jepsen::workload::{Plant, Workload};

/// The default number of nodes.
const NODES: usize = 3;

/// Runs a real cluster under overlapping faults and checks it from outside.
#[derive(Debug, Parser)]
#[command(
    name = "rollcall-jepsen",
    version,
    after_help = "\
Examples:
  rollcall-jepsen run --workload register --nemesis kill --time-limit 60
  rollcall-jepsen run --workload register --nemesis all --time-limit 300 --seed 7
  rollcall-jepsen run --workload rollout,maintenance --nemesis all --secure
  rollcall-jepsen run --workload rollout --nemesis replace,kill,partition
  rollcall-jepsen run --workload budgets --nemesis all
  rollcall-jepsen run --workload redis --nemesis all
  rollcall-jepsen run --full --seed 7
  rollcall-jepsen check target/jepsen/latest
  rollcall-jepsen minimise target/jepsen/latest

Runs need root, /dev/fuse, iproute2, iptables and util-linux; everything happens in namespaces of its own.
Exit codes: 0 every promise held, 1 one was broken, 2 not enough evidence, 3 the run itself failed."
)]
pub struct Args {
    /// What to do
    #[command(subcommand)]
    pub command: Command,
}

/// What this program does.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Start a cluster, inject faults, and check what its clients saw
    Run(Run),
    /// List workloads and nemeses
    List,
    /// Check a run's folder again, without a cluster
    Check {
        /// The folder of a run
        folder: PathBuf,
    },
    /// Repeat a failed run to find the fewest faults that still make it fail
    Minimise {
        /// The folder of a run that broke a promise
        folder: PathBuf,
        /// Maximum number of runs
        #[arg(long, value_name = "N", default_value_t = 24)]
        runs: usize,
    },
    /// Run as a machine's init process
    #[command(hide = true)]
    FirstProcess(FirstProcess),
    /// Delay the packets of a netfilter queue
    #[command(hide = true)]
    Delay(Delayer),
    /// Keep a program running
    #[command(hide = true)]
    Keep(Keeper),
    /// Reboot the machine at once
    #[command(hide = true)]
    Reboot,
}

/// A run.
#[derive(Debug, Clone, ClapArgs)]
pub struct Run {
    /// Everything for half an hour: all workloads but `budgets` and `redis`, all faults, more clients
    #[arg(long, conflicts_with_all = ["workload", "nemesis", "time_limit", "clients", "rate"])]
    pub full: bool,

    /// Workloads to run at the same time
    #[arg(long, value_enum, value_delimiter = ',', default_value = "register")]
    pub workload: Vec<Workload>,

    /// Faults to inject: names, `all`, or `none`
    #[arg(long, value_delimiter = ',', value_name = "FAULT,…", default_value = "kill")]
    pub nemesis: Vec<String>,

    /// How long to inject faults
    #[arg(long, value_name = "SECONDS", default_value_t = 60)]
    pub time_limit: u64,

    /// Random seed
    #[arg(long, value_name = "N")]
    pub seed: Option<u64>,

    /// How many peers
    #[arg(long, value_name = "N", default_value_t = 3)]
    pub peers: usize,

    /// How many nodes, if a workload needs them [default: 3, and 6 for `budgets` and `redis`]
    #[arg(long, value_name = "N")]
    pub nodes: Option<usize>,

    /// How many clients
    #[arg(long, value_name = "N", default_value_t = 8)]
    pub clients: u64,

    /// How many registers
    #[arg(long, value_name = "N", default_value_t = 6)]
    pub keys: usize,

    /// Operations that each client tries in a second
    #[arg(long, value_name = "N", default_value_t = 15)]
    pub rate: u64,

    /// Lose a new file name in a power cut unless its folder was synced (strict POSIX)
    #[arg(long)]
    pub strict: bool,

    /// Use a secure cluster: mutual TLS, and clients with roles
    #[arg(long)]
    pub secure: bool,

    /// Where the run's folder is made [default: target/jepsen]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,

    /// Make the clients imitate a bug in the peers; the checks must find it
    #[arg(long, value_enum, value_name = "FAULT")]
    pub plant: Option<Plant>,

    /// Plant a fault in each peer, by its name (rollout/src/model/testing/planted.rs)
    #[arg(long, value_name = "FAULT")]
    pub plant_in_peers: Option<String>,

    /// Replay the faults in a run's schedule.json
    #[arg(long, value_name = "FILE")]
    pub schedule: Option<PathBuf>,
}

impl Run {
    /// Expands `--full`.
    pub fn spelled_out(mut self) -> Self {
        if self.full {
            self.workload = Workload::ALL.into_iter().filter(|workload| workload.own_node_count().is_none()).collect();
            self.nemesis = vec!["all".to_owned()];
            self.time_limit = 1_800;
            self.clients = 12;
            self.rate = 20;
        }
        self
    }

    /// The number of nodes. Fails if the workloads can't share them.
    pub fn node_count(&self) -> anyhow::Result<usize> {
        let on_nodes = || self.workload.iter().filter(|workload| workload.needs_nodes());
        let Some((owner, count)) = on_nodes().find_map(|workload| Some((workload, workload.own_node_count()?))) else {
            return Ok(if on_nodes().next().is_some() { self.nodes.unwrap_or(NODES) } else { 0 });
        };
        let name = owner.name();
        if let Some(other) = on_nodes().find(|workload| *workload != owner) {
            anyhow::bail!("`{name}` and `{}` can't share their nodes; run them apart", other.name());
        }
        anyhow::ensure!(self.nodes.is_none_or(|nodes| nodes == count), "`{name}` has {count} nodes; leave out --nodes");
        Ok(count)
    }

    /// The requested faults. Fails for an unknown name, or for a fault that does not suit the workloads.
    pub fn faults(&self) -> anyhow::Result<Vec<Fault>> {
        let has_nodes = self.workload.iter().any(|workload| workload.needs_nodes());
        let has_redis = self.workload.contains(&Workload::Redis);
        let objection = |fault: Fault| match fault {
            _ if fault.needs_nodes() && !has_nodes => Some("needs nodes; add --workload rollout"),
            _ if fault.needs_redis() && !has_redis => Some("needs Redis; use --workload redis"),
            _ if has_redis && !fault.suits_redis() => Some("harms Redis even without Rollcall; leave it out"),
            _ => None,
        };
        let is_in_all = |fault: &Fault| *fault != Fault::Replace && objection(*fault).is_none();
        let mut faults = Vec::new();
        for name in &self.nemesis {
            match name.as_str() {
                "all" => faults.extend(Fault::ALL.into_iter().filter(is_in_all)),
                "none" => {}
                name => match Fault::ALL.into_iter().find(|fault| fault.name() == name) {
                    Some(fault) => match objection(fault) {
                        Some(why) => anyhow::bail!("the nemesis {name:?} {why}"),
                        None => faults.push(fault),
                    },
                    None => anyhow::bail!("there is no nemesis {name:?}; `rollcall-jepsen list` lists them"),
                },
            }
        }
        faults.sort();
        faults.dedup();
        anyhow::ensure!(
            !faults.contains(&Fault::Replace) || self.can_replace_peers(&faults),
            "the nemesis \"replace\" needs --workload rollout and {PEER_COUNT} peers, and takes only kill and partition beside it"
        );
        Ok(faults)
    }

    /// The other workloads and faults expect each peer to stay.
    fn can_replace_peers(&self, faults: &[Fault]) -> bool {
        self.peers == PEER_COUNT
            && self.workload.contains(&Workload::Rollout)
            && self.workload.iter().all(|workload| matches!(workload, Workload::Register | Workload::Rollout))
            && faults.iter().all(|fault| matches!(fault, Fault::Replace | Fault::Kill | Fault::Partition))
    }
}
