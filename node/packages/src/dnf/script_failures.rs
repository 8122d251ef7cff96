//! Finds the packages' failed scripts in the output of rpm and dnf, which exit with 0 after most of them.

use std::collections::BTreeSet;

/// The scripts without which a package is not completely installed, although rpm counts it as that.
const FINISHING_SCRIPTS: [&str; 2] = ["%post", "%posttrans"];

/// How dnf 4 and the versions of dnf5 name them in an error.
const FINISHING_NAMES: [&str; 6] = ["POSTIN", "POSTTRANS", "%post", "%posttrans", "post-install", "post-transaction"];

/// Each script that rpm reports as failed, with its package.
fn failures_in(output: &str) -> impl Iterator<Item = (&str, &str)> {
    let lines = output.lines().filter(|line| line.contains("scriptlet failed") || line.contains("lua script failed"));
    lines.filter_map(|line| {
        let (script, rest) = line[line.find('%')?..].split_once('(')?;
        Some((script, rest.split_once(')')?.0))
    })
}

/// Whether a package is left incomplete, as a kernel is without its initial file system.
pub(super) fn has_failed_to_finish(output: &str) -> bool {
    FINISHING_NAMES.iter().any(|name| output.contains(&format!(" in {name} scriptlet")))
        || failures_in(output).any(|(script, _)| FINISHING_SCRIPTS.contains(&script))
}

/// The other failed scripts, such as `%postun of app-1-1.noarch`.
pub(crate) fn passed_script_failures(output: &str) -> BTreeSet<String> {
    let passed = failures_in(output).filter(|(script, _)| !FINISHING_SCRIPTS.contains(script));
    passed.map(|(script, package)| format!("{script} of {package}")).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn script_that_finishes_a_package_fails_the_installation() {
        for output in [
            "warning: %posttrans(kernel-core-2-1.x86_64) scriptlet failed, exit status 1",
            "Error in POSTTRANS scriptlet in rpm package kernel-core",
            ">>> Non-critical error in %posttrans scriptlet: kernel-core-0:2-1.x86_64",
            ">>> Error in post-transaction scriptlet: kernel-core-0:2-1.x86_64",
            ">>> [RPM] lua script failed: [string \"%post(app-2-1.noarch)\"]:1: no",
        ] {
            assert!(has_failed_to_finish(output) && passed_script_failures(output).is_empty(), "{output}");
        }
    }

    #[test]
    fn other_failed_scripts_are_only_named() {
        let output = ">>> Running %posttrans scriptlet: app-0:2-1.noarch\n\
                      warning: %postun(app-1-1.noarch) scriptlet failed, exit status 1\n\
                      Error in POSTUN scriptlet in rpm package app\n\
                      >>> [RPM] %transfiletriggerin(man-db-2-1.x86_64) scriptlet failed, signal 9";
        assert!(!has_failed_to_finish(output));
        let named = Vec::from_iter(passed_script_failures(output));
        assert_eq!(named, ["%postun of app-1-1.noarch", "%transfiletriggerin of man-db-2-1.x86_64"]);
    }
}
