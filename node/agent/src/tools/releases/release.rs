//! A validated release on this node's disk.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};

use rollcall_ident::ReleaseIdent;
use rollcall_steps::Hook;

use super::{FetchError, Manifest};

/// The configuration that hooks receive.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct HookConfig {
    /// The file.
    pub file: PathBuf,
    /// The file's content.
    pub table: toml::Table,
}

/// What a release's `rollcall-pack.toml` says about its pack.
#[derive(Debug, Clone, PartialEq, Eq, serde::Deserialize)]
pub struct PackOrigin {
    /// The pack's name.
    pub pack: String,
    /// Differs between two states of the pack's code, and between two checks or drains.
    /// Releases from before version 0.5 have none.
    #[serde(default)]
    pub revision: String,
}

/// A checked release.
#[derive(Debug, Clone)]
pub struct Release {
    /// The ident, including the group configuration that goes with it.
    pub ident: ReleaseIdent,
    /// The configuration for the release's hooks.
    pub config: HookConfig,
    /// The manifest.
    pub manifest: Manifest,
    /// The release's folder.
    pub path: PathBuf,
}

impl Release {
    /// Reads and checks the release in `folder`.
    ///
    /// # Errors
    /// [`FetchError`] names what is wrong.
    pub fn load(folder: &Path, ident: &ReleaseIdent) -> Result<Self, FetchError> {
        let manifest = load_manifest(folder, ident)?;
        let config = HookConfig::default();
        let release = Self { ident: ident.clone(), config, manifest, path: folder.to_owned() };
        for hook in Hook::ALL {
            let Some(path) = release.hook(hook) else { continue };
            let metadata = fs::metadata(&path).map_err(FetchError::io(&path))?;
            if !metadata.is_file() || metadata.permissions().mode() & 0o111 == 0 {
                return Err(FetchError::HookNotExecutable { ident: ident.clone(), hook: hook.name() });
            }
        }
        Ok(release)
    }

    /// Checks the configuration against the types that the release declares. It runs no hook.
    ///
    /// # Errors
    /// [`FetchError::Config`] names each wrong key and its type.
    pub fn check_config(&self) -> Result<(), FetchError> {
        self.manifest.config_types.variables_for(&self.config.table).map(drop).map_err(|error| FetchError::Config {
            ident: self.ident.clone(),
            problem: format!("{error}; correct the group's [config] or the node's own"),
        })
    }

    /// The path of a hook, if the release has it.
    #[must_use]
    pub fn hook(&self, hook: Hook) -> Option<PathBuf> {
        let counts = |metadata: fs::Metadata| {
            !hook.needs_run_bit_to_count() || (metadata.is_file() && metadata.permissions().mode() & 0o111 != 0)
        };
        Some(self.hook_path(hook)).filter(|path| path.metadata().is_ok_and(counts))
    }

    /// Whether its packages are installed beside the running server, which the hook `switch-over` then replaces.
    #[must_use]
    pub fn switches_in_place(&self) -> bool {
        let Manifest { packages, reboots, .. } = &self.manifest;
        !packages.is_empty() && !reboots && !self.ident.is_placeholder() && self.hook(Hook::SwitchOver).is_some()
    }

    /// Whether its unit has nothing to save when it stops. A file in the release says so.
    #[must_use]
    pub fn is_kill_harmless(&self) -> bool {
        self.path.join("rollcall-harmless-kill").is_file()
    }

    /// The pack from which it was made, if it names one.
    #[must_use]
    pub fn pack(&self) -> Option<PackOrigin> {
        toml::from_str(&fs::read_to_string(self.path.join("rollcall-pack.toml")).ok()?).ok()
    }

    /// Where the hook is, or would be.
    #[must_use]
    pub fn hook_path(&self, hook: Hook) -> PathBuf {
        self.path.join("hooks").join(hook.name())
    }

    /// Whether it is the placeholder with the files of another release.
    #[must_use]
    pub fn has_borrowed_hooks(&self) -> bool {
        self.ident.is_placeholder() && !self.package_ident().is_placeholder()
    }

    /// The ident from the manifest, without a configuration.
    #[must_use]
    pub fn package_ident(&self) -> &ReleaseIdent {
        &self.manifest.ident
    }
}

/// Reads the manifest in the folder of the release `ident`.
///
/// # Errors
/// [`FetchError::Damaged`] with the line, the key and the expected value, or [`FetchError::WrongIdent`].
pub(super) fn load_manifest(folder: &Path, ident: &ReleaseIdent) -> Result<Manifest, FetchError> {
    let manifest = Manifest::read(folder).map_err(FetchError::unpacking(ident))?;
    if manifest.ident != ident.bare() {
        return Err(FetchError::WrongIdent { ident: ident.clone(), found: manifest.ident });
    }
    Ok(manifest)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn manifest_of_another_release_is_refused() {
        let dir = tempfile::tempdir().unwrap();
        fs::write(dir.path().join("rollcall.toml"), "ident = \"acme/app/2.0/20260101000000\"\n").unwrap();
        let error = Release::load(dir.path(), &"acme/app/1.0/20260101000000".parse().unwrap()).unwrap_err();
        assert!(error.to_string().contains("says in its rollcall.toml"), "{error}");
    }
}
