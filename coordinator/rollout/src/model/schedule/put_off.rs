//! What a schedule has put off on a machine, because something would not come back. Since feature level 10.

use bincode::record;

/// BOUND: the units and the packages in one sentence.
const MAX_IN_SENTENCE: usize = 5;

/// One risk, and what waits because of it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct PutOff {
    /// The name by which a schedule accepts it.
    pub risk: String,
    /// The unit, the container or the job.
    pub subject: String,
    /// What is the matter, in the agent's words.
    pub cause: String,
    /// What a person can do about it.
    pub remedy: String,
    /// A later night goes on without a person.
    pub ends_by_itself: bool,
    /// The reboot waits.
    pub is_reboot_due: bool,
    /// The first units whose restart waits.
    pub units: Vec<String>,
    /// The first packages whose update waits.
    pub packages: Vec<String>,
}

record! { PutOff {
    required: [],
    optional: [1 risk, 2 subject, 3 cause, 4 remedy, 5 ends_by_itself, 6 is_reboot_due, 7 units, 8 packages],
}}

impl PutOff {
    /// Whether installed updates are not in use because of it.
    pub(crate) fn keeps_old_code(&self) -> bool {
        self.is_reboot_due || !self.units.is_empty()
    }

    /// The largest thing that is not done, as a clause about the machine.
    pub(super) fn undone_work(&self) -> String {
        let listed = |names: &[String]| {
            let more = if names.len() > MAX_IN_SENTENCE { " and more" } else { "" };
            format!("{}{more}", names[..names.len().min(MAX_IN_SENTENCE)].join(", "))
        };
        match (self.is_reboot_due, &self.units[..]) {
            (true, _) => "not rebooted".to_owned(),
            (false, []) => format!("{} not updated", listed(&self.packages)),
            (false, units) => format!("{} not restarted", listed(units)),
        }
    }
}
