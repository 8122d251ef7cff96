//! The three releases of the Redis package, laid out in a depot from their templates.

use std::path::{Path, PathBuf};

use crate::depot::Depot;
use anyhow::{Context, Result, bail};

const PACK: &str = "redis-cluster";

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
        if !base.is_dir() || !packs_beside(templates).join(PACK).is_dir() {
            bail!("{} holds no Redis package: start from the repository, or use --packages", templates.display());
        }
        let add = |release: &str, layer: &str| {
            let layer = redis.join(layer);
            let layers: Vec<&Path> = [&*witness, &*base, &*layer].into_iter().chain(over).collect();
            add_release(depot, templates, release, &layers)
        };
        Ok(Self {
            first: add("20260101000000", "release-1")?,
            second: add("20260202000000", "release-2")?,
            failing: add("20260303000000", "release-3")?,
        })
    }
}

/// Adds the Redis pack with `layers` over it as a release with this timestamp, and returns its ident.
pub fn add_release(depot: &Depot, templates: &Path, release: &str, layers: &[&Path]) -> Result<String> {
    let (ident, packs) = (format!("acme/redis/{}/{release}", redis_version()?), packs_beside(templates));
    depot.add(&ident, &[&[&*packs.join(PACK)], layers].concat(), MANIFEST)?;
    depot.add_folder(&ident, "common", &packs.join("common"))?;
    Ok(ident)
}

fn packs_beside(templates: &Path) -> PathBuf {
    templates.join("../../node/packs")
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
