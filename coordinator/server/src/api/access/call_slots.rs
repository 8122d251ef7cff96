//! Limits the concurrent calls on a connection that has shown no known key.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::sync::{Arc, Mutex, PoisonError};

use tonic::Status;

use crate::messages::convert;

/// BOUND: an enrolment or a health probe needs one call.
const CALLS_PER_CONNECTION: usize = 8;

/// The number of running calls by connection id. Clones share the counts.
#[derive(Clone, Default)]
pub struct CallSlots(Arc<Mutex<BTreeMap<u64, usize>>>);

/// One running call. Dropping it frees the slot.
pub struct CallSlot {
    slots: CallSlots,
    connection: u64,
}

impl CallSlots {
    /// Takes a slot, or refuses the call.
    pub fn take(&self, connection: u64) -> Result<CallSlot, Status> {
        let mut counts = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let count = counts.entry(connection).or_default();
        if *count == CALLS_PER_CONNECTION {
            let message = format!("a connection without a known key may run {CALLS_PER_CONNECTION} calls at once");
            return Err(convert::retry_later("too_many_calls", message));
        }
        *count += 1;
        Ok(CallSlot { slots: self.clone(), connection })
    }
}

impl Drop for CallSlot {
    fn drop(&mut self) {
        let mut counts = self.slots.0.lock().unwrap_or_else(PoisonError::into_inner);
        if let Entry::Occupied(mut count) = counts.entry(self.connection) {
            *count.get_mut() -= 1;
            if *count.get() == 0 {
                count.remove();
            }
        }
    }
}
