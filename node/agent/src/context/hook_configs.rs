//! Stores a group's configurations on disk before a step uses them, and merges the node's own values over them.
//!
//! Configurations may hold passwords, so only the owner can read the files.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::{MetadataExt, PermissionsExt, fchown};
use std::path::{Path, PathBuf};

use rollcall_ident::{ConfigId, ReleaseIdent};
use rollcall_os::AtomicWriter;

use crate::host::disk::{DiskError, create_dir, read_optional};
use crate::tools::releases::{FetchError, HookConfig};

/// One service's configurations.
#[derive(Debug)]
pub struct Configs {
    /// The service's folder.
    root: PathBuf,
    /// The values from the agent's config. They override the group's.
    own: toml::Table,
}

impl Configs {
    /// Creates the store under the service's folder `root`.
    #[must_use]
    pub fn new(root: PathBuf, own: toml::Table) -> Self {
        Self { root, own }
    }

    /// Stores a group configuration durably.
    ///
    /// # Errors
    /// [`FetchError::Config`] if `text` is not TOML; [`FetchError::Io`] if the write fails.
    pub fn keep(&self, ident: &ReleaseIdent, text: &str) -> Result<(), FetchError> {
        let Some(id) = ident.config() else { return Ok(()) };
        parse(ident, text)?;
        create_dir(&self.folder())?;
        Ok(store_private(&self.kept(id), text)?)
    }

    /// Returns the configuration for a release's hooks: the group's values, overridden by the node's. Also updates the
    /// merged file, because the node's values may have changed.
    ///
    /// # Errors
    /// [`FetchError::Config`] if the configuration is missing or damaged.
    pub fn load(&self, ident: &ReleaseIdent) -> Result<HookConfig, FetchError> {
        let (file, mut table) = match ident.config() {
            None => (self.root.join("config.toml"), toml::Table::new()),
            Some(id) => (self.root.join(format!("config.{id}.toml")), self.group_config(ident, id)?),
        };
        overlay(&mut table, &self.own);
        store_private(&file, &table.to_string())?;
        Ok(HookConfig { file, table })
    }

    fn group_config(&self, ident: &ReleaseIdent, id: ConfigId) -> Result<toml::Table, FetchError> {
        let missing = || FetchError::Config {
            ident: ident.clone(),
            problem: "it isn't on this disk, and the coordinator doesn't hand it out any more; declare it again with \
                      `rollcall group apply`"
                .to_owned(),
        };
        let text = read_optional(&self.kept(id))?.ok_or_else(missing)?;
        parse(ident, &String::from_utf8_lossy(&text))
    }

    fn folder(&self) -> PathBuf {
        self.root.join("configs")
    }

    fn kept(&self, id: ConfigId) -> PathBuf {
        self.folder().join(format!("{id}.toml"))
    }
}

/// Read and write access for the owner only.
const OWNER_ONLY: u32 = 0o600;

/// Writes a file atomically and durably, readable only by its owner. Keeps the owner, because the service's user may be
/// about to read the file.
fn store_private(path: &Path, text: &str) -> Result<(), DiskError> {
    let found = fs::metadata(path).ok();
    if let Some(found) = &found
        && read_optional(path)?.is_some_and(|kept| kept == text.as_bytes())
    {
        if found.mode() & 0o777 == OWNER_ONLY {
            return Ok(());
        }
        // Earlier versions wrote this file world-readable.
        return fs::set_permissions(path, Permissions::from_mode(OWNER_ONLY)).map_err(DiskError::new("protect", path));
    }
    let keep_owner = |file: &File| match &found {
        Some(found) if found.uid() != file.metadata()?.uid() => fchown(file, Some(found.uid()), Some(found.gid())),
        _ => Ok(()),
    };
    let writer = AtomicWriter::new(path, path.with_extension("toml.tmp")).mode(OWNER_ONLY);
    writer.write_after(keep_owner, text.as_bytes()).map_err(DiskError::new("write", path))
}

