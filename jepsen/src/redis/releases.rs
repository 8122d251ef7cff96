//! The three releases of the Redis package, laid out in a depot from their templates.

use std::path::Path;

use crate::depot::Depot;
use anyhow::{Context, Result, bail};

/// The part of the manifest that all releases share.
const MANIFEST: &str = "\n[service]\nstop_signal = \"TERM\"\nstop_timeout = \"8s\"\n";

/// Fully qualified idents.
#[derive(Debug, Clone)]
pub struct Releases {
    /// The initial release.
    pub first: String,
    /// A good update, with a different install hook and configuration.
    pub second: String,
    /// A release that never becomes healthy.
    pub failing: String,
}

impl Releases {
    /// Builds the releases from the Redis pack and `templates`. Files in `over` replace the templates' files.
    pub fn lay_out(depot: &Depot, templates: &Path, over: Option<&Path>) -> Result<Self> {
        let (witness, redis) = (templates.join("witness"), templates.join("redis"));
        let base = redis.join("base");
        let packs = templates.join("../../node/packs");
        let pack = packs.join("redis-cluster");
        if !base.is_dir() || !pack.is_dir() {
            bail!("{} holds no Redis package: start from the repository, or use --packages", templates.display());
        }
        let version = redis_version()?;
        let ident = |release: &str| format!("acme/redis/{version}/{release}");
        let releases =
            Self { first: ident("20260101000000"), second: ident("20260202000000"), failing: ident("20260303000000") };
        for (ident, layer) in
            [(&releases.first, "release-1"), (&releases.second, "release-2"), (&releases.failing, "release-3")]
        {
            let release = redis.join(layer);
            let layers: Vec<&Path> = [&*pack, &*witness, &*base, &*release].into_iter().chain(over).collect();
            depot.add(ident, &layers, MANIFEST)?;
            depot.add_folder(ident, "common", &packs.join("common"))?;
        }
        Ok(releases)
    }
}

/// The version of the installed server, such as `7.0.15`.
fn redis_version() -> Result<String> {
    let output = std::process::Command::new("redis-server")
        .arg("--version")
        .output()
        .context("can't start redis-server: put it on the PATH, or use scripts/demo")?;
    let text = String::from_utf8_lossy(&output.stdout);
    let version =
        text.split_whitespace().find_map(|word| word.strip_prefix("v=")).context("redis-server has no version")?;
    Ok(version.to_owned())
}
