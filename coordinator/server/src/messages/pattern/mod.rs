//! The regular expressions in matchers. Alertmanager's are Go's, and match a whole value.
//!
//! A new list must have Go's syntax. A stored one may have that of [`released`], and still compiles.

mod class;
mod cursor;
mod parser;
mod problem;
mod released;

use std::collections::BTreeSet;

use regex_automata::dfa::{Automaton as _, StartKind, dense};
use regex_automata::nfa::thompson::pikevm::PikeVM;
use regex_automata::nfa::thompson::{NFA, WhichCaptures};
use regex_automata::{Anchored, Input};
use regex_syntax::hir::{Hir, HirKind, Look};

use self::problem::Problem;

const TOO_LARGE: &str = "a regular expression is too large; lower the counts of its repetitions";

/// BOUND: the memory of an NFA with one short value in each insertion. `.{1000}` takes about a tenth.
const MAX_SAMPLE_NFA_BYTES: usize = 1 << 20;

/// BOUND: the memory of an NFA with the real values.
const MAX_NFA_BYTES: usize = 64 << 20;

/// BOUND: the memory of a DFA with one short value in each insertion. A pattern that needs more grows exponentially.
const MAX_SAMPLE_BYTES: usize = 64 << 10;

/// BOUND: the memory of all compiled patterns of one group. The names of 10,000 members take a few MiB in each.
pub(crate) const MAX_GROUP_BYTES: usize = 64 << 20;

/// The text as a regular expression that matches only itself.
pub(crate) fn escape(text: &str) -> String {
    let mut escaped = String::with_capacity(text.len());
    for character in text.chars() {
        escaped.extend(r"\.+*?()|[]{}^$".contains(character).then_some('\\'));
        escaped.push(character);
    }
    escaped
}

/// A regular expression that matches each of the values, and nothing else.
pub(crate) fn alternatives(values: &[String]) -> String {
    format!("(?:{})", values.iter().map(|value| escape(value)).collect::<Vec<_>>().join("|"))
}

/// Checks the syntax and the size.
///
/// # Errors
/// Says what is wrong.
pub(crate) fn check(pattern: &str) -> Result<(), String> {
    build_nfa(parser::parse(pattern)?, MAX_SAMPLE_NFA_BYTES).map(drop)
}

/// Checks that a [`Pattern`] of the sample has Go's meaning, and leaves room for the values of all members.
///
/// # Errors
/// Says what is wrong.
pub(crate) fn check_for_members(sample: &str) -> Result<(), String> {
    if let Some(part) = released::find_ambiguity(sample) {
        return Err(format!(
            r"`{}` is ambiguous in a regular expression with an insertion; for literal text, write <, >, \{{, \[, \&, \- or \~",
            rollcall_ident::escape_controls(part)
        ));
    }
    // Unicode takes a few more states. A list that fits without them stays valid.
    let compiled = Pattern::compile(sample, MAX_SAMPLE_BYTES)
        .or_else(|problem| Pattern::build(released::parse(sample).ok_or(problem)?, MAX_SAMPLE_BYTES));
    compiled.map(drop)
}

/// Checks that [`alternatives`] keeps its meaning after this start of a pattern.
///
/// # Errors
/// Says why it does not.
pub(crate) fn check_insertion_after(start: &str) -> Result<(), &'static str> {
    match parser::parse(start) {
        Err(Problem::UnclosedClass) => {
            Err(r"a value can't be inserted in a character class; for brackets, write \[ and \]")
        }
        Err(Problem::TrailingBackslash) => {
            Err(r"a value can't be inserted after a backslash; for a literal one, write \\\\")
        }
        _ => Ok(()),
    }
}

/// Whether this start of a pattern ends between `\Q` and `\E`.
pub(crate) fn ends_in_quote(start: &str) -> bool {
    start.contains(r"\Q") && parser::parse(start) == Err(Problem::UnclosedQuote)
}

/// An expression with the values of all members, as a DFA. The time of a match depends only on the length of the value.
pub(crate) struct Pattern(dense::DFA<Vec<u32>>);

impl Pattern {
    /// Blocks.
    ///
    /// # Errors
    /// It is wrong or too large.
    pub fn compile(pattern: &str, max_bytes: usize) -> Result<Self, String> {
        // Alertmanager never sees this pattern, so a stored one may rely on Rust's operators.
        let as_released = released::find_ambiguity(pattern).and_then(|_| released::parse(pattern));
        Self::build(as_released.map_or_else(|| parse_stored(pattern), Ok)?, max_bytes)
    }

    fn build(hir: Hir, max_bytes: usize) -> Result<Self, String> {
        let limit = Some(max_bytes);
        let config =
            dense::Config::new().start_kind(StartKind::Anchored).dfa_size_limit(limit).determinize_size_limit(limit);
        let nfa = build_nfa(hir, max_bytes).ok();
        let dfa = nfa.and_then(|nfa| dense::Builder::new().configure(config).build_from_nfa(&nfa).ok());
        dfa.map(Self).ok_or_else(|| "a regular expression with an insertion is too large".to_owned())
    }

