//! The `[download]` table of the agent's config.

use std::path::PathBuf;
use std::time::Duration;

use rollcall_ident::Millis;
use rollcall_release::parse_size;
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

use super::proxy::ProxyChoice;
use crate::tools::parsed::parsed;

/// The table `[download]` of the agent's file applies to all downloads of releases.
#[derive(Debug, Clone, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct DownloadSettings {
    /// How fast the node downloads, such as `"5MiB/s"` or `"100Mbit/s"`. All members download at once. Default: `"10MiB/s"`.
    #[serde(deserialize_with = "rate")]
    pub(super) max_rate: u64,
    /// The largest archive that the node downloads. Default: `"4GiB"`.
    #[serde(deserialize_with = "size")]
    pub(super) max_size: u64,
    /// How long an attempt may receive nothing before it fails. Default: `"30s"`.
    #[serde(deserialize_with = "timeout")]
    pub(super) stall_timeout: Duration,
    /// A PEM file with CAs to trust beside the system's, or with a depot's self-signed certificate.
    pub(super) ca_file: Option<PathBuf>,
    /// The HTTP proxy for depots, as `"http://HOST:PORT"`, or `"none"`. SOCKS is not supported. Default: from `ALL_PROXY`,
    /// `HTTPS_PROXY` or `HTTP_PROXY`, except for the hosts in `NO_PROXY`.
    #[serde(deserialize_with = "parsed")]
    pub(super) proxy: ProxyChoice,
}

impl Default for DownloadSettings {
    fn default() -> Self {
        Self {
            // Less than a tenth of a gigabit link.
            max_rate: 10 << 20,
            max_size: 4 << 30,
            stall_timeout: Duration::from_secs(30),
            ca_file: None,
            proxy: ProxyChoice::Environment,
        }
    }
}

fn rate<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    parse_size(String::deserialize(deserializer)?.trim().trim_end_matches("/s"))
        .ok_or_else(|| D::Error::custom("expected a rate of at least 1kB/s, such as \"10MiB/s\" or \"100Mbit/s\""))
}

fn size<'de, D: Deserializer<'de>>(deserializer: D) -> Result<u64, D::Error> {
    parse_size(&String::deserialize(deserializer)?)
        .ok_or_else(|| D::Error::custom("expected a size of at least 1kB, such as \"500MB\" or \"4GiB\""))
}

fn timeout<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Duration, D::Error> {
    match parsed(deserializer)? {
        Millis(ms @ 1..=3_600_000) => Ok(Duration::from_millis(ms)),
        _ => Err(D::Error::custom("expected a duration from 1ms to 1h")),
    }
}
