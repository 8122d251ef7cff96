//! Makes text from hooks and users safe to print in a terminal or a log.

use std::borrow::Cow;

/// Replaces control characters, including line breaks, with visible escapes such as `\r` and `\x1b`.
///
/// Backslashes stay as they are, so escaping twice gives the same result as escaping once.
#[must_use]
pub fn escape_controls(text: &str) -> Cow<'_, str> {
    if !text.contains(needs_escape) {
        return Cow::Borrowed(text);
    }
    let mut escaped = String::with_capacity(text.len());
    for c in text.chars() {
        match c {
            '\n' | '\r' | '\t' => escaped.extend(c.escape_default()),
            c if c.is_ascii_control() => escaped.push_str(&format!("\\x{:02x}", u32::from(c))),
            c if needs_escape(c) => escaped.extend(c.escape_unicode()),
            c => escaped.push(c),
        }
    }
    Cow::Owned(escaped)
}

/// Besides control characters, Unicode's line separators and direction overrides can rearrange a line.
fn needs_escape(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_control_characters_change() {
        let escaped = escape_controls("\x1b[31mgrün 日本\r\n\u{9b}\u{202e} C:\\");
        assert_eq!(escaped, r"\x1b[31mgrün 日本\r\n\u{9b}\u{202e} C:\");
        assert_eq!(escape_controls(&escaped), escaped);
    }
}
