//! The address under which a reverse proxy serves the page.

use std::str::FromStr;

use axum::http::Uri;

/// An `http` or `https` URL without a query.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PublicUrl {
    scheme: String,
    /// In lower case, and without the scheme's default port, as a browser sends it.
    authority: String,
    /// Empty, or with a leading and no trailing `/`.
    prefix: String,
}

impl PublicUrl {
    /// What a browser sends as `Origin`.
    pub fn origin(&self) -> String {
        format!("{}://{}", self.scheme, self.authority)
    }

    /// The URL, with a trailing `/`.
    pub fn base(&self) -> String {
        format!("{}{}/", self.origin(), self.prefix)
    }

    pub fn prefix(&self) -> &str {
        &self.prefix
    }

    pub fn is_https(&self) -> bool {
        self.scheme == "https"
    }

    /// Whether `host` names this URL's host. A proxy may drop the port.
    pub fn has_host(&self, host: &str) -> bool {
        without_port(host).eq_ignore_ascii_case(without_port(&self.authority))
    }

    /// The path below the page's base. A proxy may or may not remove the prefix.
    pub fn path_below<'a>(&self, path: &'a str) -> &'a str {
        path.strip_prefix(&self.prefix).filter(|rest| rest.starts_with('/')).unwrap_or(path)
    }
}

pub fn without_port(host: &str) -> &str {
    host.rsplit_once(':').filter(|(_, port)| !port.ends_with(']')).map_or(host, |(name, _)| name)
}

impl FromStr for PublicUrl {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        const EXPECTED: &str = "expected a URL like https://ops.example.com/rollcall/";
        // A `;` would end the path of the cookie.
        let uri = text.parse::<Uri>().ok().filter(|_| !text.contains(['?', '#', '@', ';'])).ok_or(EXPECTED)?;
        let (scheme, default_port) = match uri.scheme_str() {
            Some("http") => ("http", ":80"),
            Some("https") => ("https", ":443"),
            _ => return Err(EXPECTED),
        };
        let authority = uri.authority().ok_or(EXPECTED)?.as_str();
        Ok(Self {
            scheme: scheme.to_owned(),
            authority: authority.strip_suffix(default_port).unwrap_or(authority).to_ascii_lowercase(),
            prefix: uri.path().trim_end_matches('/').to_owned(),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_is_read_as_a_browser_reads_it() {
        let url: PublicUrl = "https://Ops.example.com:443/tools/rollcall".parse().unwrap();
        assert_eq!(url.base(), "https://ops.example.com/tools/rollcall/");
        let paths = ["/tools/rollcall/nodes", "/nodes", "/tools/rollcalls"];
        assert_eq!(paths.map(|path| url.path_below(path)), ["/nodes", "/nodes", "/tools/rollcalls"]);
        assert_eq!(["ops.example.com:8443", "example.com"].map(|host| url.has_host(host)), [true, false]);
        for wrong in ["ops.example.com", "ftp://a/", "https://a/?b", "https://user@a/", "https://a/b;Domain=c"] {
            assert!(wrong.parse::<PublicUrl>().is_err(), "{wrong}");
        }
    }
}
