//! Selects the events of a group or a node.

use rollcall_ident::{GroupName, NodeId, NodeName};
use rollcall_proto::v1;
use rollcall_rollout::{Event, HistoryRecord};

use crate::consensus::storage::{Backwards, History, HistoryError, Topic};
use crate::messages::convert::{self, FieldError};

/// The events that a caller has asked for.
pub struct EventFilter {
    group: Option<GroupName>,
    /// A name or an id. If it is empty, events need no node.
    node: String,
    node_id: Option<NodeId>,
    pub topics: Vec<Topic>,
}

impl EventFilter {
    pub fn parse(group: &str, node: String) -> Result<Self, FieldError> {
        let group = convert::optional::<GroupName>("group", group)?;
        let of_node = (!node.is_empty()).then(|| Topic::node(&node));
        let topics = of_node.into_iter().chain(group.as_ref().map(Topic::group)).collect();
        Ok(Self { group, node_id: node.parse().ok(), node, topics })
    }

    /// The matching events of one revision.
    pub fn events(&self, record: &HistoryRecord) -> Vec<v1::Event> {
        record.events.iter().filter(|event| self.accepts(event)).map(|event| convert::event(record, event)).collect()
    }

    fn accepts(&self, event: &Event) -> bool {
        let is_node = |(id, name): (NodeId, &NodeName)| Some(id) == self.node_id || name.as_str() == self.node;
        !event.is_proof()
            && (self.group.is_none() || event.group() == self.group.as_ref())
            && (self.node.is_empty() || event.node().is_some_and(is_node))
    }

    /// The latest revision that `count` matching events follow, or else `since`.
    pub async fn revision_before_last(&self, count: usize, since: u64, history: &History) -> Result<u64, HistoryError> {
        let bounds = history.bounds();
        let mut windows = Backwards::new(history, &self.topics, bounds.applied.0, since.max(bounds.floor.0));
        let mut found_count = 0;
        while let Some(records) = windows.next().await? {
            for record in records.iter().rev() {
                found_count += record.events.iter().filter(|event| self.accepts(event)).count();
                if found_count >= count {
                    return Ok(record.revision.0 - 1);
                }
            }
        }
        Ok(since)
    }
}
