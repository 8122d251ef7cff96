//! The process that reads one log file. It prints each [`Entry`] as a line of JSON.

mod backlog;
mod changes;
mod line_time;
mod open_file;

use std::io::{self, BufWriter, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use nix::unistd::{Gid, Group, Uid, geteuid, setgid, setgroups, setuid};
use serde::{Deserialize, Serialize};
use tokio::process::Command;

use super::named_file::LogFile;
use super::{Entry, Extent};
use crate::host::process::Account;
use backlog::{skip_to_extent, skip_to_start};
use changes::Changes;
use open_file::{Links, OpenFile};

/// The process's first argument. The second is its job, as JSON.
const NAME: &str = "log-reader";

/// What the process reads.
#[derive(Debug, Serialize, Deserialize)]
pub(super) struct Job {
    pub path: PathBuf,
    /// `None` for the agent's own files.
    pub named_by: Option<ServiceUser>,
    pub extent: Extent,
}

/// The user of the service whose hook has named a file.
#[derive(Debug, Serialize, Deserialize)]
pub(super) enum ServiceUser {
    OfAgent,
    Other { name: String, groups: Vec<String> },
}

/// Takes the entries.
type Emit<'a> = &'a mut dyn FnMut(Entry) -> io::Result<()>;

/// Acts as the reader, if this process was started as one.
#[must_use]
pub fn run_log_reader_if_called() -> Option<ExitCode> {
    let mut arguments = std::env::args_os().skip(1);
    arguments.next().filter(|name| name == NAME)?;
    let job: Job = serde_json::from_slice(arguments.next()?.as_encoded_bytes()).ok()?;
    let mut output = BufWriter::new(io::stdout().lock());
    let read = job.run(&mut output).or_else(|error| print(&mut output, &Entry::Problem(job.explain(&error))));
    Some(if read.and_then(|()| output.flush()).is_ok() { ExitCode::SUCCESS } else { ExitCode::FAILURE })
}

fn print(output: &mut impl Write, entry: &Entry) -> io::Result<()> {
    serde_json::to_writer(&mut *output, entry)?;
    output.write_all(b"\n")
}

impl Job {
    pub(super) fn of_named_file(LogFile { path, user, groups }: LogFile, extent: Extent) -> Self {
        let user = user.map_or(ServiceUser::OfAgent, |name| ServiceUser::Other { name, groups });
        Self { path, named_by: Some(user), extent }
    }

    /// The command that starts the process. It inherits only the time zone.
    pub(super) fn command(&self) -> Command {
        let mut command = Command::new("/proc/self/exe");
        command.arg(NAME).arg(serde_json::to_string(self).expect("the agent's paths are text"));
        command.current_dir("/").env_clear().envs(std::env::var_os("TZ").map(|zone| ("TZ", zone)));
        command
    }

    fn run(&self, output: &mut impl Write) -> io::Result<()> {
        if let Some(ServiceUser::Other { name, groups }) = &self.named_by {
            become_user(name, groups)?;
        }
        // A service that runs as root may share its log folder with other users.
        let links = if self.named_by.is_some() && geteuid().is_root() { Links::Refuse } else { Links::Follow };
        let changes = self.extent.follows.then(Changes::new).transpose()?;
        // ORDER: watch before each read, so that no change is missed.
        changes.iter().try_for_each(|changes| changes.watch(&self.path))?;
        let mut files = Files::open(&self.path, links)?;
        if files.current.is_none() && self.named_by.is_some() {
            print(output, &Entry::Note("it does not exist".to_owned()))?;
        }
        files.read_backlog(self.extent, &mut |entry| print(output, &entry))?;
        while let Some(changes) = &changes {
            output.flush()?;
            let goes_on = changes.wait(&io::stdin(), &io::stdout())?;
            changes.watch(&self.path)?;
            files.read_news(&mut |entry| print(output, &entry))?;
            if !goes_on {
                return files.current.iter_mut().try_for_each(|file| file.end_line(&mut |entry| print(output, &entry)));
            }
        }
        Ok(())
    }

    fn explain(&self, error: &io::Error) -> String {
        match &self.named_by {
            Some(ServiceUser::Other { name, .. }) => format!("can't read it as user {name}: {error}"),
            Some(ServiceUser::OfAgent) | None => format!("can't read it: {error}"),
        }
    }
}

fn become_user(name: &str, unit_groups: &[String]) -> io::Result<()> {
    let account = Account::find_by_name_or_id(name).ok_or_else(|| io::Error::other("there is no such user"))?;
    if !account.is_own() {
        let id_of =
            |group: &String| group.parse().map(Gid::from_raw).ok().or_else(|| Some(Group::from_name(group).ok()??.gid));
        let groups = account.groups()?.into_iter().map(Gid::from_raw).chain(unit_groups.iter().filter_map(id_of));
        setgroups(&groups.collect::<Vec<_>>())?;
        setgid(Gid::from_raw(account.gid))?;
        setuid(Uid::from_raw(account.uid))?;
    }
    Ok(())
}

/// A log and the file that it was before its last rotation.
struct Files<'a> {
    path: &'a Path,
    links: Links,
    /// The service may write to it until it reopens its log.
    rotated: Option<OpenFile>,
    current: Option<OpenFile>,
}

impl<'a> Files<'a> {
    fn open(path: &'a Path, links: Links) -> io::Result<Self> {
        // ORDER: a rotation between these two then loses no lines of the current file.
        let rotated = OpenFile::open(&path.with_added_extension("1"), links).ok();
        let mut files = Self { path, links, rotated, current: None };
        files.current = files.open_current()?;
        Ok(files)
    }

    fn open_current(&self) -> io::Result<Option<OpenFile>> {
        match OpenFile::open(self.path, self.links) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
            opened => opened.map(Some),
        }
    }

    fn read_backlog(&mut self, extent: Extent, emit: Emit) -> io::Result<()> {
        skip_to_extent(self.current.iter_mut().chain(&mut self.rotated), extent, emit)?;
        if let Some(start) = &extent.start {
            skip_to_start(self.current.iter_mut().chain(&mut self.rotated), start)?;
        }
        for file in self.rotated.iter_mut().chain(&mut self.current) {
            emit(Entry::WrittenAt(file.modified_at()?))?;
            file.read_lines(emit)?;
            if !extent.follows {
                file.end_line(emit)?;
            }
        }
        Ok(())
    }

    fn read_news(&mut self, emit: Emit) -> io::Result<()> {
        // A new file may get its owner a moment after its creation. That is another change.
        let named = self.open_current().or_else(|error| match error.kind() {
            ErrorKind::PermissionDenied => Ok(None),
            _ => Err(error),
        })?;
        for file in self.rotated.iter_mut().chain(&mut self.current) {
            file.read_lines(emit)?;
        }
        if let Some(mut new) = named.filter(|named| !self.current.as_ref().is_some_and(|it| it.is_same_as(named))) {
            self.rotated = self.current.take();
            if let Some(rotated) = &mut self.rotated {
                rotated.end_line(emit)?;
            }
            new.read_lines(emit)?;
            self.current = Some(new);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests;
