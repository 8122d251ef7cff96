//! Parses [Go's syntax](https://pkg.go.dev/regexp/syntax). Rust's parser takes other texts, and reads some differently.
//!
//! Only the match of a whole value counts, so the result has no captures and no lazy repetitions.

use regex_syntax::hir::{Hir, HirKind, Look, Repetition};

use super::class;
use super::cursor::{Counts, Cursor};
use super::problem::Problem;

/// Go refuses a higher count.
const MAX_REPEAT: u32 = 1_000;

/// BOUND: the nesting of groups, alternatives, sequences and repetitions. The parser and the compiler recurse.
const MAX_DEPTH: usize = 250;

pub(super) fn parse(pattern: &str) -> Result<Hir, Problem> {
    let mut parser = Parser { cursor: Cursor(pattern), flags: Flags::default(), depth: 0 };
    let whole = parser.read_alternatives()?;
    if whole.height > MAX_DEPTH {
        return Err(Problem::TooDeep);
    }
    if parser.cursor.0.is_empty() { Ok(whole.hir) } else { Err(Problem::UnopenedGroup) }
}

struct Parser<'a> {
    cursor: Cursor<'a>,
    flags: Flags,
    depth: usize,
}

#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    is_multi_line: bool,
    dot_matches_newline: bool,
}

struct Expression {
    hir: Hir,
    /// The largest product of the counts of nested repetitions.
    repeat_count: u32,
    /// The levels of nesting inside it.
    height: usize,
}

