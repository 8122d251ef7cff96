//! Texts about nodes, for a message.

use std::collections::BTreeMap;
use std::fmt;

/// BOUND: the nodes that a message names for one text.
const MAX_NAMED: usize = 10;

/// Texts, each with the nodes that have it. It is displayed as indented lines, each after a line break.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct NodeTexts(BTreeMap<String, Vec<String>>);

impl NodeTexts {
    /// Adds a text about a node.
    pub fn add(&mut self, node: &str, text: String) {
        self.0.entry(text).or_default().push(node.to_owned());
    }

    /// Whether there is no text.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// One line for each text, after its nodes.
    pub fn lines(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(text, names)| match names.len().saturating_sub(MAX_NAMED) {
            0 => format!("{}: {text}", names.join(", ")),
            more => format!("{} and {more} more: {text}", names[..MAX_NAMED].join(", ")),
        })
    }
}

impl<'a> FromIterator<(&'a str, String)> for NodeTexts {
    fn from_iter<Texts: IntoIterator<Item = (&'a str, String)>>(texts: Texts) -> Self {
        let mut all = Self::default();
        texts.into_iter().for_each(|(node, text)| all.add(node, text));
        all
    }
}

impl fmt::Display for NodeTexts {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.lines().try_for_each(|line| write!(f, "\n  {line}"))
    }
}
