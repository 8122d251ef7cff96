//! Remembers the units that a health check has named with `status starts=UNIT …`.
//!
//! The service decides when they run, and its check judges them. The record outlasts a reboot, after which a patch may
//! check the machine's units before the first health check.

use crate::context::service::ServiceContext;
use crate::context::unit_record::UnitRecord;
use crate::host::process::Exit;
use crate::host::systemd::UnitName;
use crate::tools::hooks::HookEnd;

/// BOUND: the units of one service.
const MAX_UNITS: usize = 32;

impl ServiceContext {
    /// The units that this service starts and stops itself.
    pub(crate) fn started_units(&self) -> Vec<String> {
        UnitRecord::load(&self.layout).started_units
    }

    /// A check that fails may end before it prints the line, so only one that passes clears the list.
    pub(super) fn note_started_units(&self, check: &HookEnd) {
        let line = check.output.status("starts");
        if self.unit.is_none() || (line.is_none() && check.exit != Exit::Code(0)) {
            return;
        }
        let names = line.unwrap_or_default().split_whitespace().filter_map(|word| word.parse::<UnitName>().ok());
        let units = names.take(MAX_UNITS).map(|name| name.to_string()).collect();
        if let Err(error) = UnitRecord::update(&self.layout, |record| record.started_units = units) {
            tracing::warn!(group = %self.group, %error, "could not record the units that the service starts");
        }
    }
}
