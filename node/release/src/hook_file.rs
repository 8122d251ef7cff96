//! Builds the command for a hook file, and finds problems that would keep it from starting.

use std::fs::{self, File};
use std::io::{self, Read};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::Command;

use encoding_rs::{Encoding, UTF_8};
use rollcall_ident::ReleaseIdent;
use rollcall_steps::Hook;

use crate::elf::{Program, own_processor};
use crate::finding::Problem;
use crate::template::template_in;

/// Runs scripts without a `#!` line, as a shell would.
const SHELL: &str = "/bin/sh";

/// BOUND: bytes of a hook that are inspected.
pub(crate) const MAX_TEXT_BYTES: u64 = 1 << 20;

/// Enough for a first line.
const HEAD_BYTES: u64 = 4096;

/// Returns the command that starts a hook. A script without `#!` runs under a shell, because the kernel refuses it.
#[must_use]
pub fn hook_command(file: &Path) -> Command {
    // An unreadable file may still be executable. If it is not, starting it reports the error.
    if read_head(file, HEAD_BYTES).is_ok_and(|head| is_bare_script(&head)) {
        let mut command = Command::new(SHELL);
        command.arg(file);
        command
    } else {
        Command::new(file)
    }
}

/// Why an executable file outside a release can't start.
#[must_use]
pub fn obstacle_to_start(file: &Path) -> Option<String> {
    let head = read_head(file, HEAD_BYTES).ok()?;
    let problems =
        HookInspector { folder: Path::new("/"), ident: None, install: &[] }.inspect(Hook::Install, file).ok()?;
    let problem = problems.into_iter().find(|(_, it)| !matches!(it, Problem::NoRunBit | Problem::Template { .. }));
    let is_unknown = !head.starts_with(b"#!") && !head.starts_with(b"\x7fELF") && !is_bare_script(&head);
    problem.map(|(_, it)| it.to_string()).or(is_unknown.then(|| "it is neither a script nor a program".to_owned()))
}

/// Reads up to `limit` bytes from the start of a file.
pub(crate) fn read_head(file: &Path, limit: u64) -> io::Result<Vec<u8>> {
    let mut head = Vec::new();
    File::open(file)?.take(limit).read_to_end(&mut head)?;
    Ok(head)
}

/// Whether this is text without `#!`. Like a shell, it treats a zero byte in the first line as binary.
fn is_bare_script(head: &[u8]) -> bool {
    !head.starts_with(b"#!") && !first_line(head).contains(&0)
}

fn first_line(text: &[u8]) -> &[u8] {
    text.split(|byte| *byte == b'\n').next().unwrap_or_default()
}

/// Inspects the hooks of one release.
pub(crate) struct HookInspector<'a> {
    /// The release's current folder.
    pub folder: &'a Path,
    /// The release's ident, if known.
    pub ident: Option<&'a ReleaseIdent>,
    /// The text of the `install` hook, if it has yet to run. It may install interpreters.
    pub install: &'a [u8],
}

