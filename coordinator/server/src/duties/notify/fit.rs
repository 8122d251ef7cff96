//! Escapes a text for a message's format, and cuts it so that the escaped text fits.

use rollcall_ident::escape_controls;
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
    fit(text, |piece| piece.replace('&', "&amp;").replace('<', "&lt;").replace('>', "&gt;").replace('@', "@\u{200b}"))
}

/// One line for a mail. In a header, `=?` would begin an encoded word, so a zero-width space follows each `=`.
pub(super) fn for_mail_header(text: &str) -> String {
    for_json(text).replace("=?", "=\u{200b}?")
}

/// Escapes each character by itself, so that the cut splits no escape. A line break in a reason could forge a line of
/// the message, so control characters are escaped too.
fn fit(text: &str, escape: fn(&str) -> String) -> String {
    let mut line = String::new();
    let mut sent_bytes = 0;
    for character in redact(text).chars() {
        let piece = escape(&escape_controls(character.encode_utf8(&mut [0; 4])));
        // JSON puts a backslash before each of these.
        sent_bytes += piece.len() + piece.matches(['"', '\\']).count();
        if sent_bytes > MAX_TEXT_BYTES {
            line.push('…');
            break;
        }
        line.push_str(&piece);
    }
    line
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
}
