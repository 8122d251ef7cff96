//! Makes the body of a server's refusal fit to show and to store.

use rollcall_ident::{StableSort as _, escape_controls};

/// BOUND: the quote is stored in the state and in an event.
const MAX_QUOTE_BYTES: usize = 200;

/// A run of letters and digits of this length counts as a secret by itself. It is then found also where a server has
/// escaped the characters around it.
const SHORTEST_TOKEN: usize = 8;

/// One short line without markup or secrets. Servers often repeat the path or the header of a request.
pub(super) fn quote(body: &str, secrets: &[String]) -> String {
    let masked = mask(body, secrets);
    let text = if masked.trim_start().starts_with('<') { without_tags(&masked) } else { masked };
    let line = escape_controls(&text.split_whitespace().collect::<Vec<_>>().join(" ")).into_owned();
    if line.len() <= MAX_QUOTE_BYTES {
        line
    } else {
        format!("{}…", &line[..line.floor_char_boundary(MAX_QUOTE_BYTES)])
    }
}

fn mask(text: &str, secrets: &[String]) -> String {
    let wholes = secrets.iter().map(String::as_str);
    let tokens = wholes.clone().flat_map(|secret| secret.split(|c: char| !c.is_ascii_alphanumeric()));
    let mut parts: Vec<&str> = wholes.chain(tokens.filter(|token| token.len() >= SHORTEST_TOKEN)).collect();
    // A shorter part could otherwise break up a longer one that contains it.
    parts.stable_sort_by_key(|part| std::cmp::Reverse(part.len()));
    parts.iter().fold(text.to_owned(), |text, part| text.replace(part, "…"))
}

fn without_tags(html: &str) -> String {
    let texts = html.split('<').filter_map(|part| Some(part.split_once('>')?.1));
    texts.collect::<Vec<_>>().join(" ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::duties::outbound::{Destination, SecretHeader};

    #[test]
    fn quote_is_one_short_line_without_secrets() {
        let header = SecretHeader::parse("Authorization: Bearer s3cr").unwrap();
        let url = "https://ann:pw1@chat.test/services/T1/aB3dE6gH9?token=k7";
        let secrets = Destination::parse(url, header).unwrap().secrets();
        for (body, expected) in [
            ("no_service\n", "no_service"),
            ("invalid_token", "invalid_token"),
            ("Cannot POST /services/T1/aB3dE6gH9?token=k7 at chat.test", "Cannot POST …?… at …"),
            (r#"{"path":"\/T1\/aB3dE6gH9"}"#, r#"{"path":"\/T1\/…"}"#),
            ("s3cr is wrong, and so is Basic YW5uOnB3MQ==", "… is wrong, and so is Basic …"),
            ("<html>\r\n<h1>Bad   gateway</h1><hr>nginx</html>", "Bad gateway nginx"),
            ("a\u{1b}[2J\nb", "a\\x1b[2J b"),
        ] {
            assert_eq!(quote(body, &secrets), expected);
        }
        assert_eq!(quote(&"é".repeat(999), &secrets), format!("{}…", "é".repeat(100)));
    }
}
