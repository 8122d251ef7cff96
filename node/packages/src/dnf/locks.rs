//! Finds out whether another program uses dnf. No lock of dnf can be held for another process.

use std::fs::File;
use std::io::ErrorKind;
use std::path::Path;

use rustix::process::{Flock, FlockType, fcntl_getlk};

use super::generation::Generation;
use crate::error::{Error, Result};
use crate::store::text_of;

/// The files in which dnf 4 names the process that uses it.
const PID_FILES: [&str; 2] = ["/var/lib/dnf/rpmdb_lock.pid", "/var/cache/dnf/download_lock.pid"];
const QUERY_PID_FILE: &str = "/var/cache/dnf/metadata_lock.pid";

/// dnf5 locks this file while rpm works.
const TRANSACTION_FILE: &str = "/run/dnf/rpmtransaction.lock";

/// Newer versions lock this one from the start of any command that could change packages, and wait for it without limit.
const SYSTEM_FILE: &str = "/var/lib/dnf/system-repo.lock";

/// Fails with [`Error::Busy`] if dnf is in use. With `allows_queries`, only a change of the packages counts.
pub(super) fn expect_free(allows_queries: bool) -> Result<()> {
    let holders = match Generation::installed() {
        Generation::Four => {
            let files = PID_FILES.into_iter().chain((!allows_queries).then_some(QUERY_PID_FILE));
            files.map(named_in).collect::<Result<Vec<_>>>()?
        }
        Generation::Five => {
            let files = [TRANSACTION_FILE].into_iter().chain((!allows_queries).then_some(SYSTEM_FILE));
            files.map(writer_of).collect::<Result<Vec<_>>>()?
        }
    };
    holders.into_iter().flatten().next().map_or(Ok(()), |holder| Err(Error::Busy(format!("dnf is locked by {holder}"))))
}

/// The option with which a query does not wait for an installation. Only a dnf5 that has that lock knows it.
pub(super) fn option_to_pass() -> Option<&'static str> {
    Path::new(SYSTEM_FILE).exists().then_some("--setopt=skip_system_repo_lock=True")
}

fn describe(pid: u32) -> Option<String> {
    Some(format!("process {pid} ({})", crate::processes::name_of(pid)?))
}

/// A process that has died leaves its file.
fn named_in(file: &str) -> Result<Option<String>> {
    Ok(text_of(file)?.trim().parse().ok().and_then(describe))
}

fn writer_of(file: &str) -> Result<Option<String>> {
    let opened = match File::open(file) {
        Err(error) if error.kind() == ErrorKind::NotFound => return Ok(None),
        opened => opened.map_err(Error::at(Path::new(file)))?,
    };
    let conflict = fcntl_getlk(&opened, &Flock::from(FlockType::ReadLock));
    let conflict = conflict.map_err(|error| Error::at(Path::new(file))(error.into()))?;
    Ok(conflict.map(|lock| {
        let pid = lock.pid.map(|pid| pid.as_raw_pid().cast_unsigned());
        pid.and_then(describe).unwrap_or_else(|| "another process".to_owned())
    }))
}
