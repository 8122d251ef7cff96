//! Reads what packages contain, from dpkg's database and from their files.

use std::path::{Path, PathBuf};
use std::time::SystemTime;

use super::Apt;
use crate::error::{Error, Result};
use crate::manager::Manager as _;
use crate::plan::{Change, Pin};
use crate::platform::platform_in;
use crate::shelf::Shelf;
use crate::store::{entries_of, metadata_of, text_of};
use crate::tool::{read, tool};

impl Apt {
    /// The name under which dpkg knows a package that is installed for several architectures.
    pub(super) fn qualified(&self, name: &str) -> String {
        let native = format!("{name}:{}", self.architecture);
        if self.admin.join(format!("info/{native}.list")).exists() { native } else { name.to_owned() }
    }

    /// A file of an installed package in dpkg's database, such as its `list` or its `postinst`.
    pub(super) fn info_file(&self, name: &str, kind: &str) -> PathBuf {
        self.admin.join(format!("info/{}.{kind}", self.qualified(name)))
    }

    /// The scripts that this change runs, of the old and of the new version.
    pub(super) fn scripts_for(&self, change: &Change, shelf: &Shelf) -> Result<String> {
        let mut scripts = text_of(self.info_file(&change.name, "prerm"))?;
        scripts += &text_of(self.info_file(&change.name, "postrm"))?;
        if let Some(file) = change.new_pin().and_then(|pin| shelf.find(&self.file_names(&pin))) {
            // An uncompressed archive has the scripts as plain text between its headers.
            scripts += &read(tool("dpkg-deb", ["--ctrl-tarfile"]).arg(file))?.replace('\0', "\n");
        }
        Ok(scripts)
    }

    pub(super) fn files_written_after(&self, since: SystemTime) -> Result<Vec<(SystemTime, String)>> {
        let mut files = Vec::new();
        for list in
            entries_of(self.admin.join("info"))?.iter().filter(|it| it.extension().is_some_and(|it| it == "list"))
        {
            if let Some(written_at) = modified_at(list)?.filter(|written_at| *written_at > since) {
                files.extend(text_of(list)?.lines().map(|file| (written_at, file.to_owned())));
            }
        }
        Ok(files)
    }

    /// The platform that this version of `base-files` describes, if it has an `os-release`.
    pub(super) fn platform_of(&self, pin: &Pin, shelf: &Shelf) -> Result<Option<String>> {
        let folder = tempfile::tempdir().map_err(Error::at(&std::env::temp_dir()))?;
        let file = match shelf.find(&self.file_names(pin)) {
            Some(kept) => Some(kept),
            None => {
                read(tool("apt-get", ["-q", "download", &pin.to_string()]).current_dir(folder.path()))?;
                entries_of(folder.path())?.pop()
            }
        };
        let file = file.ok_or_else(|| Error::Failed(format!("{pin} was not downloaded")))?;
        let tree = folder.path().join("tree");
        read(tool("dpkg-deb", ["--extract"]).arg(file).arg(&tree))?;
        let files = ["usr/lib/os-release", "etc/os-release"].map(|path| tree.join(path));
        let own = files.iter().find(|file| file.is_file() && !file.is_symlink());
        Ok(own.map(text_of).transpose()?.map(|os_release| platform_in(&os_release)))
    }
}

pub(super) fn modified_at(file: &Path) -> Result<Option<SystemTime>> {
    metadata_of(file)?.map(|metadata| metadata.modified().map_err(Error::at(file))).transpose()
}
