//! Finds the packages whose scripts or file conflicts have failed an installation, in the output of dpkg, rpm and dnf.

use std::collections::BTreeSet;

use super::selection::without_architecture;
use crate::manager::Installed;
use crate::plan::Change;

/// How rpm, dnf 4 and dnf5 begin the names of the scripts whose failure fails no installation.
const PASSED_RPM_SCRIPTS: [&str; 7] =
    ["postun", "POSTUN", "post-uninstall", "trigger", "TRIGGER", "filetrigger", "transfiletrigger"];

/// The changed packages from the source packages of the failed scripts. One that only waits for such a package is not among them.
pub(super) fn blamed_in(log: &str, changes: &[Change], installed: &Installed) -> BTreeSet<String> {
    let subjects: Vec<&str> =
        log.lines().filter_map(subject_of_failure).chain(subjects_of_file_conflicts(log)).collect();
    let has_failed = |change: &&Change| subjects.iter().any(|subject| is_named_by(subject, change));
    with_sources(changes.iter().filter(has_failed).map(|change| &change.name), changes, installed)
}

/// The changed packages from the source packages of these.
pub(super) fn with_sources<'a>(
    names: impl Iterator<Item = &'a String>,
    changes: &[Change],
    installed: &Installed,
) -> BTreeSet<String> {
    let sources: BTreeSet<&str> = names.map(|name| installed.source_of(name)).collect();
    let blamed = changes.iter().filter(|change| sources.contains(installed.source_of(&change.name)));
    blamed.map(|change| change.name.clone()).collect()
}

/// The word with which the line names a package, if it tells of a failed script.
fn subject_of_failure(line: &str) -> Option<&str> {
    // The installation goes on after these.
    let is_harmless = |script: &&str| ["%", " in "].iter().any(|lead| line.contains(&format!("{lead}{script}")));
    if line.starts_with("dpkg: warning:") || PASSED_RPM_SCRIPTS.iter().any(is_harmless) {
        return None;
    }
    if line.contains(" script subprocess ") {
        return line.split_once(" package ")?.0.rsplit(' ').next();
    }
    if line.contains("scriptlet failed") || line.contains("lua script failed") {
        return Some(line[line.find('%')?..].split_once('(')?.1.split_once(')')?.0);
    }
    (line.contains("rror in ") && line.contains(" scriptlet")).then(|| line.trim_end().rsplit(' ').next()).flatten()
}

/// dpkg names only the archive of a package that ships another's file. apt may have put a number before its name.
fn subjects_of_file_conflicts(log: &str) -> impl Iterator<Item = &str> {
    let pairs = log.lines().zip(log.lines().skip(1)).filter(|(_, cause)| cause.starts_with(" trying to overwrite"));
    let names = pairs.filter_map(|(line, _)| {
        line.strip_prefix("dpkg: error processing archive ")?.rsplit('/').next()?.split('_').next()
    });
    let without_number = |name| Some(str::split_once(name, '-').filter(|(number, _)| number.parse::<u32>().is_ok())?.1);
    names.flat_map(move |name| [name].into_iter().chain(without_number(name)))
}

/// dpkg may add an architecture to the name, and rpm the version and the architecture.
fn is_named_by(subject: &str, change: &Change) -> bool {
    let Some(rest) = subject.strip_prefix(without_architecture(&change.name)) else { return false };
    let is_version = |text: &str| {
        let version = text.split_once(':').map_or(text, |(_, without_epoch)| without_epoch);
        change.from.iter().chain(&change.to).any(|own| version.starts_with(own.as_str()))
    };
    rest.is_empty() || rest.starts_with(':') || rest.strip_prefix('-').is_some_and(is_version)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::manager::Package;

    #[test]
    fn failed_script_blames_its_source_and_no_dependent() {
        let sources = [("app", "app"), ("app-data", "app"), ("app-2fa", "other"), ("user", "user")];
        let package = |source: &str| Package {
            version: "2-1".to_owned(),
            architecture: String::new(),
            source: source.to_owned(),
            is_complete: false,
            is_held: false,
        };
        let installed = Installed(sources.map(|(name, source)| (name.to_owned(), package(source))).into());
        let changes =
            sources.map(|(name, _)| Change { name: name.to_owned(), from: Some("1-1".into()), to: Some("2-1".into()) });
        let blamed = |log: &str| Vec::from_iter(blamed_in(log, &changes, &installed)).join(" ");
        for log in [
            "dpkg: error processing package app (--configure):\n \
             installed app package post-installation script subprocess returned error exit status 1\n\
             dpkg: error processing package user (--configure):\n dependency problems - leaving unconfigured",
            " new app-data:amd64 package pre-installation script subprocess returned error exit status 1",
            " old app package postinst maintainer script subprocess failed with exit status 1",
            "warning: %post(app-2-1.noarch) scriptlet failed, exit status 1",
            "dpkg: error processing archive /tmp/apt-dpkg-install-x/01-app-data_2-1_all.deb (--unpack):\n \
             trying to overwrite '/usr/bin/user', which is also in package user 1-1",
            "Error in PREIN scriptlet in rpm package app",
            ">>> Running %post scriptlet: user-0:2-1.noarch\n>>> Error in %post scriptlet: app-0:2-1.noarch",
        ] {
            assert_eq!(blamed(log), "app app-data", "{log}");
        }
        assert_eq!(blamed("warning: %post(app-2fa-2-1.noarch) scriptlet failed, exit status 1"), "app-2fa");
        assert_eq!(blamed("dpkg: warning: old app package pre-removal script subprocess returned error"), "");
        assert_eq!(blamed("warning: %postun(app-1-1.noarch) scriptlet failed, exit status 1"), "");
        assert_eq!(blamed("Error in POSTUN scriptlet in rpm package app"), "");
        assert_eq!(blamed(" installed man-db package post-installation script subprocess returned error"), "");
        assert_eq!(blamed("dpkg: error processing archive app_2-1_all.deb (--unpack):\n No space left on device"), "");
    }
}
