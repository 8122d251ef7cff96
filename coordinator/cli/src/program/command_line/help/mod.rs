//! Helps people find a command: the headings of `--help`, other tools' words for a verb, and hints for a wrong guess.

mod headings;
mod hint;

use clap::Command;

pub use headings::{asks_for_all, with_all_commands, with_everyday_commands};
pub use hint::hint_for;

/// The verbs that many families have, and other tools' words for them. A word for one command is an `alias` of it.
const SYNONYMS: [(&str, &[&str]); 4] = [
    ("list", &["ls"]),
    ("get", &["describe", "inspect", "show"]),
    ("remove", &["delete", "rm"]),
    ("delete", &["remove", "rm"]),
];

/// Lets each family accept the synonyms of its verbs.
pub fn with_synonyms(root: Command) -> Command {
    root.mut_subcommands(|family| {
        family.mut_subcommands(|verb| {
            let synonyms = SYNONYMS.iter().find(|(name, _)| *name == verb.get_name());
            verb.aliases(synonyms.into_iter().flat_map(|(_, words)| words.iter().copied()))
        })
    })
}
