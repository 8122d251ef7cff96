//! Keeps other websites from using a visitor's browser to reach this port.
//!
//! Only requests that look like a browser's are checked, so scrapers and proxies may use any host name.

use std::net::IpAddr;

use axum::http::uri::Authority;
use axum::http::{HeaderMap, header};

/// Checks `Host` against DNS rebinding, and `Origin` and `Sec-Fetch-Site` against cross-site requests.
pub fn check(headers: &HeaderMap, is_own_name: impl Fn(&str) -> bool) -> Result<(), &'static str> {
    let text = |name: &str| headers.get(name).map(|value| value.to_str().unwrap_or_default());
    let (origin, site) = (text("origin"), text("sec-fetch-site"));
    if origin.is_none() && site.is_none() && !headers.contains_key(header::COOKIE) {
        return Ok(());
    }
    let is_own = |host: &Authority| {
        let name = host.host().trim_matches(['[', ']']).trim_end_matches('.');
        name.parse::<IpAddr>().is_ok() || name.eq_ignore_ascii_case("localhost") || is_own_name(name)
    };
    let Some(host) = text("host").and_then(|host| host.parse().ok()).filter(is_own) else {
        return Err("this peer doesn't know that host name; use its IP address, or add the name with `--san NAME`");
    };
    let is_same_origin =
        origin.is_none_or(|origin| origin.split_once("://").is_some_and(|(_, authority)| host == *authority));
    let follows_link = text("sec-fetch-mode") == Some("navigate") && text("sec-fetch-dest") == Some("document");
    if is_same_origin && (follows_link || matches!(site, None | Some("none" | "same-origin"))) {
        return Ok(());
    }
    Err("another website made this request; open the address directly")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn browsers_need_a_known_host_and_the_same_origin() {
        for (lines, is_allowed) in [
            ("host=other.test", true),
            ("host=other.test cookie=a", false),
            ("host=other.test sec-fetch-site=same-origin", false),
            ("host=other.test origin=http://other.test", false),
            ("cookie=a", false),
            ("host=peer.test.:80 cookie=a", true),
            ("host=[::1]:80 sec-fetch-site=none", true),
            ("host=LOCALHOST:80 origin=http://localhost:80", true),
            ("host=localhost:80 origin=http://localhost:81", false),
            ("host=localhost origin=null", false),
            ("host=localhost sec-fetch-site=cross-site", false),
            ("host=localhost sec-fetch-site=cross-site sec-fetch-mode=navigate sec-fetch-dest=iframe", false),
            ("host=localhost sec-fetch-site=cross-site sec-fetch-mode=navigate sec-fetch-dest=document", true),
        ] {
            let pairs = lines.split(' ').map(|line| line.split_once('=').unwrap());
            let headers: HeaderMap =
                pairs.map(|(name, value)| (header::HeaderName::from_static(name), value.parse().unwrap())).collect();
            assert_eq!(check(&headers, |name| name == "peer.test").is_ok(), is_allowed, "{lines}");
        }
    }
}