    pub fn size_in_bytes(&self) -> usize {
        self.0.memory_usage()
    }

    pub fn matches(&self, value: &str) -> bool {
        self.0.try_search_fwd(&Input::new(value).anchored(Anchored::Yes)).is_ok_and(|found| found.is_some())
    }
}

/// The values that one matcher names. Unlike a [`Pattern`], it is cheap to compile and never grows exponentially.
#[derive(Debug, Clone)]
pub(crate) enum ValueSet {
    Listed(BTreeSet<String>),
    /// The time of a match is at most the length of the value times the size of the expression.
    Matched(PikeVM),
}

impl ValueSet {
    /// # Errors
    /// The pattern is wrong or too large.
    pub fn compile(pattern: &str) -> Result<Self, String> {
        let hir = parse_stored(pattern)?;
        if let Some(values) = literals_of(&hir) {
            return Ok(Self::Listed(values));
        }
        PikeVM::new_from_nfa(build_nfa(hir, MAX_NFA_BYTES)?).map(Self::Matched).map_err(|error| error.to_string())
    }

    pub fn contains(&self, value: &str) -> bool {
        match self {
            Self::Listed(values) => values.contains(value),
            Self::Matched(engine) => {
                engine.is_match(&mut engine.create_cache(), Input::new(value).anchored(Anchored::Yes))
            }
        }
    }
}

fn parse_stored(pattern: &str) -> Result<Hir, Problem> {
    parser::parse(pattern).or_else(|problem| released::parse(pattern).ok_or(problem))
}

/// The alternatives of the expression, if all are literal text.
fn literals_of(hir: &Hir) -> Option<BTreeSet<String>> {
    let text_of = |alternative: &Hir| match alternative.kind() {
        HirKind::Literal(literal) => String::from_utf8(literal.0.to_vec()).ok(),
        _ => None,
    };
    match hir.kind() {
        HirKind::Alternation(alternatives) => alternatives.iter().map(text_of).collect(),
        _ => text_of(hir).map(|text| BTreeSet::from([text])),
    }
}

/// The NFA matches only at the end of a value. Each search anchors the start.
fn build_nfa(hir: Hir, max_bytes: usize) -> Result<NFA, String> {
    let config = NFA::config().utf8(false).which_captures(WhichCaptures::None).nfa_size_limit(Some(max_bytes));
    let anchored = Hir::concat(vec![hir, Hir::look(Look::End)]);
    NFA::compiler().configure(config).build_from_hir(&anchored).map_err(|_| TOO_LARGE.to_owned())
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

    #[test]
    fn value_set_takes_a_pattern_whose_dfa_is_exponential() {
        let values = ValueSet::compile(".*a.{100}").unwrap();
        assert!(values.contains(&format!("ba{}", "ä".repeat(100))));
        assert!(!values.contains(&format!("ba{}", "ä".repeat(50))));
    }

    #[test]
    fn deepest_patterns_of_a_list_fit_on_the_stack() {
        for (opening, closing, depth) in [("(", ")", 250), ("(a", ")*", 83), ("(|a", ")*", 62), ("", "*(?)", 125)] {
            let nested = |depth| format!("{}a{}", opening.repeat(depth), closing.repeat(depth));
            assert_eq!(check(&nested(depth)), Ok(()));
            assert_eq!(check(&nested(depth + 1)), Err(Problem::TooDeep.into()));
        }
        assert_eq!(check(&"(".repeat(1_024)), Err(Problem::TooDeep.into()));
    }

    #[test]
    fn stored_pattern_in_the_released_syntax_keeps_its_meaning() {
        for (pattern, value) in [
            (r"gr\u00fcn", "grün"),
            (r"(?<host>db)", "db"),
            (r"(a{1,40}b){1,30}", "aab"),
            (r"[\w&&\D]", "a"),
            (r"[[a-c][x-z]]", "y"),
            (r"\<db\b{end}", "db"),
            (r"a{1, 2}", "aa"),
        ] {
            let compiled = Pattern::compile(pattern, MAX_GROUP_BYTES).unwrap();
            assert!(compiled.matches(value) && !compiled.matches("1"), "{pattern}");
            assert!(check(pattern).and_then(|()| check_for_members(pattern)).is_err(), "{pattern}");
        }
        assert!(ValueSet::compile("(?<host>db)").unwrap().contains("db"));
    }

    #[test]
    fn pattern_that_fits_without_unicode_stays_valid() {
        let sample = r"(?i)(?:a)\.[a-z0-9.-]{1,253}";
        assert!(Pattern::compile(sample, MAX_SAMPLE_BYTES).is_err());
        assert_eq!(check_for_members(sample), Ok(()));
    }
}
