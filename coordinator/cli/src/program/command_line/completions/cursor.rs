//! Finds out which kind of name belongs at the end of an unfinished command line.

use clap::{Arg, Command};
use rollcall_ident::{GroupName, RolloutId};

use crate::program::command_line;

/// A kind of name that the cluster can list.
#[derive(Debug, Clone, Copy)]
pub enum Kind {
    Group,
    Node,
    Rollout,
    Release,
    StoredRelease,
    Channel,
    Freeze,
    Peer,
    User,
    Key,
    Invitation,
    Context,
    Pack,
}

/// The word that is being completed, and its context.
#[derive(Debug, Default)]
pub struct Cursor {
    pub kinds: Vec<Kind>,
    /// What has been typed of the word.
    pub prefix: String,
    /// The group that the line names.
    pub group: Option<GroupName>,
    /// The global options on the line, such as `--endpoints=a:1`.
    pub global_options: Vec<String>,
}

impl Cursor {
    /// Returns `None` if the last word is not a name from the cluster.
    pub fn locate(words: &[String]) -> Option<Self> {
        let mut words = normalize(words);
        let mut cursor = Self { prefix: words.pop().filter(|word| !word.starts_with('-'))?, ..Self::default() };
        let mut root = command_line::command();
        root.build();
        let (mut command, mut position) = (&root, 0);
        let mut open_option: Option<&Arg> = None;
        for word in &words {
            if let Some(option) = open_option.take() {
                if option.is_global_set() {
                    cursor.global_options.push(format!("--{}={word}", option.get_long()?));
                }
            } else if word.starts_with('-') {
                open_option = find_option(command, word)
                    .filter(|option| option.get_action().takes_values() && !option.is_require_equals_set());
                if word.starts_with("--local") {
                    cursor.global_options.push(word.clone());
                }
            } else if let Some(subcommand) = command.find_subcommand(word) {
                command = subcommand;
            } else {
                let argument = command.get_positionals().nth(position)?;
                match value_name(argument) {
                    "ID|GROUP" if word.parse::<RolloutId>().is_ok() => {}
                    "GROUP" | "ID|GROUP" => cursor.group = crate::input::args::parse_group(word).ok(),
                    // In `IDENT... CHANNEL`, either can follow a release.
                    "IDENT" if command.get_positionals().count() > 1 => {
                        cursor.kinds = vec![Kind::Channel];
                        continue;
                    }
                    _ => {}
                }
                position += 1;
            }
        }
        cursor.kinds.extend(kinds_of(open_option.or_else(|| command.get_positionals().nth(position))?)?);
        Some(cursor)
    }
}

/// Splits `--option=value`, and undoes bash's splitting at `:`, `@` and `=`.
fn normalize(words: &[String]) -> Vec<String> {
    let mut normal: Vec<String> = Vec::new();
    let mut is_continued = false;
    for word in words {
        let is_separator = matches!(word.as_str(), ":" | "::" | "@" | "=");
        match (normal.last_mut(), word.split_once('=')) {
            (Some(last), _) if word == "=" && last.starts_with("--") && last != "--local" => normal.push(String::new()),
            (Some(last), _) if is_separator || is_continued => last.push_str(word),
            (_, Some((option, value))) if option.starts_with("--") && option != "--local" => {
                normal.extend([option, value].map(str::to_owned))
            }
            _ => normal.push(word.clone()),
        }
        is_continued = is_separator;
    }
    normal
}

fn find_option<'a>(command: &'a Command, word: &str) -> Option<&'a Arg> {
    command.get_arguments().find(|arg| {
        arg.get_long().is_some_and(|long| word == format!("--{long}"))
            || arg.get_short().is_some_and(|short| word == format!("-{short}"))
    })
}

fn value_name(arg: &Arg) -> &str {
    arg.get_value_names().and_then(<[_]>::first).map_or("", |name| name.as_str())
}

fn kinds_of(arg: &Arg) -> Option<&'static [Kind]> {
    Some(match value_name(arg) {
        "USER" => &[Kind::User],
        "KEY" => &[Kind::Key],
        "INVITATION-ID" => &[Kind::Invitation],
        "PACK" => &[Kind::Pack],
        "CONTEXT" => &[Kind::Context],
        "GROUP" | "GROUP,…" => &[Kind::Group],
        "NODE" | "OLD" | "NEW" => &[Kind::Node],
        "ROLLOUT" => &[Kind::Rollout],
        "ID|GROUP" => &[Kind::Group, Kind::Rollout],
        "NODE|GROUP|ROLLOUT" => &[Kind::Group, Kind::Node, Kind::Rollout],
        "IDENT" => &[Kind::Release],
        "STORED-IDENT" => &[Kind::StoredRelease],
        "CHANNEL" => &[Kind::Channel],
        "FREEZE-ID" => &[Kind::Freeze],
        "PEER-ID" => &[Kind::Peer],
        _ => return None,
    })
}
