//! What a task does on each of its machines.

use std::fmt;
use std::sync::Arc;

use bincode::{Decode, Encode, record};
use rollcall_ident::{GroupName, Millis, Revision, ScheduleName, WallTime, mask_arguments};

use super::{PatchRollback, PatchRules, VersionSets};

/// BOUND: the characters of a job's summary.
const MAX_SUMMARY: usize = 80;

/// What a task does on each of its machines.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Job {
    /// Installs updates of system packages.
    Patch(PatchJob),
    /// Runs a command.
    Run(RunJob),
    /// Drains all services, and takes the node out.
    Drain(DrainJob),
    /// Runs a command without a turn. Since feature level 8.
    RunNow(RunJob),
}

/// The kind of a [`Job`]. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display)]
#[strum(serialize_all = "snake_case")]
#[expect(missing_docs, reason = "they are the variants of `Job`")]
pub enum JobKind {
    Patch,
    Run,
    Drain,
    #[strum(serialize = "run")]
    RunNow,
}

/// Installs updates of system packages.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PatchJob {
    /// Which updates it installs, and what it may disturb.
    pub rules: PatchRules,
    /// The versions.
    pub sets: VersionSets,
    /// The limit for one installation. `None` leaves it to the agent.
    pub timeout: Option<Millis>,
    /// It takes a patch back, and has no versions. Since feature level 10.
    pub rollback: Option<PatchRollback>,
    /// A schedule that follows another has chosen the versions. Since feature level 11.
    pub staged: Option<Arc<StagedVersions>>,
}

/// What binds the work of a follower's night to its staging.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub struct StagedVersions {
    /// The schedule whose night it is.
    pub follower: ScheduleName,
    /// The schedule that it follows.
    pub staging: ScheduleName,
    /// The state from which the leader has chosen the versions.
    pub chosen_at: Revision,
    /// The versions that only a broken machine gets, as its repair.
    pub fixes: VersionSets,
}

/// Runs a command.
#[derive(Clone, PartialEq, Eq, Default)]
pub struct RunJob {
    /// The program and its arguments, or with a script only the arguments.
    pub arguments: Vec<String>,
    /// The contents of a file to run.
    pub script: Vec<u8>,
    /// That file's name.
    pub script_name: String,
    /// The only service to drain. Without a turn, it only selects the machines.
    pub group: Option<GroupName>,
    /// Restarts that service after the command.
    pub restarts: bool,
    /// Reloads its unit after the command. Since feature level 8.
    pub reloads: bool,
    /// The limit for one command. `None` leaves it to the agent.
    pub timeout: Option<Millis>,
    /// The arguments for events, if they have a secret. The proposing peer masks them, so that peers whose rules for secrets
    /// differ store the same. Since feature level 11.
    pub masked_arguments: Option<Vec<String>>,
}

/// FORMAT: a peer recognises a retry by the hash of this text, so it has only what the client has asked for.
impl fmt::Debug for RunJob {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { arguments, script, script_name, group, restarts, reloads, timeout, masked_arguments: _ } = self;
        f.debug_struct("RunJob")
            .field("arguments", arguments)
            .field("script", script)
            .field("script_name", script_name)
            .field("group", group)
            .field("restarts", restarts)
            .field("reloads", reloads)
            .field("timeout", timeout)
            .finish()
    }
}

/// Drains all services, and takes the node out.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct DrainJob {
    /// As in [`Out`](crate::Out).
    pub until: Option<WallTime>,
    /// As in [`Out`](crate::Out).
    pub waives_majority: bool,
}

impl PatchJob {
    /// The versions for the repair of a broken machine, which skips staging.
    pub(crate) fn sets_with_fixes(&self) -> VersionSets {
        let mut sets = self.sets.clone();
        for (platform, fixes) in self.staged.iter().flat_map(|staged| &staged.fixes) {
            sets.entry(platform.clone()).or_default().extend(fixes.clone());
        }
        sets
    }
}

record! { PatchJob {
    required: [rules],
    optional: [1 sets, 2 timeout, 3 rollback, 4 staged],
}}

record! { RunJob {
    required: [],
    optional: [1 arguments, 2 script, 3 script_name, 4 group, 5 restarts, 6 timeout, 7 reloads, 8 masked_arguments],
}}

record! { DrainJob {
    required: [],
    optional: [1 until, 2 waives_majority],
}}

impl JobKind {
    /// Whether the job is an operator's command.
    #[must_use]
    pub fn is_run(self) -> bool {
        matches!(self, Self::Run | Self::RunNow)
    }

    /// Whether each machine does the job in a turn.
    #[must_use]
    pub fn takes_turns(self) -> bool {
        self != Self::RunNow
    }
}

impl Job {
    /// Whether it is a patch with that rule.
    #[must_use]
    pub fn removes_old_kernels(&self) -> bool {
        matches!(self, Self::Patch(patch) if patch.rules.removes_old_kernels)
    }

