//! Names the commands that somebody may have meant by one that does not exist.
//!
//! All hints come from the command tree, with its aliases. A similar spelling counts only as a likely typing mistake,
//! because a wrong hint is worse than none.

use std::ffi::OsString;

use clap::Command;

/// BOUND: the words of a guess that are compared. Later ones are arguments.
const MAX_WORDS: usize = 3;

/// Other tools' words that only lead to a hint, because they have several meanings or take other arguments.
const RELATED: [(&str, &str); 5] =
    [("update", "patch"), ("update", "upgrade"), ("exec", "run"), ("ssh", "run"), ("undrain", "in")];

/// A command line that names no command.
struct Guess {
    /// The existing command before the unknown word, such as `node` in `node taint`.
    family: Option<String>,
    unknown: String,
    /// The family, the unknown word and the next, in lower case.
    words: Vec<String>,
}

/// A command of the tree.
#[derive(Clone, Copy)]
struct Candidate<'a> {
    family: Option<&'a Command>,
    command: &'a Command,
}

/// The error for a command line with an unknown command. `None` if the line has another mistake.
pub fn hint_for(root: &Command, arguments: impl IntoIterator<Item = OsString>) -> Option<String> {
    let guess = Guess::parse(root, arguments)?;
    let typed = guess.family.iter().chain([&guess.unknown]).cloned().collect::<Vec<_>>().join(" ");
    let family = guess.family.as_ref().and_then(|name| root.find_subcommand(name));
    let found = guess.candidates(root);
    let width = found.iter().map(|candidate| candidate.usage().len()).max().unwrap_or(0);
    let rows: String = found.iter().map(|it| format!("\n  {:width$}  {}", it.usage(), it.about())).collect();
    let hints = if rows.is_empty() { rows } else { format!("; try{rows}") };
    let more = match family {
        Some(family) => {
            let verbs: Vec<&str> = family.get_subcommands().map(Command::get_name).collect();
            format!("`rollcall {} --help` describes its commands: {}", family.get_name(), verbs.join(", "))
        }
        None => "`rollcall --help` lists all commands".to_owned(),
    };
    Some(format!("error: there is no command `rollcall {typed}`{hints}\n{more}"))
}

impl Guess {
    /// Lets clap skip the options, by parsing the line again with a tree that accepts any command.
    fn parse(root: &Command, arguments: impl IntoIterator<Item = OsString>) -> Option<Self> {
        let open = |command: Command| {
            let is_family = command.has_subcommands();
            command.allow_external_subcommands(is_family).disable_help_subcommand(true)
        };
        let matches = open(root.clone()).mut_subcommands(open).try_get_matches_from(arguments).ok()?;
        let (first, matches) = matches.subcommand()?;
        let family = root.find_subcommand(first).map(|_| first.to_owned());
        let (unknown, rest) = if family.is_some() { matches.subcommand()? } else { (first, matches) };
        let rest = rest.try_get_many::<OsString>("").ok()?.into_iter().flatten().filter_map(|word| word.to_str());
        let mut typed = std::iter::once(unknown).chain(rest.take_while(|word| !word.starts_with('-'))).peekable();
        typed.next_if_eq(&"help");
        let unknown = (*typed.peek()?).to_owned();
        let words = family.as_deref().into_iter().chain(typed.take(2)).map(str::to_lowercase).collect();
        Some(Self { family, unknown, words })
    }

