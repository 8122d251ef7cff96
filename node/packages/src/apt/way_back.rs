//! What a way back must ask dpkg, because Debian's packages are not made for a downgrade.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use super::{Apt, locked, parse};
use crate::error::Result;
use crate::manager::{ConfigFile, Manager as _};
use crate::plan::{Change, Pin};
use crate::shelf::Shelf;
use crate::store::{remove_file, text_of};
use crate::tool::{read, tool};

impl Apt {
    /// The downgraded packages that lack a file. dpkg skips a file that an update has moved to another package, and
    /// deletes it when that package goes back too.
    pub(super) fn with_lost_files(&self, changes: &[Change], shelf: &Shelf) -> Result<Vec<Pin>> {
        let is_downgrade = |change: &&Change| {
            change.from.as_ref().zip(change.to.as_ref()).is_some_and(|(from, to)| self.is_lower(to, from))
        };
        let downgraded: Vec<Pin> = changes.iter().filter(is_downgrade).filter_map(Change::new_pin).collect();
        if downgraded.is_empty() || changes.len() == 1 {
            return Ok(Vec::new());
        }
        let (installed, root) = (self.installed()?, std::env::var("DPKG_ROOT").unwrap_or_default());
        let mut lacking = Vec::new();
        for pin in downgraded.into_iter().filter(|pin| installed.version_of(&pin.name) == Some(&pin.version)) {
            let Some(file) = shelf.find(&self.file_names(&pin)) else { continue };
            let owned = BTreeSet::from_iter(self.files_of(std::slice::from_ref(&pin.name))?);
            let is_lost =
                |path: &str| !owned.contains(path) && Path::new(&format!("{root}{path}")).symlink_metadata().is_err();
            if shipped_files(&read(tool("dpkg-deb", ["--contents"]).arg(file))?).any(is_lost) {
                lacking.push(pin);
            }
        }
        Ok(lacking)
    }

    /// Those of the `candidates` that activate a trigger of `host`, by a file or by its name.
    pub(super) fn activators_among(&self, host: &str, candidates: &[String]) -> Result<Vec<String>> {
        let triggers = |name: &str, verb: &str| Ok(triggers_in(&text_of(self.info_file(name, "triggers"))?, verb));
        let interests: Vec<String> = triggers(host, "interest")?;
        let mut activators = Vec::new();
        for name in candidates {
            let (files, named): (String, Vec<String>) =
                (text_of(self.info_file(name, "list"))?, triggers(name, "activate")?);
            let is_activated = |interest: &String| {
                named.contains(interest) || files.lines().any(|file| Path::new(file).starts_with(interest))
            };
            activators.extend(interests.iter().any(is_activated).then(|| name.clone()));
        }
        Ok(activators)
    }

    /// dpkg takes the missing configuration files of a removed package for deleted by a person, until it is purged.
    pub(super) fn purge_without_scripts(&self, names: &[String]) -> Result<()> {
        let files = if names.is_empty() { BTreeMap::new() } else { self.conffiles()? };
        let root = std::env::var("DPKG_ROOT").unwrap_or_default();
        for name in names {
            let mut own = files.iter().filter(|(_, file)| file.package == *name).peekable();
            let is_gone = |(path, _)| Path::new(&format!("{root}{path}")).symlink_metadata().is_err();
            if own.peek().is_some() && own.all(is_gone) {
                remove_file(&self.info_file(name, "postrm"))?;
                read(&mut locked(tool("dpkg", ["--purge", "--", &self.qualified(name)])))?;
            }
        }
        Ok(())
    }

    pub(super) fn conffiles(&self) -> Result<BTreeMap<String, ConfigFile>> {
        let table = read(&mut tool("dpkg-query", ["-W", "-f", "${Package}:${Architecture}\n${Conffiles}\n"]))?;
        Ok(conffiles_in(&table, &self.architecture))
    }
}

/// The files and links in the output of `dpkg-deb --contents`.
fn shipped_files(contents: &str) -> impl Iterator<Item = &str> {
    contents.lines().filter(|line| !line.starts_with('d')).filter_map(|line| {
        let path = &line[line.find(" ./")? + 2..];
        path.split(" -> ").next()?.split(" link to ").next()
    })
}

/// The names after a verb such as `interest`, which may have a suffix such as `-noawait`.
fn triggers_in(control_file: &str, verb: &str) -> Vec<String> {
    let directives = control_file.lines().map(str::trim_start).filter(|line| line.starts_with(verb));
    directives.filter_map(|line| line.split_whitespace().nth(1)).map(str::to_owned).collect()
}

/// Each package's name precedes its indented files. A file has a checksum, and may have flags such as `obsolete`.
fn conffiles_in(table: &str, native: &str) -> BTreeMap<String, ConfigFile> {
    let (mut files, mut package) = (BTreeMap::new(), "");
    for line in table.lines() {
        let Some(entry) = line.strip_prefix(' ') else {
            package = parse::short_name(line, native);
            continue;
        };
        if let Some((path, checksum)) =
            entry.trim_end_matches(" remove-on-upgrade").trim_end_matches(" obsolete").rsplit_once(' ')
        {
            files.insert(path.to_owned(), ConfigFile { package: package.to_owned(), checksum: checksum.to_owned() });
        }
    }
    files
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn contents_name_files_and_links_but_no_folders() {
        let contents = "drwxr-xr-x root/root  0 2027-01-01 00:00 ./usr/\n\
                        -rw-r--r-- root/root  2 2027-01-01 00:00 ./usr/two words\n\
                        lrwxrwxrwx root/root  0 2027-01-01 00:00 ./usr/soft -> ./elsewhere\n\
                        hrw-r--r-- root/root  0 2027-01-01 00:00 ./usr/hard link to ./usr/two words\n";
        assert_eq!(Vec::from_iter(shipped_files(contents)), ["/usr/two words", "/usr/soft", "/usr/hard"]);
    }

    #[test]
    fn conffiles_belong_to_the_package_above_them() {
        let table = "plain:amd64\n\napp:amd64\n /etc/a b 12\n /etc/old 34 obsolete\nlib:i386\n /etc/lib 56\n";
        let files = conffiles_in(table, "amd64");
        let lines =
            Vec::from_iter(files.iter().map(|(path, file)| format!("{path}={} {}", file.package, file.checksum)));
        assert_eq!(lines, ["/etc/a b=app 12", "/etc/lib=lib:i386 56", "/etc/old=app 34"]);
    }
}
