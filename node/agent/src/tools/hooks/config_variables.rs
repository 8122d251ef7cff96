//! Passes the config as `ROLLCALL_CONFIG_KEY` variables, as far as the kernel allows. The file always has all values.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::process::Command;

use rollcall_ident::StableSort as _;
use rustix::process::{Resource, getrlimit};

/// `MAX_ARG_STRLEN` in pages: the limit for one variable, including its name.
const MAX_VARIABLE_PAGES: usize = 32;

/// The kernel limits arguments and environment to a quarter of the stack limit, and at most this.
const MAX_TOTAL_BYTES: u64 = 6 << 20;

/// An eighth of that limit stays free for the arguments and variables of the programs that a hook starts.
const RESERVED_SHARE: usize = 8;

/// Adds a variable for each value that fits. If they are too long together, the longest are left out.
///
/// ORDER: call this after the command has all other variables.
pub(super) fn add_config_variables(command: &mut Command, variables: BTreeMap<String, String>) {
    let mut variables = Vec::from_iter(variables);
    variables.stable_sort_by_key(|(name, value)| name.len() + value.len());
    let longest = MAX_VARIABLE_PAGES * rustix::param::page_size();
    let mut room = room_in(command);
    for (name, value) in variables {
        let bytes = bytes_of(name.as_ref(), value.as_ref());
        if bytes - size_of::<usize>() <= longest && bytes <= room && !value.contains('\0') {
            room -= bytes;
            command.env(name, value);
        }
    }
}

/// The bytes that may be added to a command's environment.
fn room_in(command: &Command) -> usize {
    let inherited = std::env::vars_os().filter(|(name, _)| command.get_envs().all(|(set, _)| set != name));
    let inherited: usize = inherited.map(|(name, value)| bytes_of(&name, &value)).sum();
    let own: usize = command.get_envs().filter_map(|(name, value)| Some(bytes_of(name, value?))).sum();
    let limit = (getrlimit(Resource::Stack).current.unwrap_or(u64::MAX) / 4).min(MAX_TOTAL_BYTES) as usize;
    (limit - limit / RESERVED_SHARE).saturating_sub(inherited + own)
}

/// The kernel also counts the `=`, the terminating zero and a pointer.
fn bytes_of(name: &OsStr, value: &OsStr) -> usize {
    name.len() + value.len() + 2 + size_of::<usize>()
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Starts a program with these values, and returns the number of variables that it got for them.
    fn passed(values: impl IntoIterator<Item = String>) -> usize {
        let variables = values.into_iter().enumerate().map(|(i, value)| (format!("ROLLCALL_CONFIG_K{i}"), value));
        let mut command = Command::new("/bin/true");
        add_config_variables(&mut command, variables.collect());
        assert!(command.status().unwrap().success());
        command.get_envs().count()
    }

    #[test]
    fn the_longest_value_that_the_kernel_takes_is_passed() {
        let longest = MAX_VARIABLE_PAGES * rustix::param::page_size() - "ROLLCALL_CONFIG_K0=\0".len();
        assert_eq!(passed(["x".repeat(longest)]), 1);
        assert_eq!(passed(["x".repeat(longest + 1)]), 0);
    }

    #[test]
    fn a_value_with_a_zero_byte_is_left_out() {
        assert_eq!(passed(["a\0b".to_owned(), "c".to_owned()]), 1);
    }

    #[test]
    fn some_of_many_long_values_are_left_out() {
        assert!((1..70).contains(&passed(vec!["x".repeat(100_000); 70])));
    }
}
