//! Planted faults: deliberate bugs that show that the simulator can detect them. Only debug builds support them. The
//! peers' faults are in [`rollcall_rollout`]; this module has those of the simulated agent.

/// A planted fault in the simulated agent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::EnumIter, strum::EnumString, strum::Display)]
#[strum(serialize_all = "snake_case")]
#[repr(u8)]
pub enum Planted {
    /// The agent does not sync the start record of a hook that must not run twice.
    UnsyncedMark = 1,
    /// The agent does not sync the start record of a run's command.
    UnsyncedStart,
    /// The check of a swap still counts after a step has installed another release.
    SwapCheckKept,
    /// A patch leaves a package out that is neither held nor suspect.
    PackageForgotten,
}

#[cfg(debug_assertions)]
static PLANTED: std::sync::atomic::AtomicU8 = std::sync::atomic::AtomicU8::new(0);

/// Plants the named agent or peer fault in this process.
///
/// # Errors
/// No fault has that name.
#[cfg(debug_assertions)]
pub fn plant(name: &str) -> anyhow::Result<()> {
    if let Ok(fault) = name.parse::<Planted>() {
        PLANTED.store(fault as u8, std::sync::atomic::Ordering::SeqCst);
        return Ok(());
    }
    let fault = name.parse::<rollcall_rollout::Planted>().map_err(|_| unknown(name))?;
    rollcall_rollout::plant(Some(fault));
    if !uses_linter() {
        rollcall_rollout::disable_linter();
    }
    Ok(())
}

/// Whether states are linted. The linter could report these faults before the judge's own checks can.
pub(crate) fn uses_linter() -> bool {
    use rollcall_rollout::Planted::{
        DomainsIgnored, OccurrenceRepeated, OutMajorityIgnored, PlanIgnored, RollbackLoop, SetsIgnored, SilenceCounts,
    };
    ![SilenceCounts, SetsIgnored, DomainsIgnored, OutMajorityIgnored, PlanIgnored, OccurrenceRepeated, RollbackLoop]
        .into_iter()
        .any(rollcall_rollout::is_planted)
}

/// The names of all faults that can be planted.
#[cfg(debug_assertions)]
#[must_use]
pub fn names() -> Vec<String> {
    use strum::IntoEnumIterator as _;
    let of_peers = rollcall_rollout::Planted::iter().map(|fault| fault.to_string());
    of_peers.chain(Planted::iter().map(|fault| fault.to_string())).collect()
}

#[cfg(debug_assertions)]
fn unknown(name: &str) -> anyhow::Error {
    anyhow::anyhow!("no fault is called {name:?}; there are {}", names().join(", "))
}

/// Whether `fault` is planted.
#[cfg(debug_assertions)]
pub(crate) fn is_planted(fault: Planted) -> bool {
    PLANTED.load(std::sync::atomic::Ordering::Relaxed) == fault as u8
}

/// Release builds have no planted faults.
#[cfg(not(debug_assertions))]
pub(crate) const fn is_planted(_: Planted) -> bool {
    false
}
