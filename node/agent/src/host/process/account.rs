//! Looks up the user accounts that programs run as.

use std::ffi::CString;
use std::io;
use std::path::PathBuf;
use std::process::Command;

use nix::unistd::{Gid, Uid, User, getgrouplist};
use rustix::thread::CapabilitySet;

/// The ids that systemd reserves for `DynamicUser=`.
const DYNAMIC_UIDS: std::ops::RangeInclusive<u32> = 61_184..=65_519;

/// An entry of the machine's user database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Account {
    /// The user name.
    pub name: String,
    /// The user id.
    pub uid: u32,
    /// The primary group id.
    pub gid: u32,
    home: PathBuf,
    shell: PathBuf,
    /// The capabilities that a program gets beside the user's rights.
    pub(super) ambient_capabilities: CapabilitySet,
}

impl From<User> for Account {
    fn from(user: User) -> Self {
        Self {
            name: user.name,
            uid: user.uid.as_raw(),
            gid: user.gid.as_raw(),
            home: user.dir,
            shell: user.shell,
            ambient_capabilities: CapabilitySet::empty(),
        }
    }
}

impl Account {
    /// Looks a user up by name.
    ///
    /// # Errors
    /// A message that the user does not exist, or why the lookup failed.
    pub fn find(name: &str) -> Result<Self, String> {
        match User::from_name(name) {
            Ok(Some(user)) => Ok(user.into()),
            Ok(None) => Err("there is no such user here".to_owned()),
            Err(error) => Err(error.to_string()),
        }
    }

    /// Looks up what a unit's `User=` names.
    #[must_use]
    pub fn find_by_name_or_id(user: &str) -> Option<Self> {
        match user.parse() {
            Ok(uid) => User::from_uid(Uid::from_raw(uid)).ok().flatten().map(Self::from),
            Err(_) => Self::find(user).ok(),
        }
    }

    /// Like [`Self::find_by_name_or_id`], without the users of `DynamicUser=`. systemd gives their ids to other units later.
    #[must_use]
    pub fn find_lasting(user: &str) -> Option<Self> {
        Self::find_by_name_or_id(user).filter(|account| !DYNAMIC_UIDS.contains(&account.uid))
    }

    /// The user that has started the process, with its ambient capabilities. `None` if it has ended, or the user has no entry.
    #[must_use]
    pub fn of_process(pid: u32) -> Option<Self> {
        // The owner of its folder is root if the process protects its memory.
        let status = rollcall_os::proc::status_of(pid).ok()?;
        let ambient_capabilities = CapabilitySet::from_bits_retain(status.capamb.unwrap_or_default());
        Some(Self { ambient_capabilities, ..Self::find_by_name_or_id(&status.ruid.to_string())? })
    }

    /// The user's primary and supplementary groups, as `id` shows them.
    ///
    /// # Errors
    /// The group database can't be read.
    pub fn groups(&self) -> io::Result<Vec<u32>> {
        let name = CString::new(self.name.as_str())?;
        Ok(getgrouplist(&name, Gid::from_raw(self.gid))?.into_iter().map(Gid::as_raw).collect())
    }

    /// Whether the agent itself runs as this user.
    #[must_use]
    pub fn is_own(&self) -> bool {
        rustix::process::geteuid().as_raw() == self.uid
    }

    /// Sets the login variables, which programs use to find their files.
    pub(crate) fn set_environment(&self, command: &mut Command) {
        command
            .env("HOME", &self.home)
            .env("USER", &self.name)
            .env("LOGNAME", &self.name)
            // passwd(5): an empty shell field means `/bin/sh`.
            .env("SHELL", if self.shell.as_os_str().is_empty() { "/bin/sh".as_ref() } else { self.shell.as_path() });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_user_is_found_with_its_groups() {
        let root = Account::find("root").unwrap();
        assert_eq!((root.uid, root.gid), (0, 0));
        assert!(root.groups().unwrap().contains(&0));
        assert!(Account::find("nobody-has-this-name").unwrap_err().contains("no such user"));
    }
}
