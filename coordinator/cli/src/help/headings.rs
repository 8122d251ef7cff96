//! Lists the top-level commands under headings. clap has headings only for options.

use std::fmt::Write as _;

use clap::Command;
use clap::builder::StyledStr;

use crate::output::wrap;

/// Each top-level command is under one of these.
const HEADINGS: [(&str, &[&str]); 6] = [
    (
        "Everyday commands",
        &[
            "status",
            "logs",
            "explain",
            "updates",
            "upgrade",
            "patch",
            "run",
            "deploy",
            "restart",
            "rollback",
            "rollout",
            "dashboard",
        ],
    ),
    ("Group and node commands", &["discover", "adopt", "finalize", "group", "node", "window", "freeze", "token"]),
    ("Release commands", &["package", "pack", "channel", "quarantine"]),
    ("Cluster commands", &["doctor", "events", "audit", "notify", "alertmanager", "cluster", "snapshot"]),
    ("Access commands", &["login", "whoami", "context", "invite", "user", "key"]),
    ("Other commands", &["dev", "completions", "man", "version"]),
];

/// The `max_term_width` of the help.
const WIDEST: usize = 100;

/// Replaces clap's list of the commands.
pub fn with_headings(root: Command) -> Command {
    let header = *root.get_styles().get_header();
    let columns = console::Term::stdout().size_checked().map_or(WIDEST, |(_, columns)| WIDEST.min(columns.into()));
    let mut template = StyledStr::new();
    write!(
        template,
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{before-help}}{header}Global options:{header:#}\n\
         {{options}}{{after-help}}"
    )
    .expect("a string takes any text");
    let listing = listing(&root, columns);
    root.before_help(listing).help_template(template)
}

fn listing(root: &Command, columns: usize) -> String {
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();
    let name_width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let indent = " ".repeat(name_width + 4);
    let row = |command: &Command| {
        let about = command.get_about().map(ToString::to_string).unwrap_or_default();
        let about = wrap(&about, columns.saturating_sub(indent.len()).max(20)).join(&format!("\n{indent}"));
        format!("\n  {literal}{:name_width$}{literal:#}  {about}", command.get_name())
    };
    let sections = HEADINGS.map(|(heading, names)| {
        let rows: String = names.iter().filter_map(|name| root.find_subcommand(name)).map(row).collect();
        format!("{header}{heading}:{header:#}{rows}")
    });
    sections.join("\n\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_under_one_heading() {
        for command in crate::app::command().get_subcommands().map(Command::get_name) {
            let count = HEADINGS.iter().flat_map(|(_, names)| *names).filter(|name| **name == command).count();
            assert_eq!(count, 1, "put `{command}` under one of the HEADINGS");
        }
    }
}
