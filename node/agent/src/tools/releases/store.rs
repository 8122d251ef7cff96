//! The node's store of complete, validated releases: `pkgs/origin/name/version/release`.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::{DirBuilderExt, MetadataExt, PermissionsExt};
use std::path::{Path, PathBuf};

use rollcall_ident::{Digest, ReleaseIdent};
use rollcall_release::{
    Durability, Finding, Findings, Problem, copy_or_unpack, inspect, install_text, names, open_folders,
};
use rustix::fs::StatVfsMountFlags;

use super::access::CLOSED;
use super::release::load_manifest;
use super::user::{allow_traversal, inspect_user};
use super::{FetchError, Found, Reader, Release, Source, SourceDigests, Staged, record};
use crate::host::disk::{DiskError, create_dir, protect, sync_dir};

/// Mode bits that let the group and others list and enter a folder.
const OPEN_TO_ALL: u32 = 0o055;

/// The folder of releases.
#[derive(Debug, Clone)]
pub struct PackageStore {
    pub(super) root: PathBuf,
    needs_run_hook: bool,
}

impl PackageStore {
    /// Opens the store and cleans up after interrupted fetches and removals.
    ///
    /// # Errors
    /// [`DiskError`]
    pub fn open(root: &Path) -> Result<Self, DiskError> {
        let store = Self { root: root.to_owned(), needs_run_hook: true };
        let new = store.new_folder();
        if new.exists() {
            fs::remove_dir_all(&new).map_err(DiskError::new("remove", &new))?;
        }
        create_dir(&new)?;
        // An archive may hold private files.
        protect(&new);
        create_dir(&store.downloads())?;
        protect(&store.downloads());
        open_if_closed(root)?;
        store.finish_removals();
        store.close_adopted_releases();
        Ok(store)
    }

    /// The same store for a driver that does not use the `run` hook.
    #[must_use]
    pub fn without_run_hook(&self) -> Self {
        Self { needs_run_hook: false, ..self.clone() }
    }

    fn new_folder(&self) -> PathBuf {
        self.root.join(".new")
    }

    /// The folder of downloads. It survives a restart, so that they can be resumed.
    pub(super) fn downloads(&self) -> PathBuf {
        self.root.join(".downloads")
    }

    pub(super) fn folder(&self, ident: &ReleaseIdent) -> PathBuf {
        self.root.join(ident.bare().to_string())
    }

    /// Loads a stored release.
    ///
    /// # Errors
    /// [`FetchError::NotFound`], or another error if the release was damaged after the fetch.
    pub fn load(&self, ident: &ReleaseIdent) -> Result<Release, FetchError> {
        let folder = self.folder(ident);
        if !folder.is_dir() {
            return Err(self.not_stored(ident));
        }
        Release::load(&folder, ident)
    }

    /// The BLAKE3 digest of a release, if it is stored.
    #[must_use]
    pub fn digest(&self, ident: &ReleaseIdent) -> Option<Digest> {
        record::load_source(&self.folder(ident)).map(|source| source.blake3)
    }

    /// A digest of the paths, contents, link targets and run bits that a stored release came with. It is equal for a
    /// folder and any archive of the same files, and stays the same when hooks write into the release. Blocks.
    ///
    /// For a release that an agent of version 0.2 stored, the first call hashes the files, without those that are
    /// younger than the release. It can't notice that a hook has deleted or replaced a file before.
    ///
    /// # Errors
    /// [`FetchError::NotFound`], or [`FetchError::Io`] if a file of such a release is unreadable or was written to.
    pub fn contents_digest(&self, ident: &ReleaseIdent) -> Result<Digest, FetchError> {
        let source = self.digest(ident).ok_or_else(|| self.not_stored(ident))?;
        record::load_contents(&self.folder(ident), source)
    }

    fn not_stored(&self, ident: &ReleaseIdent) -> FetchError {
        FetchError::NotFound { ident: ident.clone(), place: self.root.display().to_string() }
    }

    /// Whether the release is stored with the expected digest.
    #[must_use]
    pub fn has(&self, ident: &ReleaseIdent, expected: Option<Digest>) -> bool {
        record::load_source(&self.folder(ident)).is_some_and(|found| found.matching(expected).is_some())
    }

    /// Ensures that a release is stored, verified and runnable, and returns the digest that matched. Without an
    /// expected one, that is the BLAKE3 digest. Blocks while copying.
    ///
    /// A release that has run here (`has_run`) is refused only for problems that arose since, and such a refusal never
    /// replaces its files.
    ///
    /// # Errors
    /// [`FetchError`]. Stored releases are unchanged.
    pub fn fetch(
        &self,
        source: &Source,
        ident: &ReleaseIdent,
        expected: Option<Digest>,
        has_run: bool,
    ) -> Result<Digest, FetchError> {
        self.fetch_staged(&Staged::at(source.clone()), ident, expected, has_run)
    }

