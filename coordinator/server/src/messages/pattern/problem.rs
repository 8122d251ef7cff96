//! Why a regular expression is refused.

/// Go refuses these too, except where a comment says otherwise.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum Problem {
    #[error("unclosed group")]
    UnclosedGroup,
    /// A filter can have `a)|(b`, because Alertmanager puts parentheses around it. A silence can't.
    #[error(r"unopened group; for a parenthesis, write \)")]
    UnopenedGroup,
    /// Go has a higher limit.
    #[error("its groups are nested too deeply")]
    TooDeep,
    #[error("write a named group as (?P<name>...), with ASCII letters, digits and _ in the name")]
    GroupName,
    #[error("Alertmanager has no look-ahead or look-behind; to exclude values, use !~")]
    LookAround,
    #[error("only the flags i, m, s and U exist, as in (?i) or (?s-i:...)")]
    Flags,
    #[error("unclosed character class")]
    UnclosedClass,
    #[error("a class such as [:alpha:] has an unknown name")]
    UnknownClass,
    #[error("the range from {0:?} to {1:?} is in the wrong order")]
    ReversedRange(char, char),
    /// Their names and their characters depend on the version of Go that has built Alertmanager.
    #[error(r"Unicode classes such as \pL are not supported; list the characters, as in [a-zäöü]")]
    UnicodeClass,
    #[error(r"\Q lacks its \E")]
    UnclosedQuote,
    #[error("it ends with a backslash")]
    TrailingBackslash,
    #[error(r"Alertmanager does not take \{} here", .0.escape_debug())]
    UnknownEscape(char),
    #[error(r"write a character's code as \xe4 or \x{{20ac}}")]
    CharacterCode,
    /// Go takes one, though no label can have it.
    #[error("a surrogate's code is no character")]
    Surrogate,
    #[error("a repetition has nothing before it; for any text, write .*")]
    NothingToRepeat,
    #[error("it repeats a repetition")]
    RepeatedRepetition,
    #[error("a repetition's minimum is above its maximum")]
    ReversedCounts,
    #[error("it repeats more than 1,000 times; the counts of nested repetitions multiply")]
    TooManyRepeats,
}

impl From<Problem> for String {
    fn from(problem: Problem) -> Self {
        format!("wrong regular expression: {problem}")
    }
}
