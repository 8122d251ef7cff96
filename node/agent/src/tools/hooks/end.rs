//! How a hook ended.

use std::time::Duration;

use rollcall_steps::Hook;

use super::HookOutput;
use crate::host::process::Exit;

/// The result of a hook run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HookEnd {
    /// How the hook ended.
    pub exit: Exit,
    /// The hook's output.
    pub output: HookOutput,
    /// The duration of the run.
    pub took: Duration,
}

impl HookEnd {
    /// How the hook ended, with its last line of output.
    #[must_use]
    pub fn summary(&self, hook: Hook) -> String {
        format!(
            "hook {} {}{}",
            hook.name(),
            self.exit,
            self.last_line().map(|line| format!(": {line}")).unwrap_or_default()
        )
    }

    /// The last line of output that is not empty.
    #[must_use]
    pub fn last_line(&self) -> Option<&str> {
        self.output.tail.lines().map(str::trim).rfind(|line| !line.is_empty())
    }
}
