//! Finds out whether a build lacks the program that its `run` hook starts.
//!
//! It reads only a plain shell script: one that ends in an `exec`, after nothing but `cd`, `set`, `export` and
//! assignments. Any other script may create or choose its program, and passes.

use std::os::unix::fs::PermissionsExt;
use std::path::Path;

use crate::hook_file::{MAX_TEXT_BYTES, read_head};
use crate::shell_commands::SHELLS;

const RELEASE_FOLDER: [&str; 2] = ["$ROLLCALL_PKG_PATH", "${ROLLCALL_PKG_PATH}"];

/// Extensions of the files that an interpreter takes as its program.
const SCRIPT_EXTENSIONS: [&str; 10] = ["sh", "py", "pl", "rb", "js", "mjs", "cjs", "php", "jar", "dll"];

/// A file of the release that the hook starts.
#[derive(Debug, PartialEq, Eq)]
struct Program {
    path: String,
    /// An interpreter reads it, so it need not be executable.
    is_interpreted: bool,
}

/// Why the program of the release in `folder` can't start, as far as its `run` hook shows.
pub(crate) fn problem_in(folder: &Path) -> Option<String> {
    let hook = read_head(&folder.join("hooks/run"), MAX_TEXT_BYTES).ok()?;
    let Program { path, is_interpreted } = program_of(str::from_utf8(&hook).ok()?)?;
    match folder.join(&path).metadata() {
        Err(_) => Some(format!("hooks/run starts {path}, which the release lacks")),
        Ok(found) if !is_interpreted && (found.is_dir() || found.permissions().mode() & 0o100 == 0) => {
            Some(format!("hooks/run starts {path}, which is not an executable file"))
        }
        Ok(_) => None,
    }
}

fn program_of(script: &str) -> Option<Program> {
    let (first_line, rest) = script.strip_prefix("#!")?.split_once('\n')?;
    first_line.split(['/', ' ']).find(|word| SHELLS.contains(word))?;
    let mut is_in_release = false;
    for line in rest.replace("\\\n", " ").lines() {
        let words = shlex::split(line)?;
        match words.iter().map(String::as_str).collect::<Vec<_>>()[..] {
            ["exec", ref command @ ..] => return program_of_command(command, is_in_release),
            _ if line.contains([';', '`', '(', '&']) => return None,
            ["cd", folder] | ["cd", folder, "||", "exit", ..] => {
                is_in_release = RELEASE_FOLDER.contains(&folder.trim_end_matches('/'));
            }
            [] | ["set" | "export" | "umask" | "ulimit", ..] => {}
            [word] if word.contains('=') => {}
            _ => return None,
        }
    }
    None
}

fn program_of_command(command: &[&str], is_in_release: bool) -> Option<Program> {
    let in_release = |word: &str| {
        let absolute = RELEASE_FOLDER.iter().find_map(|folder| word.strip_prefix(folder)?.strip_prefix('/'));
        let relative = (is_in_release && !word.starts_with(['/', '~'])).then(|| word.trim_start_matches("./"));
        absolute.or(relative).filter(|path| !path.contains(['$', '`', '*', '?', '[', '>', '<'])).map(str::to_owned)
    };
    let mut words = command.iter().skip_while(|word| **word == "env" || word.contains('='));
    let program = words.next()?;
    // The shell looks a name without a slash up in the PATH.
    if let Some(path) = in_release(program).filter(|_| program.contains('/')) {
        return Some(Program { path, is_interpreted: false });
    }
    let script = words.find(|word| **word != "-jar")?;
    script.rsplit_once('.').filter(|(_, ending)| !script.starts_with('-') && SCRIPT_EXTENSIONS.contains(ending))?;
    Some(Program { path: in_release(script)?, is_interpreted: true })
}

#[cfg(test)]
mod tests {
    use super::*;

    const IN_RELEASE: &str = "# A comment.\ncd \"$ROLLCALL_PKG_PATH\" || exit 1";

    fn path_in(before: &str, last_line: &str) -> Option<String> {
        program_of(&format!("#!/bin/sh -e\n{before}\n{last_line}\n")).map(|program| program.path)
    }

    #[test]
    fn program_or_script_in_the_release_is_found() {
        for (before, line, path) in [
            (IN_RELEASE, "exec ./server --port 80", "server"),
            (IN_RELEASE, "exec env PORT=80 bin/server 2>&1", "bin/server"),
            (IN_RELEASE, "exec './my server' \\\n  --port 80", "my server"),
            (IN_RELEASE, "exec python3 app.py", "app.py"),
            (IN_RELEASE, "exec /usr/bin/java -jar ./app.jar", "app.jar"),
            ("set -u\nPORT=80", "exec \"${ROLLCALL_PKG_PATH}/server\"", "server"),
        ] {
            assert_eq!(path_in(before, line).as_deref(), Some(path), "{line}");
        }
    }

    #[test]
    fn program_that_may_come_from_elsewhere_passes() {
        for (before, line) in [
            ("", "exec ./server"),
            ("cd \"$ROLLCALL_DATA_DIR\"", "exec ./server"),
            (IN_RELEASE, "exec redis-server ./redis.conf"),
            (IN_RELEASE, "exec /opt/app/server"),
            (IN_RELEASE, "exec ./server-$ARCH"),
            (IN_RELEASE, "exec 2>&1"),
            (IN_RELEASE, "exec python3 -m app.py"),
            (IN_RELEASE, "make\nexec ./server"),
            (IN_RELEASE, "BUILT=$(make)\nexec ./server"),
        ] {
            assert_eq!(path_in(before, line), None, "{line}");
        }
        assert_eq!(program_of("#!/usr/bin/perl\nexec $ROLLCALL_PKG_PATH/server\n"), None);
    }
}
