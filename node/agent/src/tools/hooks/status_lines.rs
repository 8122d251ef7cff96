//! Collects the lines `status KEY=VALUE` of a hook's standard output, however much other output follows them.

use std::collections::BTreeMap;

/// BOUND: the bytes of one line. The longest list of sets fits.
pub const STATUS_LINE_BYTES: usize = 512 << 10;

/// The keys that the agent reads. BOUND: it keeps no others.
const KEYS: [&str; 21] = [
    "primary",
    "version",
    "drift",
    "sole_primary_of",
    "voters",
    "no_way_back",
    "sets",
    "set",
    "cannot_drain",
    "log_file",
    "progress",
    "outage",
    "cannot_serve",
    "settings",
    "forgets",
    "degraded",
    "sites",
    "cluster",
    "links",
    "needs",
    "starts",
];

/// The keys whose lines add up. If only the last one counted, a member would lose sets.
const LIST_KEYS: [&str; 2] = ["sets", "set"];

/// The last value of each key, or all values of a list.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct StatusLines {
    /// Each value, and whether its end is missing.
    values: BTreeMap<&'static str, (String, bool)>,
    /// The line that has not ended yet, with at most one byte more than the limit.
    line: Vec<u8>,
}

impl StatusLines {
    /// The value in the last line of this key. For a list, the values of all its lines, each on a line.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&str> {
        debug_assert!(KEYS.contains(&key), "{key} is not collected");
        self.values.get(key).map(|(value, _)| value.as_str())
    }

    /// Whether those lines were longer than [`STATUS_LINE_BYTES`], so that the end of its value is missing.
    #[must_use]
    pub fn is_cut_off(&self, key: &str) -> bool {
        self.values.get(key).is_some_and(|(_, is_cut_off)| *is_cut_off)
    }

    pub(super) fn push(&mut self, bytes: &[u8]) {
        for part in bytes.split_inclusive(|byte| *byte == b'\n') {
            let room = STATUS_LINE_BYTES + 1 - self.line.len();
            self.line.extend_from_slice(&part[..part.len().min(room)]);
            if part.ends_with(b"\n") {
                self.end_line();
            }
        }
    }

    /// The last line of the output may lack its line break.
    pub(super) fn end_line(&mut self) {
        if let Some(statement) = self.line.trim_ascii_start().strip_prefix(b"status ") {
            let statement = String::from_utf8_lossy(statement);
            let known = statement.split_once('=').and_then(|(key, value)| {
                Some((KEYS.into_iter().find(|known| *known == key.trim())?, value.trim().to_owned()))
            });
            if let Some((key, value)) = known {
                let is_too_long = self.line.len() > STATUS_LINE_BYTES;
                match self.values.get_mut(key).filter(|_| LIST_KEYS.contains(&key)) {
                    Some((list, is_cut_off)) if is_too_long || list.len() + value.len() >= STATUS_LINE_BYTES => {
                        *is_cut_off = true;
                    }
                    Some((list, _)) => list.extend(["\n", &value]),
                    None => drop(self.values.insert(key, (value, is_too_long))),
                }
            }
        }
        self.line.clear();
    }
}