impl HookInspector<'_> {
    /// Returns the problems that would keep a hook from starting, with line numbers if they apply.
    pub(crate) fn inspect(&self, hook: Hook, path: &Path) -> io::Result<Vec<(Option<usize>, Problem)>> {
        let metadata = fs::metadata(path)?;
        if !metadata.is_file() {
            return Ok(vec![(None, Problem::NotAFile)]);
        }
        let mut problems = Vec::new();
        if metadata.permissions().mode() & 0o100 == 0 {
            problems.push((None, Problem::NoRunBit));
        }
        if let Some(program) = Program::read(&File::open(path)?)? {
            problems.extend(problem_of(&program).map(|problem| (None, problem)));
            return Ok(problems);
        }
        let bytes = read_head(path, MAX_TEXT_BYTES)?;
        if hook == Hook::Run && bytes.is_empty() {
            problems.push((None, Problem::EmptyRun));
        }
        // `install` cannot install its own interpreter.
        let install = if hook == Hook::Install { &[] } else { self.install };
        self.inspect_script(&bytes, install, &mut problems);
        Ok(problems)
    }

    fn inspect_script(&self, bytes: &[u8], install: &[u8], problems: &mut Vec<(Option<usize>, Problem)>) {
        let bytes = match Encoding::for_bom(bytes) {
            Some((encoding, _)) if encoding != UTF_8 => return problems.push((None, Problem::Utf16)),
            Some((_, mark_bytes)) => {
                problems.push((None, Problem::ByteOrderMark));
                &bytes[mark_bytes..]
            }
            None => bytes,
        };
        // A script may have a binary payload appended.
        let text = bytes.split(|byte| *byte == 0).next().unwrap_or_default();
        if text.is_empty() || (text.len() < bytes.len() && !text.contains(&b'\n')) {
            return;
        }
        let text = String::from_utf8_lossy(text);
        let first = text.lines().next().unwrap_or_default();
        if text.split('\n').next().is_some_and(|line| line.ends_with('\r')) {
            problems.push((None, Problem::WindowsLines));
        }
        let interpreter = first.strip_prefix("#!").map(str::trim);
        problems.extend(template_problem(&text, interpreter.is_none_or(is_shell)));
        let missing = interpreter.filter(|line| !line.contains("{{")).and_then(|line| self.missing(line));
        // `install` may provide an interpreter that it mentions.
        if let Some(missing) = missing.filter(|missing| !names(install, missing)) {
            problems.push((None, Problem::NoInterpreter(missing)));
        }
    }

    /// Returns the program in a `#!` line if it is missing.
    fn missing(&self, interpreter: &str) -> Option<String> {
        let (program, argument) = interpreter.split_once([' ', '\t']).unwrap_or((interpreter, ""));
        // Skip a relative path. It resolves against the hook's working directory, whose content is not known yet.
        if program.starts_with('/') && !self.program_exists(Path::new(program)) {
            return Some(program.to_owned());
        }
        if Path::new(program).file_name().is_none_or(|name| name != "env") {
            return None;
        }
        let (name, is_split) = name_for_env(argument.trim())?;
        let paths = std::env::var_os("PATH").unwrap_or_default();
        if std::env::split_paths(&paths).any(|folder| self.program_exists(&folder.join(name))) {
            return None;
        }
        let hint =
            if !is_split && name.contains(' ') { " (env treats all of this as one name: use env -S)" } else { "" };
        Some(format!("{name}{hint}"))
    }

    fn program_exists(&self, program: &Path) -> bool {
        let is_file = |path: &Path| path.metadata().is_ok_and(|metadata| metadata.is_file());
        is_file(program) || self.in_release(program).is_some_and(|path| is_file(&path))
    }

    /// Maps a path inside the installed release to the release's current folder.
    fn in_release(&self, program: &Path) -> Option<PathBuf> {
        let ident = format!("/{}/", self.ident?.bare());
        let (_, rest) = program.to_str()?.split_once(&ident)?;
        Some(self.folder.join(rest))
    }
}

/// Whether a script contains the base name of `program`.
pub fn names(script: &[u8], program: &str) -> bool {
    let name = program.rsplit('/').next().unwrap_or_default().as_bytes();
    !name.is_empty() && script.windows(name.len()).any(|part| part == name)
}

/// Returns the program that `env` would run, and whether `-S` splits the arguments. `None` if this is unclear.
fn name_for_env(argument: &str) -> Option<(&str, bool)> {
    match argument.strip_prefix("-S").or_else(|| argument.strip_prefix("--split-string=")) {
        Some(words) => {
            let name = words.split_whitespace().find(|word| !word.contains('='))?;
            (!name.starts_with(['-', '"', '\''])).then_some((name, true))
        }
        None => (!argument.is_empty() && !argument.starts_with('-')).then_some((argument, false)),
    }
}

/// Whether a `#!` line names a shell.
fn is_shell(interpreter: &str) -> bool {
    let names = interpreter.split_whitespace().filter_map(|word| word.rsplit('/').next());
    let mut names = names.filter(|name| !name.starts_with('-') && *name != "env");
    // A templated interpreter indicates a Habitat hook, and those are nearly always shell scripts.
    names.next().is_none_or(|name| name.ends_with("sh") || name == "busybox" || interpreter.contains("{{"))
}

fn template_problem(text: &str, is_shell: bool) -> Option<(Option<usize>, Problem)> {
    let is_code = |(i, line): &(usize, &str)| *i == 0 || !line.trim_start().starts_with('#');
    let mut found =
        text.lines().enumerate().filter(is_code).filter_map(|(i, line)| Some((i, template_in(line, is_shell)?)));
    let (i, text) = found.next()?;
    Some((Some(i + 1), Problem::Template { text: text.to_owned(), more_lines: found.count() }))
}

