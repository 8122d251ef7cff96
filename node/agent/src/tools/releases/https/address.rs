//! The URL of a depot, with its credentials kept apart.

use std::fmt;

use reqwest::Url;

/// An `https://` depot. It is displayed without its credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct DepotAddress {
    base: String,
    url: Box<Url>,
    /// The value of the `Authorization` header.
    authorization: Option<String>,
}

impl DepotAddress {
    /// Parses the part of a URL that follows `https://`.
    pub(in crate::tools::releases) fn parse(text: &str) -> Option<Self> {
        let (credentials, place) = text.rsplit_once('@').unwrap_or(("", text));
        let base = format!("https://{}", place.trim_end_matches('/'));
        let url = Box::new(Url::parse(&base).ok()?);
        let is_malformed =
            place.starts_with('/') || place.contains(['?', '#', '\\']) || place.contains(char::is_whitespace);
        if is_malformed || credentials.contains('/') {
            return None;
        }
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        let basic = data_encoding::BASE64.encode(&percent_decode(&format!("{user}:{password}"))?);
        Some(Self { base, url, authorization: (!credentials.is_empty()).then(|| format!("Basic {basic}")) })
    }

    /// The URL of a file in the depot.
    pub(super) fn url_of(&self, path: &str) -> Url {
        let mut url = Url::clone(&self.url);
        // Object stores read a `+` in a path as a space.
        url.set_path(&format!("{}/{}", self.url.path().trim_end_matches('/'), path.replace('+', "%2B")));
        url
    }

    /// Whether `url` has the depot's scheme, host and port.
    pub(super) fn serves(&self, url: &Url) -> bool {
        url.origin() == self.url.origin()
    }

    /// The `Authorization` header for a request. No other server gets the depot's password.
    pub(super) fn authorization_for(&self, url: &Url) -> Option<&str> {
        self.authorization.as_deref().filter(|_| self.serves(url) && url.username().is_empty())
    }
}

impl fmt::Display for DepotAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.base)
    }
}

impl fmt::Debug for DepotAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

fn percent_decode(text: &str) -> Option<Vec<u8>> {
    let mut parts = text.split('%');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (code, rest) = part.split_at_checked(2)?;
        bytes.push(u8::from_str_radix(code, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    Some(bytes)
}

/// Hides passwords and query strings in a message that quotes URLs, including malformed ones.
#[must_use]
pub fn hide_credentials(message: &str) -> String {
    let hide = |line: &str| {
        let Some((before, after)) = line.split_once(':') else { return line.to_owned() };
        let line = match after.rsplit_once('@') {
            Some((_, host)) => format!("{before}:***@{host}"),
            None => line.to_owned(),
        };
        match line.split_once('?').filter(|_| after.contains("//")) {
            Some((url, _)) => format!("{url}?***"),
            None => line,
        }
    };
    message.lines().map(hide).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_are_decoded_and_never_displayed() {
        let address = DepotAddress::parse("ci:a%2Fb@depot.example:8443/releases/").unwrap();
        assert_eq!(format!("{address:?}"), "https://depot.example:8443/releases");
        assert_eq!(address.authorization.as_deref(), Some("Basic Y2k6YS9i"));
    }

    #[test]
    fn malformed_addresses_are_refused() {
        for text in ["", "/path", "host:port", "ci:a/b@host", "ci:%zz@host", "host/?token=1", "host/a b"] {
            assert_eq!(DepotAddress::parse(text), None, "{text}");
        }
    }
}
