//! Go's character classes. The named ones are ASCII. Case folding is Unicode's, and comes before a negation.

use regex_syntax::hir::{Class, ClassBytes, ClassBytesRange, ClassUnicode, ClassUnicodeRange, Hir, Repetition};

use super::cursor::Cursor;
use super::problem::Problem;

type Ranges = [(char, char)];

const DIGIT: &Ranges = &[('0', '9')];
const WORD: &Ranges = &[('0', '9'), ('A', 'Z'), ('_', '_'), ('a', 'z')];

/// `\s` lacks the vertical tab, which `[:space:]` has.
const PERL_SPACE: &Ranges = &[('\t', '\n'), ('\x0c', '\r'), (' ', ' ')];

/// Reads a class after its `[`.
pub(super) fn read_bracketed(cursor: &mut Cursor, ignores_case: bool) -> Result<ClassUnicode, Problem> {
    let is_negated = cursor.skip("^");
    // A `]` in the first place is literal.
    let mut class = read_item(cursor, ignores_case)?;
    while !cursor.skip("]") {
        class.union(&read_item(cursor, ignores_case)?);
    }
    Ok(negate_if(is_negated, class))
}

/// Reads `\d`, `\s`, `\w` or the negation of one.
pub(super) fn read_perl(cursor: &mut Cursor, ignores_case: bool) -> Option<ClassUnicode> {
    let mut ahead = Cursor(cursor.0.strip_prefix('\\')?);
    let letter = ahead.take_character()?;
    let ranges = match letter.to_ascii_lowercase() {
        'd' => DIGIT,
        's' => PERL_SPACE,
        'w' => WORD,
        _ => return None,
    };
    *cursor = ahead;
    Some(negate_if(letter.is_ascii_uppercase(), from_ranges(ranges, ignores_case)))
}

pub(super) fn from_ranges(ranges: &Ranges, ignores_case: bool) -> ClassUnicode {
    let mut class = ClassUnicode::new(ranges.iter().map(|&(first, last)| ClassUnicodeRange::new(first, last)));
    if ignores_case {
        class.case_fold_simple();
    }
    class
}

/// An expression that matches one character of the class.
///
/// Values are valid UTF-8. So a class with everything beyond ASCII, such as `.` or `[^:]`, need only test a character's first
/// byte. That saves most of its states.
pub(super) fn to_hir(class: ClassUnicode) -> Hir {
    let Some(mut first_byte) = negate_if(true, class.clone()).to_byte_class() else {
        return Hir::class(Class::Unicode(class));
    };
    let continuation = ClassBytes::new([ClassBytesRange::new(0x80, 0xbf)]);
    first_byte.negate();
    first_byte.difference(&continuation);
    let other_bytes =
        Repetition { min: 0, max: None, greedy: true, sub: Box::new(Hir::class(Class::Bytes(continuation))) };
    Hir::concat(vec![Hir::class(Class::Bytes(first_byte)), Hir::repetition(other_bytes)])
}

fn read_item(cursor: &mut Cursor, ignores_case: bool) -> Result<ClassUnicode, Problem> {
    if let Some(name) = cursor.take_between("[:", ":]") {
        let ranges = posix_ranges(name.strip_prefix('^').unwrap_or(name))?;
        return Ok(negate_if(name.starts_with('^'), from_ranges(ranges, ignores_case)));
    }
    if let Some(class) = read_perl(cursor, ignores_case) {
        return Ok(class);
    }
    let first = read_character(cursor)?;
    let last = if !cursor.0.starts_with("-]") && cursor.skip("-") { read_character(cursor)? } else { first };
    if last < first {
        return Err(Problem::ReversedRange(first, last));
    }
    Ok(from_ranges(&[(first, last)], ignores_case))
}

fn read_character(cursor: &mut Cursor) -> Result<char, Problem> {
    match cursor.take_character().ok_or(Problem::UnclosedClass)? {
        '\\' => cursor.take_escaped(),
        other => Ok(other),
    }
}

fn posix_ranges(name: &str) -> Result<&'static Ranges, Problem> {
    Ok(match name {
        "alnum" => &[('0', '9'), ('A', 'Z'), ('a', 'z')],
        "alpha" => &[('A', 'Z'), ('a', 'z')],
        "ascii" => &[('\0', '\x7f')],
        "blank" => &[('\t', '\t'), (' ', ' ')],
        "cntrl" => &[('\0', '\x1f'), ('\x7f', '\x7f')],
        "digit" => DIGIT,
        "graph" => &[('!', '~')],
        "lower" => &[('a', 'z')],
        "print" => &[(' ', '~')],
        "punct" => &[('!', '/'), (':', '@'), ('[', '`'), ('{', '~')],
        "space" => &[('\t', '\r'), (' ', ' ')],
        "upper" => &[('A', 'Z')],
        "word" => WORD,
        "xdigit" => &[('0', '9'), ('A', 'F'), ('a', 'f')],
        _ => return Err(Problem::UnknownClass),
    })
}

fn negate_if(is_negated: bool, mut class: ClassUnicode) -> ClassUnicode {
    if is_negated {
        class.negate();
    }
    class
}
