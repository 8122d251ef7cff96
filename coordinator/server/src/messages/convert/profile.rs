//! The cluster's name and the URL of its page.

use reqwest::Url;
use rollcall_ident::escape_controls;

use super::FieldError;

/// BOUND: both are in each message.
pub const MAX_NAME_BYTES: usize = 64;
pub const MAX_PAGE_URL_BYTES: usize = 300;

/// An empty text removes the name.
pub fn name(text: &str) -> Result<String, FieldError> {
    let name = text.trim();
    if name.len() > MAX_NAME_BYTES || escape_controls(name) != name {
        return Err(FieldError::new("name", format!("expected one line of at most {MAX_NAME_BYTES} bytes")));
    }
    Ok(name.to_owned())
}

/// Returns the URL with a slash at its end. An empty text removes it. The error does not quote the text, which may hold
/// a password, or the secret of a link that `rollcall dashboard` has printed.
pub fn page_url(text: &str) -> Result<String, FieldError> {
    let text = text.trim();
    if text.is_empty() {
        return Ok(String::new());
    }
    let refuse = |problem: &str| FieldError::new("page_url", problem);
    let is_web = |url: &Url| matches!(url.scheme(), "http" | "https") && !text.contains(char::is_whitespace);
    let url = Url::parse(text).ok().filter(is_web);
    let url = url.ok_or_else(|| refuse("expected one URL that begins with https:// or http://"))?;
    if !url.username().is_empty() || url.password().is_some() || url.query().is_some() || url.fragment().is_some() {
        return Err(refuse("everybody sees it, so it can have no user, password, query or fragment"));
    }
    // These have a meaning in chat messages.
    let url = url.as_str().replace('&', "%26").replace('@', "%40").replace('|', "%7C");
    let url = format!("{}/", url.trim_end_matches('/'));
    if url.len() > MAX_PAGE_URL_BYTES {
        return Err(refuse(&format!("has {} bytes; at most {MAX_PAGE_URL_BYTES}", url.len())));
    }
    Ok(url)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn name_is_one_short_line() {
        assert_eq!(name(" Zürich <prod>\r\n").unwrap(), "Zürich <prod>");
        assert!(name("a\nb").is_err() && name("a\u{202e}b").is_err() && name(&"a".repeat(65)).is_err());
    }

    #[test]
    fn page_url_is_a_base_for_links_without_secrets() {
        for (text, stored) in [
            (" HTTPS://Ops.test\n", "https://ops.test/"),
            ("http://[::1]:8080/rollcall", "http://[::1]:8080/rollcall/"),
            ("https://ops.test/@here|<a>&/", "https://ops.test/%40here%7C%3Ca%3E%26/"),
            ("", ""),
        ] {
            assert_eq!(page_url(text).unwrap(), stored);
        }
        let long = format!("https://a/{}", "hidden".repeat(50));
        for text in
            ["hidden.test", "javascript:hidden", "https://a:hidden@b/", "https://a/?hidden", "https://a/#hidden", &long]
        {
            assert!(!page_url(text).unwrap_err().problem.contains("hidden"), "{text}");
        }
    }
}
