//! The list of commands, and the parser of the command line.

pub mod completions;
pub mod help;
pub mod man;

use clap::{CommandFactory, Parser, Subcommand};

use crate::commands::{
    access, adopt, alertmanager, audit, channel, cluster, dashboard, deploy, dev, discover, doctor, events, explain,
    finalize, freeze, group, logs, node, notify, pack, package, quarantine, rollback, rollout, schedule, snapshot,
    status, task, token, updates, upgrade, window,
};
use crate::input::args::GlobalArgs;

const AFTER_HELP: &str = "\
Examples:
  rollcall dev                                        try Rollcall on this machine
  rollcall login                                      log in with an invitation
  rollcall cluster status                             show the peers
  rollcall discover                                   find the services, and print how to adopt them
  rollcall upgrade redis                              roll out the newest package version
  rollcall patch                                      install all other updates, machine by machine
  rollcall deploy app ./build                         roll out your own program
  rollcall rollout status redis.default --watch       watch it, node by node
  rollcall explain redis.default                      see what it is waiting for

Exit codes: 0 done, 1 refused or failed, 2 usage, 3 unreachable or no leader, 4 timed out.";

/// Rolls out a release to the nodes of a service group, checking each node's health before the next.
#[derive(Debug, Parser)]
#[command(name = "rollcall", version = rollcall_ident::version_text(), after_help = AFTER_HELP, max_term_width = 100)]
pub struct Cli {
    #[command(flatten)]
    pub global: GlobalArgs,
    #[command(subcommand)]
    pub command: Command,
}

/// The command families. Each has a place in [`help`]'s headings.
#[derive(Debug, Subcommand)]
pub enum Command {
    #[command(aliases = ["health", "ps"])]
    Status(status::StatusArgs),
    Discover(discover::DiscoverArgs),
    Adopt(Box<adopt::AdoptArgs>),
    Upgrade(Box<upgrade::UpgradeArgs>),
    Finalize(finalize::FinalizeArgs),
    Patch(task::patch::PatchArgs),
    Updates(updates::UpdatesArgs),
    Run(task::run::RunArgs),
    Deploy(deploy::DeployArgs),
    /// Restart a group's members in turn, with the release that they run
    #[command(after_help = "Example:\n  rollcall restart redis --watch --reason 'new libssl'")]
    Restart(rollout::start::ReloadableRestartArgs),
    /// Take back a patch, or a group's latest update
    #[command(after_help = "\
Examples:
  rollcall rollback redis --dry-run
  rollcall rollback redis --watch --reason 'slower than before'
  rollcall rollback redis --to-revision r42
  rollcall rollback r57 --nodes web-1 --package 'libssl*'

An active update goes back in reverse order. After an update has ended, a new rollout takes the
group to the release that all members ran before. It goes back only once; to go further, pass
--to-revision with an id from `rollcall rollout history`. It continues a rollback that was stopped,
and ignores restarts and reboots.

A patch must be paused or have ended. A paused one stops once none of its machines is broken. Each
machine keeps the patches of two weeks. A downgrade restores no data.")]
    Rollback(rollback::RollbackArgs),
    /// Declare service groups: the nodes that run one package under one policy
    #[command(subcommand)]
    Group(group::GroupCommand),
    /// Start, watch, pause, retry or stop an update, a patch or a run
    #[command(subcommand)]
    Rollout(rollout::RolloutCommand),
    /// List, hold, drain, take out and remove the machines that run the agent
    #[command(subcommand)]
    Node(node::NodeCommand),
    /// List and revoke tokens, which allow nodes to be down
    #[command(subcommand)]
    Token(token::TokenCommand),
    /// Manage channels: named sets of releases that groups follow
    #[command(subcommand)]
    Channel(channel::ChannelCommand),
    /// List releases, and add them to or remove them from channels
    #[command(subcommand)]
    Package(package::PackageCommand),
    /// Keep releases from being started
    #[command(subcommand)]
    Quarantine(quarantine::QuarantineCommand),
    /// Let the cluster patch its machines by itself, such as every night
    #[command(subcommand)]
    Schedule(schedule::ScheduleCommand),
    /// Manage maintenance windows, in which groups may be updated
    #[command(subcommand)]
    Window(window::WindowCommand),
    /// Manage change freezes, which block updates for a period
    #[command(subcommand)]
    Freeze(freeze::FreezeCommand),
    /// Send a webhook or a Slack message for each concern
    #[command(subcommand)]
    Notify(notify::NotifyCommand),
    /// Connect Alertmanager, so that turns are silenced and alerts hold or fail rollouts
    #[command(subcommand)]
    Alertmanager(alertmanager::AlertmanagerCommand),
    Explain(explain::ExplainArgs),
    #[command(alias = "tail")]
    Logs(logs::LogsArgs),
    Events(events::EventsArgs),
    Audit(audit::AuditArgs),
    /// Create a cluster and manage its peers
    #[command(subcommand)]
    Cluster(cluster::ClusterCommand),
    /// Save, inspect and restore snapshots of the cluster
    #[command(subcommand, alias = "backup")]
    Snapshot(snapshot::SnapshotCommand),
    Login(access::login::LoginArgs),
    /// Show your name and roles in the cluster
    #[command(after_help = "Example:\n  rollcall whoami")]
    Whoami,
    /// List, select and remove the logins on this machine
    #[command(subcommand)]
    Context(access::context::ContextCommand),
    /// Invite nodes, peers and people to a secure cluster
    #[command(subcommand)]
    Invite(access::invite::InviteCommand),
    /// Manage people and their roles
    #[command(subcommand)]
    User(access::user::UserCommand),
    /// Create bearer keys, and list and revoke all keys
    #[command(subcommand)]
    Key(access::key::KeyCommand),
    Dashboard(dashboard::DashboardArgs),
    Doctor(doctor::DoctorArgs),
    Pack(pack::PackArgs),
    Dev(dev::DevArgs),
    Completions(completions::CompletionsArgs),
    Man(man::ManArgs),
    /// Print the version of this command; `cluster status` shows those of the peers
    #[command(after_help = "Example:\n  rollcall version")]
    Version,
}

/// Builds the command line parser.
pub fn command() -> clap::Command {
    help::with_everyday_commands(plain_command())
}

pub fn plain_command() -> clap::Command {
    help::with_synonyms(ignore_empty_variables(Cli::command()))
}

/// Treats an empty variable as unset. CI systems and unit files often define variables without a value.
fn ignore_empty_variables(command: clap::Command) -> clap::Command {
    let is_empty = |arg: &clap::Arg| arg.get_env().and_then(std::env::var_os).is_some_and(|value| value.is_empty());
    command.mut_args(|arg| if is_empty(&arg) { arg.env(None) } else { arg }).mut_subcommands(ignore_empty_variables)
}