    /// Takes the words as they are, or else in parts as in `list-units`, or else as mistyped.
    fn candidates<'a>(&self, root: &'a Command) -> Vec<Candidate<'a>> {
        let whole: Vec<&str> = self.words.iter().map(String::as_str).collect();
        let parts: Vec<&str> = whole.iter().flat_map(|word| word.split(['-', '/'])).take(MAX_WORDS).collect();
        let unknown_at = usize::from(self.family.is_some());
        let siblings = self.family.as_ref().and_then(|name| root.find_subcommand(name)).unwrap_or(root);
        let verbs = root.get_subcommands().flat_map(Command::get_subcommands);
        let known: Vec<&Command> = siblings.get_subcommands().chain(root.get_subcommands()).chain(verbs).collect();
        let mut corrected = whole.clone();
        if !known.iter().any(|command| is_named(command, whole[unknown_at]))
            && let Some(meant) = known.iter().find(|command| is_mistyped(whole[unknown_at], command.get_name()))
        {
            corrected[unknown_at] = meant.get_name();
        }
        let mut readings = [corrected, parts].into_iter().map(|words| self.best_for(root, &words));
        readings.find(|found| !found.is_empty()).unwrap_or_default()
    }

    /// The commands that most of the words name. A verb counts for more than a family.
    fn best_for<'a>(&self, root: &'a Command, words: &[&str]) -> Vec<Candidate<'a>> {
        let is_typed = |command: &Command| words.iter().any(|word| is_named(command, word));
        let verbs = || root.get_subcommands().flat_map(Command::get_subcommands);
        let is_reading = verbs().any(|verb| verb.get_name() == "get" && is_typed(verb));
        // `node` by itself means the family, and not `invite node`.
        let is_family = |verb: &Command| root.find_subcommand(verb.get_name()).is_some_and(Command::has_subcommands);
        let mut scored = Vec::new();
        for top in root.get_subcommands() {
            let itself = Candidate { family: None, command: top };
            let is_new = is_typed(top) && self.family.as_deref() != Some(top.get_name());
            let list = top.find_subcommand("list").map(|command| Candidate { family: Some(top), command });
            if is_new && top.has_subcommands() {
                // `get nodes` asks for the list, but `delete nodes` does not.
                let asks_for_all =
                    is_reading && words.iter().any(|word| word.strip_suffix('s') == Some(top.get_name()));
                scored.push((if asks_for_all { 4 } else { 1 }, list.unwrap_or(itself)));
            } else if is_new {
                scored.push((2, itself));
            }
            for verb in top.get_subcommands().filter(|verb| is_typed(verb) && (is_typed(top) || !is_family(verb))) {
                scored.push((2 + u8::from(is_typed(top)), Candidate { family: Some(top), command: verb }));
            }
        }
        let best = scored.iter().map(|(score, _)| *score).max();
        scored.into_iter().filter(|(score, _)| Some(*score) == best).map(|(_, candidate)| candidate).collect()
    }
}

/// Whether `word` is the command's name, an alias or a related word, in the singular or the plural.
fn is_named(command: &Command, word: &str) -> bool {
    let mut names = std::iter::once(command.get_name()).chain(command.get_all_aliases());
    names.any(|name| word == name || word.strip_suffix('s') == Some(name))
        || RELATED.contains(&(word, command.get_name()))
}

/// One slip after the first letter. Short words such as `top` and `stop` differ that little without being related.
fn is_mistyped(word: &str, name: &str) -> bool {
    name.len() >= 4 && word.get(..1) == name.get(..1) && strsim::damerau_levenshtein(word, name) == 1
}

impl Candidate<'_> {
    /// `rollcall rollout abort ID|GROUP`
    fn usage(&self) -> String {
        let required = self.command.get_positionals().filter(|argument| argument.is_required_set());
        let values = required.filter_map(|argument| Some(argument.get_value_names()?.first()?.as_str()));
        let names = self.family.into_iter().chain([self.command]).map(Command::get_name);
        let help = self.command.has_subcommands().then_some("--help");
        std::iter::once("rollcall").chain(names).chain(values).chain(help).collect::<Vec<_>>().join(" ")
    }

    /// The first clause of its description.
    fn about(&self) -> String {
        let about = self.command.get_about().map(ToString::to_string).unwrap_or_default();
        about.split(';').next().unwrap_or_default().to_owned()
    }
}
