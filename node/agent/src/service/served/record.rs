//! The file `served.json` among the records of one piece of work: what must be back at the end of its turn.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};

use rollcall_packages::{Container, Folders};
use serde::{Deserialize, Serialize};

use super::listeners::NotedListeners;
use crate::context::node::NodeContext;
use crate::host::disk::{read_optional, write_atomic};
use crate::service::sites::{Proxy, take_over_proxies};

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Served {
    pub rollout: String,
    /// All of it has been back once, so the rollout's next turn notes afresh.
    pub was_back: bool,
    /// The boot in which the first of it was noted.
    pub boot: String,
    /// The units whose configuration has passed its test, each with the name of its program.
    pub valid_configs: BTreeMap<String, String>,
    pub containers: Vec<Container>,
    #[serde(flatten)]
    pub listeners: NotedListeners,
    /// Only a note that is kept for a rollback has any, and one of 0.7. See [`Self::move_sites_to_their_record`].
    pub proxies: BTreeMap<String, Proxy>,
    /// The id of each unit's run at the time of the note.
    pub invocations: BTreeMap<String, String>,
    /// The work may stop or remove a unit on purpose.
    #[serde(default)]
    pub excuses_stops: bool,
    /// The steady units that no boot starts.
    #[serde(default)]
    pub not_enabled: BTreeSet<String>,
    /// The units that were dead at the note, and that must run again, because they ran before earlier work.
    #[serde(default)]
    pub revived: BTreeSet<String>,
    /// What could not be listed, and is thus not checked. One sentence for each.
    #[serde(default)]
    pub unknown: BTreeSet<String>,
}

/// Begins a sentence in [`Served::unknown`] that only held for an earlier turn of the work.
const IN_EARLIER_TURN: &str = "in an earlier turn: ";

pub(super) fn file_in(folders: &Folders) -> PathBuf {
    folders.records.join("served.json")
}

impl Served {
    /// `None` if an older agent has begun the turn.
    ///
    /// # Errors
    /// It is damaged, or can't be read.
    pub fn load(file: &Path) -> Result<Option<Self>, String> {
        let parse = |bytes: Vec<u8>| serde_json::from_slice(&bytes).map_err(|error| format!("it is damaged: {error}"));
        read_optional(file).map_err(|error| error.to_string())?.map(parse).transpose()
    }

    /// # Errors
    /// It can't be written.
    pub fn store(&self, file: &Path) -> Result<(), String> {
        let text = serde_json::to_vec(self).expect("strings and numbers always serialise");
        write_atomic(file, &text).map_err(|error| error.to_string())
    }

    /// # Errors
    /// That record or this note can't be written.
    pub fn move_sites_to_their_record(&mut self, node: &NodeContext, file: &Path) -> Result<(), String> {
        if self.proxies.is_empty() {
            return Ok(());
        }
        take_over_proxies(node, &self.rollout, std::mem::take(&mut self.proxies))?;
        self.store(file)
    }

    /// Whether a turn of this rollout follows a try that has not got everything back.
    pub fn is_open_for(&self, rollout: &str) -> bool {
        self.rollout == rollout && !self.was_back
    }

    /// Keeps what an earlier try of the rollout has noted and not got back, because that try may have broken it.
    pub fn inherit(&mut self, earlier: Self) {
        // What an earlier turn could not list, it may have broken unnoticed.
        let is_same_work = earlier.rollout == self.rollout;
        for sentence in earlier.unknown.iter().filter(|_| is_same_work) {
            let sentence = sentence.trim_start_matches(IN_EARLIER_TURN);
            if !self.unknown.contains(sentence) {
                self.unknown.insert(format!("{IN_EARLIER_TURN}{sentence}"));
            }
        }
        if !earlier.is_open_for(&self.rollout) {
            return;
        }
        // The earlier lists decide what must be back. If they are complete, this turn checks everything.
        if earlier.unknown.is_empty() {
            self.unknown.clear();
        }
        let is_same = |left: &Container, right: &Container| (left.runtime, &left.name) == (right.runtime, &right.name);
        self.containers.retain(|own| !earlier.containers.iter().any(|other| is_same(own, other)));
        self.containers.extend(earlier.containers);
        self.listeners.extend(earlier.listeners);
        self.boot = earlier.boot;
        self.valid_configs.extend(earlier.valid_configs);
        self.invocations.extend(earlier.invocations);
        self.revived.extend(earlier.revived);
    }
}

#[cfg(test)]
mod tests {
    use std::net::SocketAddr;

    use super::*;

    #[test]
    fn only_a_retry_inherits_what_is_not_back() {
        let with_port = |rollout: &str, port: u16| {
            let mut served = Served { rollout: rollout.to_owned(), ..Served::default() };
            served.listeners.ports.insert("app.service".to_owned(), [SocketAddr::from(([0; 4], port))].into());
            served
        };
        let ports_after = |earlier: Served| {
            let mut served = with_port("r1", 80);
            served.inherit(earlier);
            Vec::from_iter(served.listeners.ports["app.service"].iter().map(SocketAddr::port))
        };
        assert_eq!(ports_after(with_port("r1", 443)), [80, 443]);
        assert_eq!(ports_after(with_port("r0", 443)), [80]);
        assert_eq!(ports_after(Served { was_back: true, ..with_port("r1", 443) }), [80]);
    }

    #[test]
    fn what_a_turn_could_not_list_stays_unknown_for_the_same_work() {
        let note = |rollout: &str, unknown: &[&str]| Served {
            rollout: rollout.to_owned(),
            unknown: unknown.iter().map(ToString::to_string).collect(),
            ..Served::default()
        };
        let after = |earlier: Served, mut served: Served| {
            served.inherit(earlier);
            served
        };
        let second = after(note("r1", &["sites"]), note("r1", &[]));
        assert_eq!(second, note("r1", &["in an earlier turn: sites"]));
        assert_eq!(after(second.clone(), note("r1", &[])), second);
        assert_eq!(after(second.clone(), note("r1", &["sites"])), note("r1", &["sites"]));
        assert_eq!(after(second, note("r2", &[])), note("r2", &[]));
        // A retry checks the complete lists of its first try. A further turn has only its own.
        assert_eq!(after(note("r1", &[]), note("r1", &["sites"])), note("r1", &[]));
        let passed = Served { was_back: true, ..note("r1", &[]) };
        assert_eq!(after(passed, note("r1", &["sites"])), note("r1", &["sites"]));
    }

    #[test]
    fn records_of_released_agents_lose_nothing() {
        crate::host::disk::recorded::assert_json_is_kept("served.json", |file| Served::load(file).unwrap());
    }
}
