//! Peer addresses. The CLI, the agent and the peer all use this parser.

use std::fmt;
use std::net::{Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV6};
use std::str::FromStr;

/// The gRPC port that error messages suggest.
const DEFAULT_PORT: u16 = 7400;

/// An address to connect to: `host:port`, with an IPv6 host in brackets.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Endpoint(String);

/// Why a text is not an endpoint, and what to write instead.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct EndpointError(String);

impl Endpoint {
    /// Parses lists that are separated by commas or white space. Drops empty items and duplicates.
    ///
    /// # Errors
    /// Names the first item that is not an endpoint.
    pub fn parse_list(lists: impl IntoIterator<Item = impl AsRef<str>>) -> Result<Vec<Self>, EndpointError> {
        let mut endpoints = Vec::new();
        for list in lists {
            for item in list.as_ref().split(',').flat_map(str::split_whitespace) {
                let endpoint = item.parse()?;
                if !endpoints.contains(&endpoint) {
                    endpoints.push(endpoint);
                }
            }
        }
        Ok(endpoints)
    }

    /// Parses an address to listen on. Unlike [`FromStr`], it accepts port 0, which asks for any free port.
    ///
    /// # Errors
    /// Says what to write instead.
    pub fn parse_listen(text: &str) -> Result<Self, EndpointError> {
        let text = text.trim();
        if port_of(text).is_some() {
            return Ok(Self(text.to_owned()));
        }
        let problem = if text.contains("://") { "is a URL, not host:port" } else { "is not host:port" };
        Err(EndpointError(match correction(text) {
            Some(right) => format!("{text:?} {problem}: write {right:?}"),
            None => format!("{text:?} {problem}, like 10.0.0.1:7400 or [::1]:7400"),
        }))
    }

    /// Returns `host:port`.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }
}

impl FromStr for Endpoint {
    type Err = EndpointError;

    fn from_str(text: &str) -> Result<Self, EndpointError> {
        let endpoint = Self::parse_listen(text)?;
        if port_of(&endpoint.0) == Some(0) {
            return Err(EndpointError(format!("{text:?} has port 0: write host:port with a port from 1 to 65535")));
        }
        Ok(endpoint)
    }
}

impl From<SocketAddr> for Endpoint {
    fn from(address: SocketAddr) -> Self {
        Self(address.to_string())
    }
}

impl fmt::Display for Endpoint {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&self.0)
    }
}

/// Returns the port if the whole text is a well-formed address.
fn port_of(text: &str) -> Option<u16> {
    if let Ok(address) = text.parse::<SocketAddrV6>() {
        return Some(address.port());
    }
    let (host, port) = text.split_once(':')?;
    let is_host = if host.bytes().all(|byte| byte.is_ascii_digit() || byte == b'.') {
        host.parse::<Ipv4Addr>().is_ok()
    } else {
        host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
    };
    port.parse().ok().filter(|_| is_host && !port.starts_with('+'))
}

/// Guesses which address was meant.
fn correction(text: &str) -> Option<String> {
    let without_scheme = text.split_once("://").map_or(text, |(_, rest)| rest);
    let bare = without_scheme.split('/').next()?.trim_matches(['"', '\'', ',']);
    let bracketed = bare.rsplit_once(':').filter(|(host, _)| host.parse::<Ipv6Addr>().is_ok());
    let guesses = [
        bare.to_owned(),
        bracketed.map(|(host, port)| format!("[{host}]:{port}")).unwrap_or_default(),
        format!("[{bare}]:{DEFAULT_PORT}"),
        format!("{}:{DEFAULT_PORT}", bare.trim_end_matches(':')),
    ];
    guesses.into_iter().find(|guess| port_of(guess).is_some())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_drop_empty_items_and_duplicates() {
        let list = Endpoint::parse_list(["a:1,", " [::1]:2 , b_c.example:3\n10.0.0.1:4", "", "a:1"]).unwrap();
        let list: Vec<_> = list.iter().map(Endpoint::as_str).collect();
        assert_eq!(list, ["a:1", "[::1]:2", "b_c.example:3", "10.0.0.1:4"]);
    }

    #[test]
    fn common_mistakes_are_refused_with_the_right_form() {
        for (typed, right) in [
            ("::1:7400", "[::1]:7400"),
            ("fd00::5", "[fd00::5]:7400"),
            ("[::1]", "[::1]:7400"),
            ("http://peer:7500/", "peer:7500"),
            ("https://peer", "peer:7400"),
            ("peer:", "peer:7400"),
            ("\"peer:1\"", "peer:1"),
        ] {
            let error = typed.parse::<Endpoint>().unwrap_err().to_string();
            assert!(error.ends_with(&format!("write {right:?}")), "{error}");
        }
    }

    #[test]
    fn addresses_that_cannot_work_are_refused() {
        for typed in ["", ":7400", "7400", "a:x", "a:0", "a:+1", "a:70000", "a:1;b:2", "10.0.0.256:1", "me@a:1"] {
            assert!(typed.parse::<Endpoint>().unwrap_err().to_string().contains("host:port"), "{typed}");
        }
        assert!(Endpoint::parse_listen("[::]:0").is_ok());
    }
}
