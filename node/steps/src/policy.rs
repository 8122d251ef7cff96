//! Re-run policies. They *settle* a hook whose outcome was lost in a crash: it runs again, counts as done, or fails.

use crate::Hook;

/// A hook's re-run policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Rerun {
    /// Run it again: it is idempotent.
    Rerun,
    /// Ask the `probe` hook whether it took effect.
    Probe,
    /// Fail the phase.
    Fail,
    /// Never start it twice. Its outcome is only logged.
    AssumeDone,
}

/// The result of applying a re-run policy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Settled {
    /// Continue the phase as if the hook had succeeded.
    Done,
    /// Run the hook again: it took no effect, or is idempotent.
    RunAgain,
    /// Fail the phase, because the outcome stays unknown.
    Fail,
    /// Run `probe`, then call [`settle`] with its exit code.
    AskProbe,
}

/// The policy for `hook`: the configured one, or else the default. A release that configures a probe but has none gets
/// the default.
#[must_use]
pub fn rerun_policy(hook: Hook, configured: Option<Rerun>, has_probe: bool) -> Rerun {
    match configured {
        Some(Rerun::Probe) if !has_probe => default_policy(hook, false),
        Some(policy) => policy,
        None => default_policy(hook, has_probe),
    }
}

fn default_policy(hook: Hook, has_probe: bool) -> Rerun {
    match hook {
        Hook::Install | Hook::Drain if has_probe => Rerun::Probe,
        Hook::PreStop | Hook::PostStop => Rerun::AssumeDone,
        Hook::Install
        | Hook::Drain
        | Hook::Undrain
        | Hook::ReadyToUpdate
        | Hook::Init
        | Hook::Run
        | Hook::PostRun
        | Hook::HealthCheck
        | Hook::Suitability
        | Hook::Probe
        | Hook::Preflight
        | Hook::SwitchOver
        | Hook::Finalize
        | Hook::Detect
        | Hook::Uninstall => Rerun::Rerun,
    }
}

/// Applies a policy. `probe_exit` is `None` before the probe has run, and `Some(None)` if it was killed.
#[must_use]
pub fn settle(policy: Rerun, probe_exit: Option<Option<i32>>) -> Settled {
    match (policy, probe_exit) {
        (Rerun::Rerun, _) => Settled::RunAgain,
        (Rerun::AssumeDone, _) => Settled::Done,
        (Rerun::Fail, _) => Settled::Fail,
        (Rerun::Probe, None) => Settled::AskProbe,
        (Rerun::Probe, Some(Some(0))) => Settled::Done,
        (Rerun::Probe, Some(Some(1))) => Settled::RunAgain,
        (Rerun::Probe, Some(_)) => Settled::Fail,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn probe_is_the_default_if_the_release_has_one() {
        assert_eq!(rerun_policy(Hook::Install, None, true), Rerun::Probe);
        assert_eq!(rerun_policy(Hook::Install, None, false), Rerun::Rerun);
        assert_eq!(rerun_policy(Hook::Drain, Some(Rerun::Fail), true), Rerun::Fail);
        assert_eq!(rerun_policy(Hook::Drain, Some(Rerun::Probe), false), Rerun::Rerun);
        assert_eq!(rerun_policy(Hook::PostStop, None, true), Rerun::AssumeDone);
    }

    #[test]
    fn inconclusive_probe_fails_the_phase() {
        assert_eq!(settle(Rerun::Probe, None), Settled::AskProbe);
        assert_eq!(settle(Rerun::Probe, Some(Some(0))), Settled::Done);
        assert_eq!(settle(Rerun::Probe, Some(Some(1))), Settled::RunAgain);
        assert_eq!(settle(Rerun::Probe, Some(Some(2))), Settled::Fail);
        assert_eq!(settle(Rerun::Probe, Some(None)), Settled::Fail);
    }
}
