//! Lists the releases in a source.

use std::collections::BTreeSet;
use std::io;
use std::path::Path;

use rollcall_ident::{PackageName, ReleaseIdent};

use super::Source;

impl Source {
    /// Returns the releases of a package that [`find`](Self::find) can locate. It does not check their contents.
    ///
    /// # Errors
    /// Names the folder that cannot be read.
    pub fn list(&self, package: &PackageName) -> io::Result<BTreeSet<ReleaseIdent>> {
        let unlisted = |what| Err(io::Error::other(format!("{what} can't be listed; name the release in full")));
        let root = match self {
            Self::Dir(root) => root,
            Self::Https(_) => return unlisted("an https:// source"),
            Self::Peers => return unlisted("the peers' releases"),
        };
        let folder = root.join(package.to_string());
        let versions = match names_in(&folder) {
            Err(error) if error.kind() == io::ErrorKind::NotFound && root.is_dir() => Vec::new(),
            versions => versions?,
        };
        let mut releases = BTreeSet::new();
        for version in versions.iter().filter(|version| folder.join(version).is_dir()) {
            for name in names_in(&folder.join(version))? {
                let stamp = name.split('.').next().unwrap_or_default();
                let ident = format!("{package}/{version}/{stamp}").parse::<ReleaseIdent>().ok();
                releases.extend(ident.map(|ident| ident.bare()).filter(|ident| self.find(ident).is_ok()));
            }
        }
        Ok(releases)
    }
}

fn names_in(folder: &Path) -> io::Result<Vec<String>> {
    let names = folder
        .read_dir()
        .and_then(|entries| entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned())).collect());
    names.map_err(|error| io::Error::new(error.kind(), format!("cannot read {}: {error}", folder.display())))
}
