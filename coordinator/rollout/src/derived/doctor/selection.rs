//! Finds the nodes of many selectors, without a scan of all nodes for each.

use std::collections::BTreeMap;

use rollcall_ident::{NodeId, NodePattern};

use crate::model::assignment::Selector;
use crate::model::state::{Node, State};

/// All nodes, by name and by label.
pub(super) struct NodeIndex<'a> {
    /// Patterns ignore case, so the names are in lower case.
    by_name: BTreeMap<(String, NodeId), &'a Node>,
    by_label: BTreeMap<(&'a str, &'a str), Vec<&'a Node>>,
}

impl<'a> NodeIndex<'a> {
    pub fn of(state: &'a State) -> Self {
        let mut index = Self { by_name: BTreeMap::new(), by_label: BTreeMap::new() };
        for node in state.nodes.values() {
            index.by_name.insert((node.name.as_str().to_ascii_lowercase(), node.id), node);
            for (key, value) in &node.labels {
                index.by_label.entry((key, value)).or_default().push(node);
            }
        }
        index
    }

    /// The nodes that `selector` matches, in the order of their ids.
    pub fn selected_by(&self, selector: &Selector) -> impl Iterator<Item = &'a Node> + use<'a> {
        let with_label = |(key, value): (&String, &String)| {
            self.by_label.get(&(key.as_str(), value.as_str())).cloned().unwrap_or_default()
        };
        let candidates = if selector.names.is_empty() {
            selector.labels.iter().map(with_label).min_by_key(Vec::len).unwrap_or_default()
        } else {
            selector.names.iter().flat_map(|pattern| self.beginning_like(pattern)).collect()
        };
        let selected = candidates.into_iter().filter(|node| selector.matches(node));
        selected.map(|node| (node.id, node)).collect::<BTreeMap<_, _>>().into_values()
    }

    /// The nodes whose names begin with the pattern's text before its first wildcard.
    fn beginning_like(&self, pattern: &NodePattern) -> impl Iterator<Item = &'a Node> {
        let is_plain = |letter: &char| letter.is_ascii_alphanumeric() || "-._".contains(*letter);
        let plain: String = pattern.to_string().to_ascii_lowercase().chars().take_while(is_plain).collect();
        let from_there = self.by_name.range((plain.clone(), NodeId([0; 16]))..);
        from_there.take_while(move |((name, _), _)| name.starts_with(&plain)).map(|(_, node)| *node)
    }
}
