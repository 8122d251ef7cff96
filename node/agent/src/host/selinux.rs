//! Lets systemd start the programs of releases under SELinux.
//!
//! A file below `/var/lib` has the type `var_lib_t`, which systemd may not execute. A new file gets the type of its folder, so
//! one label on the folder of releases covers all later ones.

use std::path::Path;
use std::process::{Command, Stdio};

/// Exists while SELinux is enabled, and has a 1 while it refuses.
const MODE_FILE: &str = "/sys/fs/selinux/enforce";

/// The type of the programs in `/usr/bin`.
const PROGRAM_TYPE: &str = "bin_t";

/// BOUND: the length of a context that is read.
const MAX_CONTEXT_BYTES: usize = 1024;

/// Gives the folder and all below it the type of programs, if SELinux is enabled.
///
/// # Errors
/// Why the type can't be set, and what follows from that.
pub fn allow_programs_in(folder: &Path) -> Result<(), String> {
    if !Path::new(MODE_FILE).exists() || type_of(folder).is_none_or(|present| present == PROGRAM_TYPE) {
        return Ok(());
    }
    // CRASH: chcon labels a folder after its entries, so the next start finishes an interrupted run.
    let mut command = Command::new("chcon");
    let cause = match command.args(["-R", "-h", "-t", PROGRAM_TYPE]).arg(folder).stdin(Stdio::null()).output() {
        Ok(output) if output.status.success() => return Ok(()),
        Ok(output) => String::from_utf8_lossy(&output.stderr).lines().next().unwrap_or_default().to_owned(),
        Err(error) => format!("can't run chcon: {error}"),
    };
    Err(format!(
        "SELinux may forbid systemd to start the programs in {}, whose type can't be set: {cause}",
        folder.display()
    ))
}

/// For a program that systemd has failed to execute: why SELinux forbids that, if it may be the cause.
#[must_use]
pub fn why_refused(program: &Path) -> Option<String> {
    let is_enforcing = std::fs::read_to_string(MODE_FILE).is_ok_and(|mode| mode.trim() == "1");
    refusal_of(program, &type_of(program).filter(|_| is_enforcing)?)
}

fn refusal_of(program: &Path, file_type: &str) -> Option<String> {
    let is_program = [PROGRAM_TYPE, "usr_t"].contains(&file_type) || file_type.ends_with("_exec_t");
    let program = program.display();
    (!is_program).then(|| {
        format!("SELinux forbids systemd to execute {program}, whose type is {file_type}: run `chcon -t {PROGRAM_TYPE} {program}`")
    })
}

fn type_of(file: &Path) -> Option<String> {
    let mut context = [0; MAX_CONTEXT_BYTES];
    let length = rustix::fs::getxattr(file, "security.selinux", &mut context).ok()?;
    type_in(&String::from_utf8_lossy(&context[..length])).map(str::to_owned)
}

/// A context is `USER:ROLE:TYPE`, with a level behind it under most policies.
fn type_in(context: &str) -> Option<&str> {
    context.trim_end_matches('\0').split(':').nth(2)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_type_that_is_not_for_programs_is_blamed() {
        let refusal = |context: &str| refusal_of(Path::new("/srv/app"), type_in(context).unwrap());
        assert!(
            refusal("system_u:object_r:var_lib_t:s0\0").unwrap().ends_with("var_lib_t: run `chcon -t bin_t /srv/app`")
        );
        for context in ["system_u:object_r:bin_t\0", "system_u:object_r:usr_t:s0", "u:object_r:redis_exec_t:s0:c1,c2"] {
            assert_eq!(refusal(context), None, "{context}");
        }
    }
}
