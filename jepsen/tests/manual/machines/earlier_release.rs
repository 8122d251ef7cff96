//! The programs under test take over from those of an earlier release, which `ROLLCALL_OLD_PROGRAMS` names.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};
use rollcall_harness::binaries::Binaries;

use super::systemd_machines::SystemdMachines;

const PROGRAMS: [&str; 3] = ["rollcall", "rollcall-coordinator", "rollcall-node"];

#[test]
#[ignore = "needs an earlier release, which only --full builds"]
fn group_of_an_earlier_release_is_upgraded_and_undone() {
    let old = old_programs();
    let script = format!(". adoption.sh; . earlier-release.sh; take_over_from_earlier_release '{}'", old.display());
    println!("{}", SystemdMachines::start().run(&script));
}

#[test]
#[ignore = "needs an earlier release, which only --full builds"]
fn debs_replace_an_earlier_release_that_was_installed_by_hand() {
    let old = old_programs();
    SystemdMachines::start().run(&format!(". by-hand.sh '{}'", old.display()));
}

#[test]
fn missing_programs_and_those_under_test_are_no_earlier_release() {
    let problem_of = |folder: &Path| check_earlier(folder).unwrap_err().to_string();
    assert!(problem_of(tempfile::tempdir().unwrap().path()).contains("can't run"));
    assert!(problem_of(&Binaries::find().unwrap().folder).contains("is no older"));
}

fn old_programs() -> PathBuf {
    let find = || -> Result<PathBuf> {
        let folder = std::env::var_os("ROLLCALL_OLD_PROGRAMS").context("ROLLCALL_OLD_PROGRAMS is not set")?;
        let folder = std::path::absolute(folder)?;
        check_earlier(&folder)?;
        Ok(folder)
    };
    find().unwrap_or_else(|error| {
        panic!(
            "{error:#}\nThis test needs the programs of an earlier release. Run it with `scripts/test --full`, or after \
             `export ROLLCALL_OLD_PROGRAMS=$(scripts/old-programs)`."
        )
    })
}

fn check_earlier(folder: &Path) -> Result<()> {
    let current = Binaries::find()?.folder;
    for name in PROGRAMS {
        let old = folder.join(name);
        let is_older = version_of(&old)? < version_of(&current.join(name))?;
        ensure!(is_older, "{} is no older than the program under test", old.display());
    }
    Ok(())
}

/// The parts of the version, and then the feature level.
fn version_of(program: &Path) -> Result<Vec<u32>> {
    let output = Command::new(program).arg("--version").output();
    let text = String::from_utf8(output.with_context(|| format!("can't run {}", program.display()))?.stdout)?;
    let numbers: Vec<u32> = text.split(|it: char| !it.is_ascii_digit()).filter_map(|part| part.parse().ok()).collect();
    ensure!(numbers.len() >= 3, "{} prints no version", program.display());
    Ok(numbers)
}
