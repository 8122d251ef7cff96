//! Lists the top-level commands: the everyday ones in `--help`, and all under headings in `help --all`.

use std::ffi::OsString;
use std::fmt::Write as _;

use clap::Command;
use clap::builder::StyledStr;

use crate::display::output::{WIDEST, wrap};

/// The commands of `--help`, which fits a screen of 80 by 24. Their own descriptions are too long for that.
const EVERYDAY: [(&str, &str); 15] = [
    ("status", "Show the concerns, and the state of each group"),
    ("explain", "Say what a group, a rollout or a node waits for, and what helps"),
    ("logs", "Read the log of a service, a hook or a run"),
    ("discover", "Find the services on the machines"),
    ("adopt", "Take over a service that already runs"),
    ("schedule", "Let the cluster patch and upgrade by itself, such as each night"),
    ("updates", "List the pending updates"),
    ("patch", "Install them, machine by machine"),
    ("upgrade", "Roll out a newer version of a group's package"),
    ("deploy", "Roll out your own program"),
    ("rollback", "Take back a bad update"),
    ("run", "Run a command on each machine in turn"),
    ("rollout", "Watch, pause, retry or stop work that has begun"),
    ("node", "List, drain and replace machines"),
    ("login", "Log in with an invitation"),
];

const SHORT_ENDING: &str = "\
Example: rollcall patch --dry-run
`rollcall help --all` shows the other commands, and explains these options:
  --output --timeout --context --endpoints --wait-for-peers --local --ca --cert
  --key --config --log-format --help --version";

/// Each top-level command that is not in [`EVERYDAY`] is under one of these.
const HEADINGS: [(&str, &[&str]); 5] = [
    ("Group commands", &["group", "restart", "finalize", "window", "freeze", "token"]),
    ("Release commands", &["package", "pack", "channel", "quarantine"]),
    ("Cluster commands", &["dashboard", "doctor", "events", "audit", "notify", "alertmanager", "cluster", "snapshot"]),
    ("Access commands", &["whoami", "context", "invite", "user", "key"]),
    ("Other commands", &["dev", "completions", "man", "version"]),
];

/// Whether the arguments, after the program's name, are `help --all` or `--help --all`.
pub fn asks_for_all(arguments: impl IntoIterator<Item = OsString>) -> bool {
    let words: Vec<OsString> = arguments.into_iter().skip(1).collect();
    let has_one_of = |names: &[&str]| words.iter().any(|word| names.iter().any(|name| word == name));
    words.len() == 2 && has_one_of(&["help", "--help", "-h"]) && has_one_of(&["--all", "-a"])
}

/// Gives the program its short help.
pub fn with_everyday_commands(root: Command) -> Command {
    let listing = section(&root, "Everyday commands", EVERYDAY.map(|(name, about)| (name, about.to_owned())));
    let template = format!("{{about-with-newline}}{{usage-heading}} {{usage}}\n\n{{before-help}}{SHORT_ENDING}\n");
    root.about("Updates services and patches machines, one machine at a time")
        .before_help(listing)
        .help_template(template)
}

/// Replaces clap's list of the commands, because clap has headings only for options.
pub fn with_all_commands(root: Command) -> Command {
    let header = *root.get_styles().get_header();
    let mut template = StyledStr::new();
    write!(
        template,
        "{{about-with-newline}}\n{{usage-heading}} {{usage}}\n\n{{before-help}}{header}Global options:{header:#}\n\
         {{options}}{{after-help}}"
    )
    .expect("a string takes any text");
    let everyday = EVERYDAY.map(|(name, _)| name);
    let about = |name| root.find_subcommand(name).and_then(Command::get_about).map(ToString::to_string);
    let sections = [("Everyday commands", &everyday[..])].into_iter().chain(HEADINGS).map(|(heading, names)| {
        section(&root, heading, names.iter().map(|name| (*name, about(name).unwrap_or_default())))
    });
    let listing = sections.collect::<Vec<_>>().join("\n\n");
    root.before_help(listing).help_template(template)
}

fn section<'a>(root: &Command, heading: &str, rows: impl IntoIterator<Item = (&'a str, String)>) -> String {
    let columns = console::Term::stdout().size_checked().map_or(WIDEST, |(_, columns)| WIDEST.min(columns.into()));
    let header = root.get_styles().get_header();
    let literal = root.get_styles().get_literal();
    let name_width = root.get_subcommands().map(|command| command.get_name().len()).max().unwrap_or(0);
    let indent = " ".repeat(name_width + 4);
    let row = |(name, about): (&str, String)| {
        let about = wrap(&about, columns.saturating_sub(indent.len()).max(20)).join(&format!("\n{indent}"));
        format!("\n  {literal}{name:name_width$}{literal:#}  {about}")
    };
    format!("{header}{heading}:{header:#}{}", rows.into_iter().map(row).collect::<String>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_command_is_under_one_heading() {
        let listed = HEADINGS.iter().flat_map(|(_, names)| names.iter().copied()).chain(EVERYDAY.map(|(name, _)| name));
        let mut listed: Vec<&str> = listed.collect();
        let root = crate::program::command_line::command();
        let mut real: Vec<&str> = root.get_subcommands().map(Command::get_name).collect();
        listed.sort_unstable();
        real.sort_unstable();
        assert_eq!(listed, real);
    }

    #[test]
    fn short_help_fits_a_screen_and_names_every_global_option() {
        let mut root = crate::program::command_line::command();
        let help = root.render_long_help().to_string();
        assert!(help.lines().count() <= 24 && help.lines().all(|line| line.len() <= 80), "{help}");
        for option in root.get_arguments().filter_map(clap::Arg::get_long) {
            assert!(help.contains(&format!("--{option}")), "{option}");
        }
    }
}