    /// Whether it is a patch of only some packages.
    #[must_use]
    pub fn names_packages(&self) -> bool {
        matches!(self, Self::Patch(patch) if !patch.rules.packages.is_empty())
    }

    /// Present for the patch of a schedule that follows another.
    #[must_use]
    pub fn staged(&self) -> Option<&StagedVersions> {
        if let Self::Patch(patch) = self { patch.staged.as_deref() } else { None }
    }

    /// How many machines without a group may be down during one of its turns.
    #[must_use]
    pub fn ungrouped_parallel(&self) -> u32 {
        if let Self::Patch(patch) = self { patch.rules.ungrouped_parallel.max(1) } else { 1 }
    }

    /// Whether it is a patch with `--on-failure rollback`.
    #[must_use]
    pub fn rolls_back_on_failure(&self) -> bool {
        matches!(self, Self::Patch(patch) if patch.rules.rolls_back_on_failure)
    }

    /// Whether it is a run that reloads a unit.
    #[must_use]
    pub fn reloads(&self) -> bool {
        matches!(self, Self::Run(run) if run.reloads)
    }

    /// Its kind.
    #[must_use]
    pub fn kind(&self) -> JobKind {
        match self {
            Self::Patch(_) => JobKind::Patch,
            Self::Run(_) => JobKind::Run,
            Self::Drain(_) => JobKind::Drain,
            Self::RunNow(_) => JobKind::RunNow,
        }
    }

    /// The job on one line. It has all of a run's command, with the secrets masked.
    #[must_use]
    pub fn description(&self) -> String {
        self.describe(|run| mask_arguments(&run.arguments))
    }

    /// Its description with the secrets, for those who may start or approve it.
    #[must_use]
    pub fn whole_description(&self) -> String {
        self.describe(|run| run.arguments.clone())
    }

    /// The beginning of its description.
    #[must_use]
    pub fn summary(&self) -> String {
        beginning_of(self.description())
    }

    /// Its summary without the hash of a script, for headlines and lists.
    #[must_use]
    pub fn title(&self) -> String {
        beginning_of(self.without_hash(&self.description()))
    }

    /// FORMAT: events store this text, and the next two.
    pub(crate) fn logged_description(&self) -> String {
        self.describe(|run| run.masked_arguments.as_ref().unwrap_or(&run.arguments).clone())
    }

    pub(crate) fn logged_summary(&self) -> String {
        beginning_of(self.logged_description())
    }

    pub(crate) fn logged_title(&self) -> String {
        beginning_of(self.without_hash(&self.logged_description()))
    }

    /// The command of a run, with or without a turn.
    #[must_use]
    pub fn run(&self) -> Option<&RunJob> {
        match self {
            Self::Run(job) | Self::RunNow(job) => Some(job),
            Self::Patch(_) | Self::Drain(_) => None,
        }
    }

    fn describe(&self, arguments_of: fn(&RunJob) -> Vec<String>) -> String {
        match self {
            Self::Patch(job) => {
                job.rollback.as_ref().map_or_else(|| job.rules.description(), PatchRollback::description)
            }
            Self::Run(job) => job.command_line(&arguments_of(job)),
            Self::Drain(_) => "take the node out".to_owned(),
            Self::RunNow(job) => format!("without a turn: {}", job.command_line(&arguments_of(job))),
        }
    }

    fn without_hash(&self, description: &str) -> String {
        description.replacen(&self.run().map(RunJob::script_hash).unwrap_or_default(), "", 1)
    }
}

fn beginning_of(mut text: String) -> String {
    if let Some((end, _)) = text.char_indices().nth(MAX_SUMMARY) {
        text.replace_range(end.., "…");
    }
    text
}

impl RunJob {
    fn command_line(&self, arguments: &[String]) -> String {
        let script =
            (!self.script.is_empty()).then(|| format!("script {}{}", quoted(&self.script_name), self.script_hash()));
        script.into_iter().chain(arguments.iter().map(|it| quoted(it))).collect::<Vec<_>>().join(" ")
    }

    /// What follows the script's name in a description.
    fn script_hash(&self) -> String {
        if self.script.is_empty() { String::new() } else { format!(" (BLAKE3 {})", blake3::hash(&self.script)) }
    }
}

/// Shows where a word ends, and keeps control characters out of the text.
pub(crate) fn quoted(word: &str) -> String {
    let is_plain = |it: char| it.is_ascii_alphanumeric() || "-_./=:,+@%".contains(it);
    if !word.is_empty() && word.chars().all(is_plain) {
        return word.to_owned();
    }
    // DETERMINISM: `{:?}` would follow the compiler's version of Unicode.
    let is_hidden = |it: char| {
        it.is_control() || matches!(it, '\u{200b}'..='\u{200f}' | '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
    };
    let shown = |it: char| match it {
        '"' | '\\' => format!("\\{it}"),
        _ if is_hidden(it) => it.escape_default().to_string(),
        _ => it.to_string(),
    };
    format!("\"{}\"", word.chars().map(shown).collect::<String>())
}
