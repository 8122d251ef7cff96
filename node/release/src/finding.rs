//! Problems found in a release, each with its location and a fix.

use std::fmt;
use std::path::PathBuf;

use rollcall_steps::Hook;

/// One problem and its location.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// A file of the release, with a line number if one applies.
    pub place: String,
    /// The problem.
    pub problem: Problem,
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: {}", self.place, self.problem)
    }
}

/// A problem in a release that was fetched intact.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Problem {
    /// The `run` hook is missing.
    #[error("it is missing, and driver = \"supervise\" needs it")]
    NoRun,
    /// The `hooks` folder is misspelled.
    #[error("this folder has to be called hooks")]
    MisnamedFolder,
    /// A hook's name is misspelled.
    #[error(
        "it would never run, as this hook has to be called {}; rename it, or move it out of hooks/ if it isn't a hook",
        .0.name()
    )]
    MisnamedHook(Hook),
    /// A symbolic link has no target.
    #[error("it is a link to {}, which isn't there", .0.display())]
    DanglingLink(PathBuf),
    /// An entry has a hook's name but is not a file.
    #[error("it has a hook's name, but isn't a file")]
    NotAFile,
    /// A hook is not executable.
    #[error("it is not executable: run `chmod +x` on it, and make the release again")]
    NoRunBit,
    /// The `run` hook is empty.
    #[error("it is empty, so the service would end at once")]
    EmptyRun,
    /// The interpreter's name ends in a carriage return.
    #[error("its lines end as on Windows (CRLF), so it can't be started; convert it: sed -i 's/\\r$//' FILE")]
    WindowsLines,
    /// A byte order mark hides the `#!` from the kernel.
    #[error("it begins with a byte order mark, so it can't be started; save it as UTF-8 without one")]
    ByteOrderMark,
    /// A hook is encoded as UTF-16, which shells cannot read.
    #[error("it is UTF-16 text, so it can't be started; save it as UTF-8")]
    Utf16,
    /// A hook contains a template, which Rollcall does not render.
    #[error(
        "nothing fills in {text}{}; hooks find their configuration in ROLLCALL_CONFIG and ROLLCALL_CONFIG_KEY, and a \
         template for another program belongs in a file outside of hooks/",
        more(*more_lines)
    )]
    Template {
        /// The first template.
        text: String,
        /// The number of other lines with templates.
        more_lines: usize,
    },
    /// The interpreter in the `#!` line is missing.
    #[error("its interpreter {0} isn't on this machine")]
    NoInterpreter(String),
    /// The loader of a dynamically linked program is missing.
    #[error("it needs the loader {0}, which isn't on this machine: was it built for another C library?")]
    NoLoader(String),
    /// A program was built for another processor.
    #[error("it is a program for {built_for}, and this machine is {machine}")]
    OtherProcessor {
        /// The program's processor.
        built_for: String,
        /// This machine's processor.
        machine: &'static str,
    },
    /// The store's file system is mounted `noexec`.
    #[error("the disk of {} is mounted noexec, so no hook can be started from it", .0.display())]
    NoExecution(PathBuf),
    /// The service's user does not exist.
    #[error("[service] user = {0:?}: there is no such user on this machine")]
    NoUser(String),
    /// The service's user can't start anything in the release.
    #[error("[service] user = {user:?}: {why}")]
    UserKeptOut {
        /// The service's user.
        user: String,
        /// The cause and how to fix it.
        why: String,
    },
    /// The machine lacks one of the manifest's `readers`.
    #[error("its `readers` name {0:?}, but this machine has no such account; create it, or correct the name")]
    NoReader(String),
}

fn more(lines: usize) -> String {
    match lines {
        0 => String::new(),
        1 => " (one more line has such a template)".to_owned(),
        _ => format!(" ({lines} more lines have such templates)"),
    }
}

impl Problem {
    /// Whether the problem depends on this machine, so that the release may work on another.
    #[must_use]
    pub fn is_machine_specific(&self) -> bool {
        match self {
            Self::NoInterpreter(_)
            | Self::NoLoader(_)
            | Self::OtherProcessor { .. }
            | Self::NoExecution(_)
            | Self::NoUser(_)
            | Self::NoReader(_)
            | Self::UserKeptOut { .. } => true,
            Self::NoRun
            | Self::MisnamedFolder
            | Self::MisnamedHook(_)
            | Self::DanglingLink(_)
            | Self::NotAFile
            | Self::NoRunBit
            | Self::EmptyRun
            | Self::WindowsLines
            | Self::ByteOrderMark
            | Self::Utf16
            | Self::Template { .. } => false,
        }
    }
}

/// BOUND: findings in one message. `rollcall-node check` prints all of them.
const MAX_SHOWN: usize = 5;

/// A non-empty list of findings.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Findings(pub Vec<Finding>);

impl fmt::Display for Findings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (i, finding) in self.0.iter().take(MAX_SHOWN).enumerate() {
            write!(f, "{}{finding}", if i == 0 { "" } else { " · " })?;
        }
        match self.0.len().saturating_sub(MAX_SHOWN) {
            0 => Ok(()),
            left => write!(f, " · and {left} more, which `rollcall-node check` prints"),
        }
    }
}