    /// Like [`Self::fetch`]. It does not hash an archive again that the download has just verified.
    ///
    /// # Errors
    /// [`FetchError`]. Stored releases are unchanged.
    pub fn fetch_staged(
        &self,
        staged: &Staged,
        ident: &ReleaseIdent,
        expected: Option<Digest>,
        has_run: bool,
    ) -> Result<Digest, FetchError> {
        let source = &staged.source;
        let here = self.folder(ident);
        self.add_missing_sha256(source, ident, expected)?;
        for folder in [here.clone(), self.folder_of_refused(ident)] {
            let Some(stored) = record::load_source(&folder) else { continue };
            let Some(matched) = stored.matching(expected) else { continue };
            let Err(refusal) = self.check_fitness(&folder, ident, has_run) else {
                if folder != here {
                    self.publish(&folder, ident)?;
                }
                self.make_reachable(&here)?;
                return Ok(matched);
            };
            // The source may have been repaired. Hashing it is cheaper than copying it on every attempt.
            let is_repaired = || Ok::<_, FetchError>(source.find_with(ident, expected)?.digest()? != stored.blake3);
            if has_run || !is_repaired().unwrap_or(false) {
                return Err(refusal.with_final_path(&folder, &here));
            }
        }
        let found = source.find_with(ident, expected)?;
        // The kept copy is outdated or belongs to another release. Free its space.
        let _ = fs::remove_dir_all(self.refused());
        let new = self.new_folder().join(uuid::Uuid::new_v4().to_string());
        let fetched = self.fetch_into(&new, &found, staged.verified, ident, expected).and_then(|digest| {
            self.check_fitness(&new, ident, has_run).inspect_err(|_| self.keep_refused(&new, ident))?;
            self.publish(&new, ident)?;
            self.make_reachable(&here)?;
            Ok(digest)
        });
        if fetched.is_err() {
            // Best effort: the next start also removes it.
            let _ = fs::remove_dir_all(&new);
        }
        fetched.map_err(|error| error.with_final_path(&new, &here))
    }

    /// Records the SHA-256 digest of a release that was stored without one, if the source has the same archive.
    /// Otherwise the fetch would replace the files of a release that may be running.
    fn add_missing_sha256(
        &self,
        source: &Source,
        ident: &ReleaseIdent,
        expected: Option<Digest>,
    ) -> Result<(), FetchError> {
        let folder = self.folder(ident);
        let stored = record::load_source(&folder);
        if let Some(stored) = stored.filter(|stored| stored.sha256.is_none() && stored.matching(expected).is_none())
            && let Ok(found) = source.find_with(ident, expected).and_then(|found| Ok(found.digests()?))
            && found.blake3 == stored.blake3
        {
            record::store_sha256(&folder, found)?;
        }
        Ok(())
    }

    /// The folder that keeps a refused release until the cause, such as a missing user or interpreter, is fixed.
    fn folder_of_refused(&self, ident: &ReleaseIdent) -> PathBuf {
        self.refused().join(ident.bare().to_string())
    }

    /// BOUND: this folder holds at most one release.
    fn refused(&self) -> PathBuf {
        self.new_folder().join("refused")
    }

    /// Keeps a refused release for the next attempt.
    fn keep_refused(&self, new: &Path, ident: &ReleaseIdent) {
        let folder = self.folder_of_refused(ident);
        let keep = || -> io::Result<()> {
            fs::create_dir_all(folder.parent().unwrap_or(&folder))?;
            fs::rename(new, &folder)
        };
        if let Err(error) = keep() {
            tracing::debug!(%ident, %error, "the refused release will be copied again");
        }
    }