fn parse(ident: &ReleaseIdent, text: &str) -> Result<toml::Table, FetchError> {
    text.parse().map_err(|error: toml::de::Error| FetchError::Config {
        ident: ident.clone(),
        problem: format!("it isn't TOML: {}", error.message()),
    })
}

/// Merges `top` into `below` recursively. Values in `top` win.
fn overlay(below: &mut toml::Table, top: &toml::Table) {
    for (key, value) in top {
        match (below.get_mut(key), value) {
            (Some(toml::Value::Table(below)), toml::Value::Table(top)) => overlay(below, top),
            _ => drop(below.insert(key.clone(), value.clone())),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ident(text: &str) -> ReleaseIdent {
        format!("acme/redis/1/20260101000000{text}").parse().unwrap()
    }

    #[test]
    fn node_values_override_group_values() {
        let dir = tempfile::tempdir().unwrap();
        let own = "port = 7001\n[limits]\nclients = 5\n".parse().unwrap();
        let configs = Configs::new(dir.path().to_owned(), own);
        assert_eq!(configs.load(&ident("")).unwrap().table.len(), 2, "no configuration of the group goes with it");
        configs.keep(&ident("@c7"), "port = 1\nmode = \"fast\"\n[limits]\nclients = 1\nkeys = 9\n").unwrap();
        let config = configs.load(&ident("@c7")).unwrap();
        assert_eq!(config.table["port"].as_integer(), Some(7001));
        assert_eq!(config.table["mode"].as_str(), Some("fast"));
        assert_eq!(config.table["limits"]["clients"].as_integer(), Some(5));
        assert_eq!(config.table["limits"]["keys"].as_integer(), Some(9));
        let written: toml::Table = fs::read_to_string(&config.file).unwrap().parse().unwrap();
        assert_eq!(written, config.table);
    }

    #[test]
    fn only_the_owner_can_read_a_configuration() {
        let dir = tempfile::tempdir().unwrap();
        let mode = |name: &str| fs::metadata(dir.path().join(name)).unwrap().mode() & 0o777;
        let configs = Configs::new(dir.path().to_owned(), "password = \"x\"\n".parse().unwrap());
        // A world-readable file whose content stays the same.
        configs.load(&ident("")).unwrap();
        fs::set_permissions(dir.path().join("config.toml"), Permissions::from_mode(0o644)).unwrap();
        configs.load(&ident("")).unwrap();
        configs.keep(&ident("@c7"), "token = \"y\"\n").unwrap();
        configs.load(&ident("@c7")).unwrap();
        // A world-readable file whose content changes.
        fs::set_permissions(dir.path().join("config.c7.toml"), Permissions::from_mode(0o644)).unwrap();
        configs.keep(&ident("@c7"), "token = \"z\"\n").unwrap();
        configs.load(&ident("@c7")).unwrap();
        assert_eq!(["config.toml", "config.c7.toml", "configs/c7.toml"].map(mode), [OWNER_ONLY; 3]);
    }

    #[test]
    fn missing_or_damaged_configuration_is_an_error() {
        let dir = tempfile::tempdir().unwrap();
        let configs = Configs::new(dir.path().to_owned(), toml::Table::new());
        let refused = |configs: &Configs| configs.load(&ident("@c7")).unwrap_err().to_string();
        assert!(refused(&configs).contains("isn't on this disk"), "{}", refused(&configs));
        assert!(configs.keep(&ident("@c7"), "port = ").is_err(), "what isn't TOML isn't kept");
        configs.keep(&ident("@c7"), "port = 7001\n").unwrap();
        fs::write(dir.path().join("configs/c7.toml"), "port =").unwrap();
        assert!(refused(&configs).contains("isn't TOML"), "{}", refused(&configs));
        configs.keep(&ident("@c7"), "port = 7001\n").unwrap();
        assert_eq!(configs.load(&ident("@c7")).unwrap().table["port"].as_integer(), Some(7001));
    }
}
