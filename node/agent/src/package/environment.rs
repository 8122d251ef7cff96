//! Checks an environment against the kernel's size limits.

use std::collections::BTreeMap;
use std::ffi::OsString;
use std::process::Command;

use rustix::process::{Resource, getrlimit};

/// `MAX_ARG_STRLEN` in pages: the limit for one variable, including its name.
const MAX_VARIABLE_PAGES: usize = 32;

/// The kernel limits arguments and environment to a quarter of the stack limit, and at most this.
const MAX_TOTAL_BYTES: u64 = 6 << 20;

/// Reserved for arguments and for the variables of a step.
const RESERVED_BYTES: u64 = 16 << 10;

/// Checks that a command's environment isn't too long for the kernel.
///
/// # Errors
/// A message that names the problem and how to fix it.
pub fn check_environment(command: &Command) -> Result<(), String> {
    let longest = MAX_VARIABLE_PAGES * rustix::param::page_size();
    let mut variables: BTreeMap<OsString, usize> =
        std::env::vars_os().map(|(name, value)| (name, value.len())).collect();
    for (name, value) in command.get_envs() {
        let Some(value) = value else {
            variables.remove(name);
            continue;
        };
        if value.as_encoded_bytes().contains(&0) {
            return Err(format!("{} holds a zero byte, which no hook can be given", name.display()));
        }
        // Count the `=` and the terminating zero.
        if name.len() + value.len() + 2 > longest {
            return Err(format!(
                "{} has {} bytes, but the system allows at most {longest} in one variable; put the value into a file \
                 and configure the file's name",
                name.display(),
                value.len()
            ));
        }
        variables.insert(name.to_owned(), value.len());
    }
    let pointer = size_of::<usize>();
    let total: usize = variables.iter().map(|(name, value)| name.len() + value + 2 + pointer).sum();
    let stack = getrlimit(Resource::Stack).current.unwrap_or(u64::MAX);
    let limit = (stack / 4).min(MAX_TOTAL_BYTES).saturating_sub(RESERVED_BYTES);
    if total as u64 > limit {
        return Err(format!(
            "all variables together have {total} bytes, but the system allows at most {limit}; put long values into \
             files and configure the files' names"
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The check must agree with the kernel.
    #[test]
    fn the_longest_environment_that_is_accepted_can_be_started() {
        let longest = MAX_VARIABLE_PAGES * rustix::param::page_size() - "LONG=\0".len();
        for (bytes, is_accepted) in [(longest, true), (longest + 1, false)] {
            let mut command = Command::new("/bin/true");
            command.env("LONG", "x".repeat(bytes));
            assert_eq!(check_environment(&command).is_ok(), is_accepted);
            assert_eq!(command.status().is_ok(), is_accepted);
        }
    }

    #[test]
    fn a_zero_byte_is_refused() {
        let mut command = Command::new("/bin/true");
        command.env("KEY", "a\0b");
        assert!(check_environment(&command).unwrap_err().contains("KEY holds a zero byte"));
        assert!(command.status().is_err());
    }

    #[test]
    fn many_long_values_are_too_long_together() {
        let mut command = Command::new("/bin/true");
        for i in 0..70 {
            command.env(format!("LONG_{i}"), "x".repeat(100_000));
        }
        assert!(check_environment(&command).unwrap_err().contains("together"));
        assert!(command.status().is_err());
    }
}
