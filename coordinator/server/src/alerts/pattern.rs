//! The regular expressions in matchers. Alertmanager's are Go's, and match a whole value.

use regex_automata::dfa::{Automaton as _, StartKind, dense};
use regex_automata::nfa::thompson;
use regex_automata::util::syntax;
use regex_automata::{Anchored, Input};
use regex_syntax::ast::{self, Ast, Flag, Flags, FlagsItemKind, GroupKind, RepetitionKind, RepetitionRange};

/// Go and Rust know different ones.
const NO_UNICODE_CLASSES: &str = r"Unicode classes such as \pL are not supported";

/// Go refuses a higher count.
const MAX_REPEAT: u32 = 1_000;

/// BOUND: the memory of a pattern with one short value in each insertion. A pattern that needs more grows exponentially.
pub(super) const MAX_SAMPLE_BYTES: usize = 64 << 10;

/// BOUND: the memory of all compiled patterns of one group. The names of 10,000 members take a few MiB in each.
pub(super) const MAX_GROUP_BYTES: usize = 64 << 20;

/// The text as a regular expression that matches only itself.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        escaped.extend(r"\.+*?()|[]{}^$".contains(character).then_some('\\'));
        escaped.push(character);
    }
    escaped
}

/// A regular expression that matches each of the values, and nothing else.
pub(super) fn alternatives(values: &[String]) -> String {
    format!("(?:{})", values.iter().map(|value| escape(value)).collect::<Vec<_>>().join("|"))
}

/// Checks the syntax.
///
/// # Errors
/// Says what is wrong.
pub(super) fn check(pattern: &str) -> Result<(), String> {
    let parsed = ast::parse::Parser::new().parse(pattern).map_err(|error| error.kind().to_string());
    let checked = parsed.and_then(|parsed| ast::visit(&parsed, KnownToGo).map_err(str::to_owned));
    checked.map_err(|problem| format!("wrong regular expression: {problem}"))
}

/// Refuses what only Rust's syntax has.
struct KnownToGo;

impl ast::Visitor for KnownToGo {
    type Output = ();
    type Err = &'static str;

    fn finish(self) -> Result<(), Self::Err> {
        Ok(())
    }

    fn visit_class_set_item_pre(&mut self, item: &ast::ClassSetItem) -> Result<(), Self::Err> {
        if matches!(item, ast::ClassSetItem::Unicode(_)) { Err(NO_UNICODE_CLASSES) } else { Ok(()) }
    }

    fn visit_pre(&mut self, part: &Ast) -> Result<(), Self::Err> {
        match part {
            Ast::ClassUnicode(_) => Err(NO_UNICODE_CLASSES),
            Ast::Flags(set) => check_flags(&set.flags),
            Ast::Group(group) => match &group.kind {
                GroupKind::NonCapturing(flags) => check_flags(flags),
                GroupKind::CaptureIndex(_) | GroupKind::CaptureName { .. } => Ok(()),
            },
            Ast::Repetition(repetition) if matches!(*repetition.ast, Ast::Repetition(_)) => {
                Err("it repeats a repetition")
            }
            Ast::Repetition(repetition) => match repetition.op.kind {
                RepetitionKind::Range(
                    RepetitionRange::Exactly(count)
                    | RepetitionRange::AtLeast(count)
                    | RepetitionRange::Bounded(_, count),
                ) if count > MAX_REPEAT => Err("it repeats more than 1,000 times"),
                _ => Ok(()),
            },
            _ => Ok(()),
        }
    }
}

fn check_flags(flags: &Flags) -> Result<(), &'static str> {
    let is_foreign = |item: &ast::FlagsItem| {
        matches!(item.kind, FlagsItemKind::Flag(Flag::Unicode | Flag::CRLF | Flag::IgnoreWhitespace))
    };
    if flags.items.iter().any(is_foreign) { Err("only the flags i, m, s and U exist") } else { Ok(()) }
}

/// A compiled expression. The time of a match depends only on the length of the value.
pub(super) struct Pattern(dense::DFA<Vec<u32>>);

impl Pattern {
    /// Classes such as `\w` are ASCII, as in Go. Blocks.
    ///
    /// # Errors
    /// It is too large.
    pub fn compile(pattern: &str, max_bytes: usize) -> Result<Self, String> {
        let limit = Some(max_bytes);
        let config =
            dense::Config::new().start_kind(StartKind::Anchored).dfa_size_limit(limit).determinize_size_limit(limit);
        let built = dense::Builder::new()
            .configure(config)
            .syntax(syntax::Config::new().unicode(false).utf8(false))
            .thompson(thompson::Config::new().utf8(false).nfa_size_limit(limit))
            .build(&format!("(?:{pattern})$"));
        built.map(Self).map_err(|_| "a regular expression with an insertion is too large".to_owned())
    }

    pub fn size_in_bytes(&self) -> usize {
        self.0.memory_usage()
    }

    pub fn matches(&self, value: &str) -> bool {
        self.0.try_search_fwd(&Input::new(value).anchored(Anchored::Yes)).is_ok_and(|found| found.is_some())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_matches_the_whole_value_of_any_alternative() {
        let names = ["db1", "db10", "a.b", "grün"].map(str::to_owned);
        let pattern = Pattern::compile(&format!(r"{}(:\d+)?", alternatives(&names)), MAX_SAMPLE_BYTES).unwrap();
        for value in ["db1", "db10:6379", "a.b", "grün:1"] {
            assert!(pattern.matches(value), "{value}");
        }
        for value in ["", "db", "db11", "xdb1", "axb", "db1:", "db1\n"] {
            assert!(!pattern.matches(value), "{value}");
        }
    }

    #[test]
    fn exponential_pattern_and_unknown_class_are_refused() {
        assert!(Pattern::compile("(?:a).*a.{17}", MAX_SAMPLE_BYTES).is_err());
        assert!(check(r"\p{Foo}").is_err());
        assert_eq!(check(r"(?i)\w+\.\d+\s"), Ok(()));
    }
}
