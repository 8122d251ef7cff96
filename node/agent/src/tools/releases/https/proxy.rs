//! Chooses the proxy for a request, from the config or the environment.

use std::fmt;
use std::net::IpAddr;
use std::str::FromStr;

use ipnet::IpNet;
use reqwest::Url;

use super::DownloadProblem;

/// The variables that name a proxy. The first that names an HTTP proxy counts.
const VARIABLES: [&str; 6] = ["ALL_PROXY", "all_proxy", "HTTPS_PROXY", "https_proxy", "HTTP_PROXY", "http_proxy"];

/// The `proxy` key.
#[derive(Clone)]
pub(super) enum ProxyChoice {
    Environment,
    Direct,
    Given(Url),
}

impl ProxyChoice {
    /// The proxy through which `url` is reached, with its credentials.
    pub fn for_url(&self, url: &Url) -> Result<Option<Url>, DownloadProblem> {
        match self {
            Self::Direct => Ok(None),
            Self::Given(proxy) => Ok(Some(proxy.clone())),
            Self::Environment => from_environment(url.host_str().unwrap_or_default()),
        }
    }
}

impl FromStr for ProxyChoice {
    type Err = &'static str;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        if text.trim().eq_ignore_ascii_case("none") {
            return Ok(Self::Direct);
        }
        parse(text).map(Self::Given).ok_or("expected \"none\", or an HTTP proxy such as \"http://proxy.example:3128\"")
    }
}

impl fmt::Debug for ProxyChoice {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Environment => "environment",
            Self::Direct => "none",
            Self::Given(proxy) => proxy.host_str().unwrap_or_default(),
        })
    }
}

fn parse(text: &str) -> Option<Url> {
    let scheme = if text.contains("://") { "" } else { "http://" };
    let url = Url::parse(&format!("{scheme}{}", text.trim())).ok()?;
    // An `@` after the host means that the password has an unescaped `/`, and its start was taken for the host.
    let is_cut = [Some(url.path()), url.query(), url.fragment()].into_iter().flatten().any(|part| part.contains('@'));
    (matches!(url.scheme(), "http" | "https") && !is_cut).then_some(url)
}

fn from_environment(host: &str) -> Result<Option<Url>, DownloadProblem> {
    let read = |name| std::env::var(name).ok().filter(|value| !value.trim().is_empty());
    let named: Vec<String> = VARIABLES.into_iter().filter_map(read).collect();
    if named.is_empty() || ["no_proxy", "NO_PROXY"].into_iter().filter_map(read).any(|list| is_listed(host, &list)) {
        return Ok(None);
    }
    let unsupported = "the proxy in the agent's environment is not an HTTP proxy; set `proxy` under [download]";
    let proxy = named.iter().find_map(|text| parse(text));
    proxy.map(Some).ok_or_else(|| DownloadProblem::Unavailable(unsupported.to_owned()))
}

/// Whether a `no_proxy` list covers a host.
///
/// The library's own matcher takes neither spaces as separators, nor `*` for addresses, nor patterns like `10.1.*`.
fn is_listed(host: &str, list: &str) -> bool {
    let host = host.trim_matches(['[', ']']).trim_end_matches('.');
    let list = list.to_ascii_lowercase();
    let mut entries = list.split(|c: char| c == ',' || c.is_whitespace()).filter(|entry| !entry.is_empty());
    entries.any(|entry| covers(entry, host))
}

fn covers(entry: &str, host: &str) -> bool {
    if let Some(end) = entry.strip_prefix('*') {
        return host.ends_with(end);
    }
    if let Some(start) = entry.strip_suffix('*') {
        return host.starts_with(start);
    }
    if entry.ends_with('.') && host.starts_with(entry) {
        return true;
    }
    match host.parse::<IpAddr>() {
        Ok(address) => {
            entry.trim_matches(['[', ']']).parse() == Ok(address)
                || entry.parse::<IpNet>().is_ok_and(|range| range.contains(&address))
        }
        Err(_) => host.strip_suffix(entry.trim_matches('.')).is_some_and(|rest| rest.is_empty() || rest.ends_with('.')),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_proxy_covers_domains_addresses_ranges_and_patterns() {
        let cases = [
            ("depot.corp.example", "corp.example .corp.example CORP.example. *.example depot.* *", "orp.example ."),
            ("corp.example.", "corp.example .corp.example", "depot.corp.example"),
            ("10.1.2.3", "10.1.2.3 10.0.0.0/8 10.1.2.9/24 10.1.* 10.1. *", "10.1.2.30 10.2.0.0/16 2.3 ::/0"),
            ("[fd00::1]", "fd00::1 [fd00:0::1] fd00::/8", "fd00::2 0.0.0.0/0"),
        ];
        for (host, covering, others) in cases {
            assert!(!is_listed(host, others), "{host}");
            for entry in covering.split(' ') {
                assert!(is_listed(host, &format!("{others}, {entry} ,")), "{host} {entry}");
            }
        }
    }
}