    /// Checks, without running it, that the release in `folder` could run from the store.
    fn check_fitness(&self, folder: &Path, ident: &ReleaseIdent, has_run: bool) -> Result<(), FetchError> {
        let manifest = load_manifest(folder, ident)?;
        // A release that has run is already installed, so `install` provides nothing more.
        let install = if has_run { Vec::new() } else { install_text(folder) };
        let mut findings = inspect(folder, Some(ident), &install)?;
        findings.retain(|finding| self.needs_run_hook || finding.problem != Problem::NoRun);
        if has_run {
            // Misnamed hooks and templates did no harm before, so they must not block a rollback.
            findings.retain(|Finding { problem, .. }| problem.is_machine_specific() || *problem == Problem::NoRun);
        }
        let disk = rustix::fs::statvfs(&self.root).map_err(|error| FetchError::io(&self.root)(error.into()))?;
        if disk.f_flag.contains(StatVfsMountFlags::NOEXEC) {
            findings.push(Finding { place: "hooks".to_owned(), problem: Problem::NoExecution(self.root.clone()) });
        }
        if let Some(user) = &manifest.service.user {
            self.root.parent().into_iter().for_each(allow_traversal);
            // `install` often creates the user.
            let install_provides = |problem: &Problem| matches!(problem, Problem::NoUser(_)) && names(&install, user);
            let problem = inspect_user(user, &self.root).filter(|problem| !install_provides(problem));
            findings.extend(problem.map(|problem| Finding { place: "rollcall.toml".to_owned(), problem }));
        }
        for reader in manifest.service.readers.iter().flatten() {
            self.root.parent().into_iter().for_each(allow_traversal);
            let name = reader.strip_prefix(Reader::GROUP_PREFIX).unwrap_or(reader);
            if !has_run && Reader::find(reader).is_none() && !names(&install, name) {
                findings
                    .push(Finding { place: "rollcall.toml".to_owned(), problem: Problem::NoReader(reader.clone()) });
            }
        }
        match findings.is_empty() {
            true => Ok(()),
            false => Err(FetchError::Unfit { ident: ident.clone(), findings: Findings(findings) }),
        }
    }

    /// Opens the folders above and below a release's own, whatever umask they were created with.
    fn make_reachable(&self, folder: &Path) -> Result<(), FetchError> {
        if is_closed(&folder.join("hooks")) {
            open_folders(folder, Durability::Synced)?;
        }
        for path in folder.ancestors().skip(1).take_while(|path| path.starts_with(&self.root)) {
            open_if_closed(path)?;
        }
        Ok(())
    }

    fn fetch_into(
        &self,
        new: &Path,
        found: &Found,
        verified: Option<Digest>,
        ident: &ReleaseIdent,
        expected: Option<Digest>,
    ) -> Result<Digest, FetchError> {
        fs::DirBuilder::new().mode(CLOSED).create(new).map_err(FetchError::io(new))?;
        let (digests, matched) = match found {
            Found::TarZst(path) | Found::TarGz(path) => {
                let before = stamp(path)?;
                let check_unchanged = || match stamp(path)? == before {
                    true => Ok(()),
                    false => Err(FetchError::io(path)(io::Error::other("it was changed while it was read"))),
                };
                let digests = match verified.filter(|verified| expected.is_none_or(|expected| expected == *verified)) {
                    Some(blake3) => SourceDigests { blake3, sha256: None },
                    None => found.digests()?,
                };
                // Check this first: an archive that is still being written would report a new digest on each attempt.
                check_unchanged()?;
                let matched = check_digest(ident, expected, digests)?;
                copy_or_unpack(found, new, Durability::Synced).map_err(FetchError::unpacking(ident))?;
                check_unchanged()?;
                (digests, matched)
            }
            // Hash the copy, because the source folder may change during copying.
            Found::Folder(_) => {
                copy_or_unpack(found, new, Durability::Synced).map_err(FetchError::unpacking(ident))?;
                let digests = SourceDigests::of_folder(new)?;
                (digests, check_digest(ident, expected, digests)?)
            }
        };
        load_manifest(new, ident)?;
        record::store_all(new, digests)?;
        Ok(matched)
    }

    /// CRASH: between the two renames the release is missing, and the next attempt fetches it again.
    fn publish(&self, new: &Path, ident: &ReleaseIdent) -> Result<(), FetchError> {
        let folder = self.folder(ident);
        let parent = folder.parent().unwrap_or(&self.root);
        create_dir(parent)?;
        let replaced = self.take_out(ident)?;
        fs::rename(new, &folder).map_err(FetchError::io(&folder))?;
        replaced.delete();
        for dir in parent.ancestors().take_while(|dir| dir.starts_with(&self.root)) {
            sync_dir(dir)?;
        }
        Ok(())
    }

    /// Lists the stored releases of the package that `ident` belongs to.
    #[must_use]
    pub fn releases_of(&self, ident: &ReleaseIdent) -> Vec<ReleaseIdent> {
        self.releases_below(&self.root.join(ident.package().to_string()), 2)
    }

    /// Lists the stored releases of all packages.
    pub(super) fn all_releases(&self) -> Vec<ReleaseIdent> {
        self.releases_below(&self.root, 4)
    }

    /// The sorted releases that lie `depth` folders below `top`.
    fn releases_below(&self, top: &Path, depth: usize) -> Vec<ReleaseIdent> {
        let mut folders = vec![top.to_owned()];
        for _ in 0..depth {
            folders = folders.iter().flat_map(|folder| entries_of(folder)).collect();
        }
        let ident_of = |folder: &PathBuf| folder.strip_prefix(&self.root).ok()?.to_str()?.parse().ok();
        let mut releases: Vec<ReleaseIdent> = folders.iter().filter_map(ident_of).collect();
        releases.sort_unstable();
        releases
    }
}

