//! Escapes a text for a message's format, and cuts it so that the escaped text fits.

use rollcall_ident::escape_controls;
use rollcall_rollout::{AdviceList, MAX_SUBJECT_CHARS, shortened};
use rollcall_tls::secret_input::redact;

/// BOUND: bytes in each text. Three texts, a name and a link stay below the 4,000 characters that Slack shows.
const MAX_TEXT_BYTES: usize = 1_000;

/// One line for a JSON string.
pub(super) fn for_json(text: &str) -> String {
    fit(text, str::to_owned)
}

/// One line for Slack, whose mentions and links begin with `<`. Servers that copy its format, such as Mattermost, also
/// act on a plain `@channel`, so a zero-width space follows each `@`.
pub(super) fn for_slack(text: &str) -> String {
    fit(text, escape_for_slack)
}

/// A subject on one line. Its escapes may have made it too long again.
pub(super) fn for_subject(text: &str) -> String {
    shortened(&for_json(text), MAX_SUBJECT_CHARS)
}

/// The subject of a mail. In a header, `=?` would begin an encoded word, so a zero-width space follows each `=`.
pub(super) fn for_mail_header(text: &str) -> String {
    for_subject(&text.replace("=?", "=\u{200b}?"))
}

/// The advice for a JSON string or for Slack. If it is too long, its worst pieces are left out whole.
pub(super) fn advice_within_limit(advice: &AdviceList) -> String {
    advice.sentence_that(|sentence| fitting_count(&redact(sentence), escape_for_slack).is_none())
}

fn escape_for_slack(text: &str) -> String {
    text.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('@', "@\u{200b}")
}

/// Cuts before it escapes, so that the cut splits no escape. A line break in a reason could forge a line of the message,
/// so control characters are escaped too.
fn fit(text: &str, escape: fn(&str) -> String) -> String {
    let text = redact(text);
    let text = fitting_count(&text, escape).map_or_else(|| text.clone(), |count| shortened(&text, count + 1));
    escape(&escape_controls(&text))
}

/// How many characters fit, unless all do. At least two are then left out, so that the text gets shorter with its ellipsis.
fn fitting_count(text: &str, escape: fn(&str) -> String) -> Option<usize> {
    let mut sent_bytes = 0;
    let first_excess = text.chars().position(|character| {
        let piece = escape(&escape_controls(character.encode_utf8(&mut [0; 4])));
        // JSON puts a backslash before each of these.
        sent_bytes += piece.len() + piece.matches(['"', '\\']).count();
        sent_bytes > MAX_TEXT_BYTES
    })?;
    Some(first_excess.min(text.chars().count() - 2))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn long_text_is_cut_after_escaping_and_between_escapes() {
        let long = |piece: &str| format!("a{}", piece.repeat(MAX_TEXT_BYTES));
        assert_eq!(for_json(&long("é")), format!("a{}…", "é".repeat(499)));
        assert_eq!(for_json(&long("\"")), format!("a{}…", "\"".repeat(499)));
        assert_eq!(for_json(&long("\u{1b}")), format!("a{}…", "\\x1b".repeat(199)));
        assert_eq!(for_slack(&long("&")), format!("a{}…", "&amp;".repeat(199)));
    }

    #[test]
    fn long_text_ends_with_a_whole_word() {
        assert_eq!(for_slack(&"libssl3 ".repeat(200)), format!("{}…", "libssl3 ".repeat(125).trim_end()));
    }
}
