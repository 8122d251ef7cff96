//! The option `--check`, as every command reads it.

use std::str::FromStr;

/// What shows that a service is healthy.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Check {
    /// This URL answers. It begins with `http://` or `https://`.
    Url(String),
    /// A TCP port accepts a connection.
    Port {
        /// A name or an address without brackets. `None` means the node itself.
        host: Option<String>,
        /// From 1 to 65535.
        port: u16,
    },
    /// This shell command exits with 0.
    Command(String),
}

impl FromStr for Check {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let text = text.trim();
        let first_word = text.split_whitespace().next().ok_or("it is empty")?;
        let is_scheme = |scheme: &str| scheme.chars().all(|character| character.is_ascii_alphanumeric());
        if let Some((scheme, rest)) = text.split_once("://").filter(|(scheme, _)| is_scheme(scheme)) {
            return url(scheme, rest).map_err(|cause| format!("{text:?} {cause}"));
        }
        if text.bytes().all(|byte| byte.is_ascii_digit()) {
            return Ok(Self::Port { host: None, port: port_of(text)? });
        }
        let authority = first_word.split(['/', '?']).next().unwrap_or_default();
        match split_port(authority) {
            (host, Some(port)) if is_host(host) && authority == text => {
                let host = Some(host.trim_matches(['[', ']']).to_owned()).filter(|host| !host.is_empty());
                Ok(Self::Port { host, port: port_of(port)? })
            }
            (host, port) if is_host(host) && (port.is_some() || (host == "localhost" && authority != first_word)) => {
                url("http", text).map_err(|cause| format!("{text:?} {cause}"))
            }
            // No program lies at the top of the file system.
            _ if text == "localhost" || (text == first_word && text.rfind('/') == Some(0)) => {
                Err(format!("{text:?} is not a whole URL, like http://localhost:8080/health"))
            }
            _ => Ok(Self::Command(text.to_owned())),
        }
    }
}

fn url(scheme: &str, rest: &str) -> Result<Check, String> {
    let scheme = scheme.to_ascii_lowercase();
    let authority = rest.split(['/', '?', '#']).next().unwrap_or_default();
    let (host, port) = split_port(authority.rsplit('@').next().unwrap_or_default());
    let is_plain =
        |character: char| !character.is_whitespace() && !character.is_control() && !"\"\\".contains(character);
    if !matches!(scheme.as_str(), "http" | "https") || host.is_empty() || !is_host(host) || !rest.chars().all(is_plain)
    {
        return Err("is not an http:// or https:// URL, like http://localhost:8080/health".to_owned());
    }
    port.map(port_of).transpose().map_err(|cause| format!("is wrong: {cause}"))?;
    Ok(Check::Url(format!("{scheme}://{rest}")))
}

fn split_port(authority: &str) -> (&str, Option<&str>) {
    let is_number = |port: &str| !port.is_empty() && port.bytes().all(|byte| byte.is_ascii_digit());
    match authority.rsplit_once(':') {
        Some((host, port)) if is_number(port) => (host, Some(port)),
        _ => (authority, None),
    }
}

fn is_host(text: &str) -> bool {
    !text.starts_with('-') && text.chars().all(|character| character.is_alphanumeric() || "._-:[]".contains(character))
}

fn port_of(text: &str) -> Result<u16, String> {
    text.parse().ok().filter(|port| *port > 0).ok_or_else(|| format!("{text} is not a port from 1 to 65535"))
}