fn problem_of(program: &Program) -> Option<Problem> {
    if let Some(built_for) = program.foreign_processor() {
        return Some(Problem::OtherProcessor { built_for, machine: own_processor()? });
    }
    let loader = program.loader.as_ref().filter(|loader| loader.starts_with('/') && !Path::new(loader).exists())?;
    Some(Problem::NoLoader(loader.clone()))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn inspect(text: &[u8], install: &str) -> Vec<String> {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("run");
        fs::write(&path, text).unwrap();
        fs::set_permissions(&path, fs::Permissions::from_mode(0o755)).unwrap();
        fs::write(dir.path().join("python"), "").unwrap();
        let ident = "acme/app/1.0/20260101000000".parse().unwrap();
        let inspector = HookInspector { folder: dir.path(), ident: Some(&ident), install: install.as_bytes() };
        let problems = inspector.inspect(Hook::Run, &path).unwrap();
        problems.into_iter().map(|(line, problem)| format!("{}: {problem}", line.unwrap_or_default())).collect()
    }

    #[test]
    fn valid_hooks_have_no_problems() {
        for text in [
            "#!/bin/sh\nexec sleep 1\n",
            "#! /bin/sh -e\n",
            "exec sleep 1\n",
            "#!/usr/bin/env sh\n",
            "#!/usr/bin/env -S LANG=C sh -e\n",
            "#!/var/lib/rollcall-node/pkgs/acme/app/1.0/20260101000000/python\n",
            "#!/bin/sh\n# once {{cfg.port}}\nprintf 'GET / HTTP/1.0\r\n'\n",
            "#!/bin/sh\nexec tail -c +50 $0\n\0\0{{x}}",
            "PK\x03\x04\0\0 a format that the system may know",
        ] {
            assert_eq!(inspect(text.as_bytes(), ""), [""; 0], "{text}");
        }
    }

    #[test]
    fn each_start_problem_is_named() {
        let utf16: Vec<u8> = "\u{feff}#!/bin/sh\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
        let cases: [(&[u8], &str); 10] = [
            (b"#!/bin/sh\r\nexec sleep 1\r\n", "CRLF"),
            (b"exec sleep 1\r\n", "CRLF"),
            (b"\xef\xbb\xbf#!/bin/sh\n", "byte order mark"),
            (&utf16, "UTF-16"),
            (b"", "it is empty"),
            (b"#!/usr/bin/no-such-shell -e\n", "interpreter /usr/bin/no-such-shell isn't"),
            (b"#!/usr/bin/env no-such-shell\n", "interpreter no-such-shell isn't"),
            (b"#!/usr/bin/env sh -e\n", "use env -S"),
            (
                b"#!/bin/sh\n\nexec x {{cfg.port}}\n# {{cfg.a}}\n{{cfg.b}}\n",
                "3: nothing fills in {{cfg.port}} (one more line",
            ),
            (b"#!{{pkgPathFor \"core/bash\"}}/bin/bash\n", "1: nothing fills in {{pkgPathFor"),
        ];
        for (text, expected) in cases {
            let problems = inspect(text, "");
            assert!(problems.len() == 1 && problems[0].contains(expected), "{expected:?} isn't all of: {problems:?}");
        }
        let both = inspect(b"\xef\xbb\xbf#!/bin/sh\r\n", "");
        assert_eq!(both.len(), 2, "{both:?}");
    }

    #[test]
    fn interpreter_mentioned_by_install_may_be_missing() {
        let text = b"#!/usr/bin/no-such-python3\n";
        assert_eq!(inspect(text, "#!/bin/sh\napt-get install -y no-such-python3\n"), [""; 0]);
        assert_eq!(inspect(text, "#!/bin/sh\napt-get install -y ruby\n").len(), 1);
        let inspector = HookInspector { folder: Path::new("/"), ident: None, install: text };
        let mut problems = Vec::new();
        inspector.inspect_script(text, &[], &mut problems);
        assert_eq!(problems.len(), 1, "install itself has to be started first");
    }

    #[test]
    fn script_without_shebang_runs_under_a_shell() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("run");
        for (text, program) in
            [("exit 3\n", Path::new(SHELL)), ("#!/bin/sh\n", path.as_path()), ("\x7fELF\0", path.as_path())]
        {
            fs::write(&path, text).unwrap();
            assert_eq!(hook_command(&path).get_program(), program, "{text}");
        }
        fs::write(&path, "exit 3\n").unwrap();
        assert_eq!(hook_command(&path).status().unwrap().code(), Some(3));
    }
}