impl Parser<'_> {
    fn read_alternatives(&mut self) -> Result<Expression, Problem> {
        let mut alternatives = vec![self.read_sequence()?];
        while self.cursor.skip("|") {
            alternatives.push(self.read_sequence()?);
        }
        Ok(Expression::join(alternatives, Hir::alternation))
    }

    fn read_sequence(&mut self) -> Result<Expression, Problem> {
        let mut parts: Vec<Expression> = Vec::new();
        while !self.cursor.0.is_empty() && !self.cursor.0.starts_with(['|', ')']) {
            if let Some(counts) = self.cursor.take_counts() {
                let repeated = parts.pop().ok_or(Problem::NothingToRepeat)?;
                parts.push(repeated.repeat(counts)?);
                self.cursor.skip("?");
                if self.cursor.take_counts().is_some() {
                    return Err(Problem::RepeatedRepetition);
                }
            } else if self.cursor.skip("(") {
                parts.extend(self.read_group()?);
            } else if self.cursor.skip(r"\Q") {
                // Go needs no `\E`, but it would then quote the `)$` that Alertmanager appends.
                let quoted = self.cursor.take_between("", r"\E").ok_or(Problem::UnclosedQuote)?;
                parts.extend(quoted.chars().map(|character| Expression::once(self.literal(character))));
            } else {
                parts.push(Expression::once(self.read_atom()?));
            }
        }
        Ok(Expression::join(parts, Hir::concat))
    }

    /// Reads a group after its `(`. `None` if it only sets flags, which last to the end of the group around it.
    fn read_group(&mut self) -> Result<Option<Expression>, Problem> {
        let outer_flags = self.flags;
        if let Some(name) = self.cursor.take_between("?P<", ">") {
            if name.is_empty() || !name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_') {
                return Err(Problem::GroupName);
            }
        } else if self.cursor.skip("?") {
            self.read_flags()?;
            if self.cursor.take_character() == Some(')') {
                return Ok(None);
            }
        }
        if self.depth == MAX_DEPTH {
            return Err(Problem::TooDeep);
        }
        self.depth += 1;
        let inner = self.read_alternatives()?;
        self.depth -= 1;
        self.flags = outer_flags;
        if self.cursor.skip(")") {
            Ok(Some(Expression { height: inner.height + 1, ..inner }))
        } else {
            Err(Problem::UnclosedGroup)
        }
    }

    /// Stops before the `:` or `)`.
    fn read_flags(&mut self) -> Result<(), Problem> {
        let mut is_on = true;
        while !self.cursor.0.starts_with([':', ')']) {
            match self.cursor.take_character().ok_or(Problem::UnclosedGroup)? {
                'i' => self.flags.ignores_case = is_on,
                'm' => self.flags.is_multi_line = is_on,
                's' => self.flags.dot_matches_newline = is_on,
                'U' => {}
                '-' if is_on && !self.cursor.0.starts_with([':', ')']) => is_on = false,
                '=' | '!' => return Err(Problem::LookAround),
                '<' if self.cursor.0.starts_with(['=', '!']) => return Err(Problem::LookAround),
                // Go takes `(?<name>` only since 1.22.
                '<' | 'P' => return Err(Problem::GroupName),
                _ => return Err(Problem::Flags),
            }
        }
        Ok(())
    }

    /// Reads a character, a class or an anchor.
    fn read_atom(&mut self) -> Result<Hir, Problem> {
        let Flags { ignores_case, is_multi_line, dot_matches_newline } = self.flags;
        if let Some(class) = class::read_perl(&mut self.cursor, ignores_case) {
            return Ok(class::to_hir(class));
        }
        Ok(match self.cursor.take_character().expect("the caller has seen a character") {
            '[' => class::to_hir(class::read_bracketed(&mut self.cursor, ignores_case)?),
            '.' if dot_matches_newline => class::to_hir(class::from_ranges(&[('\0', char::MAX)], false)),
            '.' => class::to_hir(class::from_ranges(&[('\0', '\t'), ('\x0b', char::MAX)], false)),
            '^' => Hir::look(if is_multi_line { Look::StartLF } else { Look::Start }),
            '$' => Hir::look(if is_multi_line { Look::EndLF } else { Look::End }),
            '\\' if self.cursor.skip("A") => Hir::look(Look::Start),
            '\\' if self.cursor.skip("z") => Hir::look(Look::End),
            '\\' if self.cursor.skip("b") => Hir::look(Look::WordAscii),
            '\\' if self.cursor.skip("B") => Hir::look(Look::WordAsciiNegate),
            '\\' => self.cursor.take_escaped().map(|character| self.literal(character))?,
            other => self.literal(other),
        })
    }

    fn literal(&self, character: char) -> Hir {
        if self.flags.ignores_case {
            class::to_hir(class::from_ranges(&[(character, character)], true))
        } else {
            Hir::literal(character.encode_utf8(&mut [0; 4]).as_bytes())
        }
    }
}

impl Expression {
    fn once(hir: Hir) -> Self {
        Self { hir, repeat_count: 1, height: 0 }
    }

    fn join(parts: Vec<Self>, combine: fn(Vec<Hir>) -> Hir) -> Self {
        let repeat_count = parts.iter().map(|part| part.repeat_count).max().unwrap_or(1);
        let height = parts.iter().map(|part| part.height).max().unwrap_or(0) + usize::from(parts.len() > 1);
        Self { hir: combine(parts.into_iter().map(|part| part.hir).collect()), repeat_count, height }
    }

    fn repeat(self, Counts { min, max }: Counts) -> Result<Self, Problem> {
        if max.is_some_and(|max| max < min) {
            return Err(Problem::ReversedCounts);
        }
        let repeat_count = self.repeat_count.saturating_mul(max.unwrap_or(min.max(1))).max(1);
        if repeat_count > MAX_REPEAT {
            return Err(Problem::TooManyRepeats);
        }
        // `a*(?i)*` nests repetitions without a group, and needs as much stack as `(a*)*`.
        let height = self.height + 1 + usize::from(matches!(self.hir.kind(), HirKind::Repetition(_)));
        let hir = Hir::repetition(Repetition { min, max, greedy: true, sub: Box::new(self.hir) });
        Ok(Self { hir, repeat_count, height })
    }
}
