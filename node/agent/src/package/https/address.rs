//! The URL of a depot, with its credentials kept apart.

use std::fmt;

use ureq::http::Uri;

/// An `https://` depot. It is displayed without its credentials.
#[derive(Clone, PartialEq, Eq)]
pub struct DepotAddress {
    base: String,
    /// The value of the `Authorization` header.
    pub(super) authorization: Option<String>,
}

impl DepotAddress {
    /// Parses the part of a URL that follows `https://`.
    pub(in crate::package) fn parse(text: &str) -> Option<Self> {
        let (credentials, place) = text.rsplit_once('@').unwrap_or(("", text));
        let base = format!("https://{}", place.trim_end_matches('/'));
        let uri: Uri = base.parse().ok()?;
        let host = uri.host().filter(|host| !host.is_empty())?;
        let has_valid_port = uri.port_u16().is_some() || uri.authority()?.as_str() == host;
        if !has_valid_port || credentials.contains('/') || place.contains(['?', '#']) {
            return None;
        }
        let (user, password) = credentials.split_once(':').unwrap_or((credentials, ""));
        let basic = data_encoding::BASE64.encode(&percent_decode(&format!("{user}:{password}"))?);
        Some(Self { base, authorization: (!credentials.is_empty()).then(|| format!("Basic {basic}")) })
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
