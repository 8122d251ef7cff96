//! Reads the changelogs in `/usr/share/doc`, of installed packages and in the files of others.

use std::collections::BTreeMap;
use std::fs::File;
use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::process::Stdio;

use flate2::read::MultiGzDecoder;
use rollcall_ident::CveId;

use super::{Apt, parse};
use crate::changelog::{Advisory, Changelog, Changelogs};
use crate::error::{Error, Result};
use crate::manager::{Installed, Manager as _};
use crate::patch::without_architecture;
use crate::plan::{Pin, Request};
use crate::shelf::Shelf;
use crate::tool::{cannot_run, read, tool};

const DOC_FOLDER: &str = "usr/share/doc";

/// The second is upstream's, or the only one of a package that has no upstream, such as a signed kernel.
const FILES: [&str; 2] = ["changelog.Debian.gz", "changelog.gz"];

/// BOUND: the text of one changelog. That of a kernel has 4 MB.
const MAX_BYTES: u64 = 64 << 20;

impl Changelogs for Apt {
    fn of_installed(&self, id: &CveId, installed: &Installed) -> Result<BTreeMap<String, Changelog>> {
        // The packages of one source often link to one folder.
        let mut by_folder: BTreeMap<PathBuf, Option<Changelog>> = BTreeMap::new();
        let of_package = |name: &String| {
            let folder = Path::new("/").join(DOC_FOLDER).join(without_architecture(name)).canonicalize().ok()?;
            let changelog = by_folder.entry(folder).or_insert_with_key(|folder| {
                let text_of = |file: &str| File::open(folder.join(file)).and_then(unpack).ok();
                changelog_of(id, FILES.map(text_of))
            });
            Some((name.clone(), changelog.clone()?))
        };
        Ok(installed.0.keys().filter_map(of_package).collect())
    }

    fn in_file(&self, id: &CveId, file: &Path) -> Result<Option<Changelog>> {
        let mut command = tool("dpkg-deb", ["--fsys-tarfile"]);
        let spawned = command.arg(file).stdout(Stdio::piped()).stderr(Stdio::null()).spawn();
        let mut child = spawned.map_err(|error| cannot_run(&command, &error))?;
        let texts = texts_in(child.stdout.take().expect("its output is a pipe"));
        let status = child.wait().map_err(Error::at(file))?;
        let texts = texts.map_err(Error::at(file))?;
        if !status.success() {
            return Err(Error::Failed(format!("dpkg-deb can't unpack {}", file.display())));
        }
        Ok(changelog_of(id, texts))
    }

    /// Debian's lists have none.
    fn advisories(&self, _: &CveId, _: &Installed) -> Result<Vec<Advisory>> {
        Ok(Vec::new())
    }

    fn sizes(&self) -> Result<BTreeMap<String, u64>> {
        let table = read(&mut tool("dpkg-query", ["-W", "-f", "${Package}:${Architecture} ${Installed-Size}\n"]))?;
        let row = |line: &str| {
            let (name, size) = line.split_once(' ')?;
            Some((parse::short_name(name, &self.architecture).to_owned(), size.parse().ok()?))
        };
        Ok(table.lines().filter_map(row).collect())
    }

    fn fetch_files(&self, pins: &[Pin], shelf: &Shelf) -> Result<()> {
        self.download(pins, &Request::default(), shelf)
    }
}

fn unpack(packed: impl Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    MultiGzDecoder::new(packed).take(MAX_BYTES).read_to_end(&mut bytes)?;
    Ok(String::from_utf8_lossy(&bytes).into_owned())
}

/// The text of each of [`FILES`] in a package's archive. It reads the archive to its end.
fn texts_in(mut archive: impl Read) -> io::Result<[Option<String>; 2]> {
    let mut texts = [None, None];
    let mut has_link = false;
    for entry in tar::Archive::new(&mut archive).entries()? {
        let entry = entry?;
        let path = entry.path()?.into_owned();
        let is_in_doc_folder = path.ancestors().nth(2).is_some_and(|folder| folder.ends_with(DOC_FOLDER));
        let Some(place) = FILES.iter().position(|file| is_in_doc_folder && path.ends_with(file)) else { continue };
        if entry.header().entry_type().is_file() {
            texts[place] = Some(unpack(entry)?);
        } else {
            has_link |= place == 0;
        }
    }
    io::copy(&mut archive, &mut io::sink())?;
    // Ubuntu links the distribution's changelog to that of another package, which then has all.
    Ok(if has_link && texts[0].is_none() { [None, None] } else { texts })
}

fn changelog_of(id: &CveId, texts: [Option<String>; 2]) -> Option<Changelog> {
    let mut changelog = None;
    for text in texts.into_iter().flatten() {
        changelog.get_or_insert_with(Changelog::default).read(id, &text);
    }
    changelog
}
