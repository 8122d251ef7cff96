//! What a driver publishes about the process of its service.

use rollcall_ident::GroupName;
use rollcall_steps::Instance;
use tokio::time::Instant;

use crate::host::systemd::UnitCommand;

/// The published state of the process.
#[derive(Debug, Clone, Default)]
pub struct ProcessView {
    /// The running process, if any.
    pub instance: Option<Instance>,
    /// When the process started.
    pub up_since: Option<Instant>,
    /// A previous agent run started the process.
    pub is_adopted: bool,
    /// The number of unexpected exits and failed restarts since the agent started.
    pub exit_count: u64,
    /// Describes the most recent of them.
    pub last_exit: Option<String>,
    /// No process runs yet, but `init` is running or about to run.
    pub is_starting: bool,
    /// The unit is down, and neither systemd nor the agent is going to start it.
    pub stays_down: bool,
    /// The unit is disabled on a machine with Pacemaker.
    pub is_left_to_pacemaker: bool,
    /// How often somebody else has restarted the unit since the agent started.
    pub foreign_start_count: u64,
    /// The last process that systemd has stopped as planned, unless the unit has crashed since.
    pub planned_stop_pid: Option<u32>,
    /// How the unit starts its server. Empty with `supervise`.
    pub unit_command: UnitCommand,
    /// The units that stop and start with the unit.
    pub dependents: Dependents,
}

/// What goes down with a unit, as the cluster is told.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Dependents {
    /// The units' names.
    pub units: Vec<String>,
    /// The node's groups to which some of them belong.
    pub groups: Vec<GroupName>,
}
