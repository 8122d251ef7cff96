//! The units that go down with a unit, and that `systemctl restart` would bring back.

use std::collections::{BTreeSet, VecDeque};

use rollcall_ident::StableSort as _;

use super::state::check_unit;
use super::{Bus, BusError, UnitName, UnitState};

/// BOUND: the companions of one unit. Each costs a call whenever a service on the machine starts or stops.
const MAX_COMPANIONS: usize = 256;

/// Everything that systemd stops with a unit, and the triggers of all these units.
#[derive(Debug, Clone, Default)]
pub struct Companions(Vec<UnitState>);

/// Whether a unit of this name starts a service on demand. While that service's start is blocked, it would try until it
/// hits its trigger limit, and fail for good.
#[must_use]
pub fn is_trigger(unit: &str) -> bool {
    matches!(unit.rsplit_once('.'), Some((_, "socket" | "path")))
}

fn neighbours(unit: &UnitState) -> impl Iterator<Item = String> {
    unit.triggers.iter().filter(|name| is_trigger(name)).chain(&unit.stops).cloned()
}

impl Companions {
    /// Finds those of `unit`. `known` adds units that systemd may have unloaded since they were stopped.
    ///
    /// # Errors
    /// [`BusError`]
    pub async fn find(bus: &mut Bus, unit: &UnitState, known: &[String]) -> Result<Self, BusError> {
        let mut pending: VecDeque<String> = neighbours(unit).chain(known.iter().cloned()).collect();
        let (mut seen, mut found) = (BTreeSet::from([unit.id.clone()]), Vec::new());
        while let Some(name) = pending.pop_front().filter(|_| found.len() <= MAX_COMPANIONS) {
            if seen.insert(name.clone()) {
                let companion = bus.peek(&name).await?;
                pending.extend(neighbours(&companion));
                found.push(companion);
            }
        }
        found.stable_sort_by(|a, b| a.id.cmp(&b.id));
        Ok(Self(found))
    }

    /// All that systemd has loaded, by name.
    #[must_use]
    pub fn all(&self) -> &[UnitState] {
        &self.0
    }

    /// Those that are up or starting.
    pub fn running(&self) -> impl Iterator<Item = &UnitState> {
        self.0.iter().filter(|unit| !unit.is_at_rest() && !unit.is_stopping())
    }

    fn problem(&self) -> Option<String> {
        if self.0.len() > MAX_COMPANIONS {
            return Some(format!("more than {MAX_COMPANIONS} units depend on it"));
        }
        self.running().find_map(|unit| {
            let problem = if unit.main_pid == std::process::id() {
                "is the agent's own unit, and would stop with it"
            } else if unit.refuses_manual_jobs {
                "would stop with it, and refuses manual starts or stops"
            } else {
                return None;
            };
            Some(format!("{} {problem}: replace that dependency with Wants=", unit.id))
        })
    }
}

/// Reads a unit that is to be rolled, and its companions.
///
/// # Errors
/// Why it can't be rolled, and how to fix that.
pub async fn check_with_companions(bus: &mut Bus, name: &UnitName) -> Result<(UnitState, Companions), String> {
    let state = check_unit(bus, name).await?;
    let companions = Companions::find(bus, &state, &[]).await.map_err(|error| format!("{name}: {error}"))?;
    match companions.problem() {
        Some(problem) => Err(format!("{} can't be stopped: {problem}", state.id)),
        None => Ok((state, companions)),
    }
}