pub(super) fn entries_of(folder: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    fs::read_dir(folder).into_iter().flatten().flatten().map(|entry| entry.path())
}

fn is_closed(folder: &Path) -> bool {
    fs::metadata(folder).is_ok_and(|metadata| metadata.mode() & OPEN_TO_ALL != OPEN_TO_ALL)
}

fn open_if_closed(folder: &Path) -> Result<(), DiskError> {
    match is_closed(folder) {
        true => fs::set_permissions(folder, Permissions::from_mode(0o755)).map_err(DiskError::new("open", folder)),
        false => Ok(()),
    }
}

/// Returns metadata that changes whenever the file is written or replaced.
fn stamp(path: &Path) -> Result<(u64, u64, i64, i64), FetchError> {
    let metadata = fs::metadata(path).map_err(FetchError::io(path))?;
    Ok((metadata.ino(), metadata.size(), metadata.mtime(), metadata.mtime_nsec()))
}

/// Returns the digest that matched.
fn check_digest(ident: &ReleaseIdent, expected: Option<Digest>, found: SourceDigests) -> Result<Digest, FetchError> {
    match expected {
        Some(expected) if !found.has(expected) => {
            Err(FetchError::DigestDiffers { ident: ident.clone(), expected, found: Box::new(found) })
        }
        _ => Ok(expected.unwrap_or(found.blake3)),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::tools::releases::digest_of_tree;

    /// The agent reports a failure again whenever its message changes.
    #[test]
    fn repeated_failure_has_a_stable_message() {
        let folder = tempfile::tempdir().unwrap();
        let store = PackageStore::open(&folder.path().join("pkgs")).unwrap();
        let depot = folder.path().join("depot");
        let ident: ReleaseIdent = "acme/app/1.0/20260101000000".parse().unwrap();
        let archive = depot.join(format!("{ident}.tar.gz"));
        fs::create_dir_all(archive.parent().unwrap()).unwrap();
        let mut builder = tar::Builder::new(flate2::write::GzEncoder::new(
            fs::File::create(&archive).unwrap(),
            flate2::Compression::fast(),
        ));
        // The name is too long for any file system, so the write fails in the temporary folder.
        for name in ["rollcall.toml", &"x".repeat(300)] {
            let mut header = tar::Header::new_gnu();
            header.set_size(0);
            builder.append_data(&mut header, name, io::empty()).unwrap();
        }
        builder.into_inner().unwrap().finish().unwrap();
        let source = Source::Dir(depot);
        let fail = || store.fetch(&source, &ident, None, false).unwrap_err().to_string();
        let message = fail();
        assert!(message.contains(&ident.to_string()) && message.contains("too long"), "{message}");
        assert_eq!(message, fail());
        assert_eq!(fs::read_dir(store.new_folder()).unwrap().count(), 0, "nothing is left of it");
    }

    #[test]
    fn refused_release_is_fetched_again_after_repair() {
        let folder = tempfile::tempdir().unwrap();
        let store = PackageStore::open(&folder.path().join("pkgs")).unwrap();
        let ident: ReleaseIdent = "acme/app/1.0/20260101000000".parse().unwrap();
        let release = folder.path().join("depot").join(ident.to_string());
        fs::create_dir_all(release.join("hooks")).unwrap();
        fs::write(release.join("rollcall.toml"), format!("ident = \"{ident}\"")).unwrap();
        fs::write(release.join("hooks/run"), "#!/bin/sh\n").unwrap();
        let source = Source::Dir(folder.path().join("depot"));
        let fetch = |has_run| store.fetch(&source, &ident, None, has_run).map_err(|error| error.name());
        assert_eq!(fetch(false), Err("hook_not_executable"));
        assert!(matches!(store.load(&ident), Err(FetchError::NotFound { .. })), "it isn't in the store");
        let kept = fs::metadata(store.folder_of_refused(&ident)).unwrap().ino();
        assert_eq!(fetch(false), Err("hook_not_executable"));
        assert_eq!(fs::metadata(store.folder_of_refused(&ident)).unwrap().ino(), kept, "it isn't copied again");
        fs::set_permissions(release.join("hooks/run"), Permissions::from_mode(0o755)).unwrap();
        let digest = fetch(false).unwrap();
        assert_eq!(digest, digest_of_tree(&store.folder(&ident)).unwrap(), "a depot can be filled from a node");

        // An older agent accepted this misnamed hook, and the release has run since.
        let stray = store.folder(&ident).join("hooks/health_check");
        fs::write(&stray, "#!/bin/sh\n").unwrap();
        assert_eq!(fetch(true), Ok(digest));
        assert!(stray.exists());
    }
}
