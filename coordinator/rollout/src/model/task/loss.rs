//! What a machine has lost through work that has ended, and that therefore can't pause for it. Since feature level 11.

use bincode::record;
use rollcall_ident::RolloutId;

/// One loss, as the machine's agent reports it until it ends.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Loss {
    /// The units and the containers.
    pub names: Vec<String>,
    /// What is the matter with them, in the agent's words.
    pub detail: String,
    /// The patch that has restarted the unit. `None` if a lock's command has caused the loss.
    pub patch: Option<RolloutId>,
    /// It has lasted long enough to need a person.
    pub is_lasting: bool,
    /// The packages of that patch which the unit has used. Empty if that is unknown.
    pub packages: Vec<String>,
}

record! { Loss {
    required: [],
    optional: [1 names, 2 detail, 3 patch, 4 is_lasting, 5 packages],
}}
