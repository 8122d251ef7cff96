//! Reads the smallest parts of a regular expression: characters, escapes and the counts of repetitions.

use super::problem::Problem;

/// The text that is not read yet.
pub(super) struct Cursor<'a>(pub &'a str);

/// How often a repetition matches.
#[derive(Clone, Copy)]
pub(super) struct Counts {
    pub min: u32,
    pub max: Option<u32>,
}

impl<'a> Cursor<'a> {
    /// Passes the prefix, and says whether it was there.
    pub fn skip(&mut self, prefix: &str) -> bool {
        self.0.strip_prefix(prefix).inspect(|rest| self.0 = rest).is_some()
    }

    pub fn take_character(&mut self) -> Option<char> {
        self.0.chars().next().inspect(|character| self.0 = &self.0[character.len_utf8()..])
    }

    /// The text between `start` and the first `end`. Reads nothing if one of them is missing.
    pub fn take_between(&mut self, start: &str, end: &str) -> Option<&'a str> {
        let (inner, rest) = self.0.strip_prefix(start)?.split_once(end)?;
        self.0 = rest;
        Some(inner)
    }

    /// Reads `*`, `+`, `?`, `{2}`, `{2,}` or `{2,3}`. Any other brace is literal text.
    pub fn take_counts(&mut self) -> Option<Counts> {
        let mut ahead = Cursor(self.0);
        let (min, max) = match ahead.take_character()? {
            '*' => (0, None),
            '+' => (1, None),
            '?' => (0, Some(1)),
            '{' => {
                let inner = ahead.take_between("", "}")?;
                let (min, max) = inner.split_once(',').unwrap_or((inner, inner));
                (parse_count(min)?, if max.is_empty() { None } else { Some(parse_count(max)?) })
            }
            _ => return None,
        };
        *self = ahead;
        Some(Counts { min, max })
    }

    /// The character for which the text after a backslash stands.
    pub fn take_escaped(&mut self) -> Result<char, Problem> {
        let octal_count = self.0.chars().take(3).take_while(|digit| digit.is_digit(8)).count();
        // A single digit other than 0 would be a backreference.
        if octal_count > 1 || self.0.starts_with('0') {
            return self.take_code(octal_count, 8);
        }
        match self.take_character().ok_or(Problem::TrailingBackslash)? {
            'a' => Ok('\x07'),
            'f' => Ok('\x0c'),
            'n' => Ok('\n'),
            'r' => Ok('\r'),
            't' => Ok('\t'),
            'v' => Ok('\x0b'),
            'x' => match self.take_between("{", "}") {
                Some(digits) => parse_code(digits, 16),
                None => self.take_code(2, 16),
            },
            'u' | 'U' => Err(Problem::CharacterCode),
            'p' | 'P' => Err(Problem::UnicodeClass),
            sign if sign.is_ascii() && !sign.is_ascii_alphanumeric() => Ok(sign),
            other => Err(Problem::UnknownEscape(other)),
        }
    }

    fn take_code(&mut self, digit_count: usize, radix: u32) -> Result<char, Problem> {
        let (digits, rest) = self.0.split_at_checked(digit_count).ok_or(Problem::CharacterCode)?;
        self.0 = rest;
        parse_code(digits, radix)
    }
}

fn parse_count(digits: &str) -> Option<u32> {
    let is_number = !digits.is_empty() && digits.bytes().all(|digit| digit.is_ascii_digit());
    let has_leading_zero = digits.len() > 1 && digits.starts_with('0');
    (is_number && !has_leading_zero).then(|| digits.parse().unwrap_or(u32::MAX))
}

fn parse_code(digits: &str, radix: u32) -> Result<char, Problem> {
    match u32::from_str_radix(digits, radix) {
        Ok(code) if code <= char::MAX.into() && !digits.starts_with('+') => {
            char::from_u32(code).ok_or(Problem::Surrogate)
        }
        _ => Err(Problem::CharacterCode),
    }
}
