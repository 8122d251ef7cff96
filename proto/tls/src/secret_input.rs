//! Reads an invitation from the operator, and keeps secrets out of `ps` and of messages.

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, IsTerminal as _};
use std::ops::Range;
use std::os::unix::fs::FileExt as _;
use std::path::Path;

use procfs::FromRead as _;
use procfs::process::Stat;

use crate::{Invitation, InvitationError, InvitationKind, files};

/// Why no invitation could be read.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the variants")]
pub enum InputError {
    #[error(transparent)]
    Invalid(#[from] InvitationError),
    #[error("can't read the invitation: {0}")]
    Unreadable(String),
    #[error(
        "an invitation for several uses isn't accepted as an argument, where other users can see it; pass it on standard \
         input or with `--file FILE`"
    )]
    ReusableArgument,
}

/// Takes the invitation from the argument, else from the file, else from standard input. On a terminal, it asks
/// without echo.
pub fn read_invitation(
    kind: InvitationKind,
    argument: Option<&str>,
    file: Option<&Path>,
) -> Result<Invitation, InputError> {
    let argument = argument.filter(|argument| *argument != "-");
    let text = match argument {
        Some(argument) => argument.to_owned(),
        None => read_secret("invitation", file).map_err(|error| InputError::Unreadable(error.to_string()))?,
    };
    let invitation = Invitation::parse_as(kind, &text)?;
    if argument.is_some() && !invitation.is_single_use {
        return Err(InputError::ReusableArgument);
    }
    Ok(invitation)
}

/// Reads a secret from a private file, else from standard input. On a terminal, it asks for `what` without echo.
pub fn read_secret(what: &str, file: Option<&Path>) -> io::Result<String> {
    let unreadable = |error: &dyn std::fmt::Display| io::Error::other(redact(&error.to_string()));
    match file.filter(|file| *file != Path::new("-")) {
        Some(file) => files::read_private(file)
            .map_err(|error| unreadable(&error))?
            .ok_or_else(|| unreadable(&format!("{} doesn't exist", file.display()))),
        None if io::stdin().is_terminal() => {
            rpassword::prompt_password(format!("Paste the {what} (it stays hidden): "))
        }
        None => files::read_text(io::stdin()),
    }
}

/// Replaces the payload of every invitation and bearer key in a text, such as a usage error that quotes an argument.
#[must_use]
pub fn redact(text: &str) -> String {
    let mut redacted = text.to_owned();
    for payload in payloads(text.as_bytes()).into_iter().rev() {
        redacted.replace_range(payload, "…");
    }
    redacted
}

/// The variables of this process that hold an invitation or a bearer key, or did before [`wipe_from_process`].
#[must_use]
pub fn secret_variables() -> Vec<(OsString, OsString)> {
    std::env::vars_os().filter(|(_, value)| !payloads(value.as_encoded_bytes()).is_empty()).collect()
}

/// Overwrites invitations and bearer keys in this process's arguments and environment, which `ps` shows. Call it after
/// reading them and before starting threads. It does nothing without a writable `/proc`.
///
/// A child would inherit the overwritten values, so set or remove each of [`secret_variables`] for it.
pub fn wipe_from_process() {
    let _ = wipe("/proc/self/cmdline", |stat| stat.arg_start);
    let _ = wipe("/proc/self/environ", |stat| stat.env_start);
}

fn wipe(content: &str, start_in: fn(Stat) -> Option<u64>) -> Option<()> {
    for payload in payloads(&fs::read(content).ok()?) {
        let start = start_in(Stat::from_file("/proc/self/stat").ok()?)?;
        let memory = File::options().write(true).open("/proc/self/mem").ok()?;
        memory.write_all_at(&vec![b'x'; payload.len()], start + payload.start as u64).ok()?;
    }
    Some(())
}

/// The positions of payloads. A run of under 58 characters ends before the secret, and may be a file name.
fn payloads(text: &[u8]) -> Vec<Range<usize>> {
    let (mut found, mut start) = (Vec::new(), 0);
    for word in text.split(|byte| !byte.is_ascii_alphanumeric()) {
        let follows =
            |prefix: &&str| text[start - prefix.len().min(start)..start].eq_ignore_ascii_case(prefix.as_bytes());
        if word.len() >= 58
            && ["rollcall-node-", "rollcall-peer-", "rollcall-user-", "rollcall-key-"].iter().any(follows)
        {
            found.push(start..start + word.len());
        }
        start += word.len() + 1;
    }
    found
}
