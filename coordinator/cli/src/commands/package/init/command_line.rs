//! Turns a command that the user typed into a line of a hook, and refuses one that could not start.

use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;

use rollcall_ident::StableSort as _;

/// BOUND: the programs that a message names.
const MAX_NAMED: usize = 8;

/// Words of the shell that may begin a command, although no file has their name.
const SHELL_WORDS: [&str; 10] = ["!", "[", "case", "cd", "command", "exit", "if", "kill", "test", "{"];

/// The command as an argument of `exec`, so that the service itself gets the stop signal.
pub fn for_exec(command: &str, folder: &Path) -> Result<String, String> {
    let command = command.trim();
    let command = command.strip_prefix("exec ").unwrap_or(command).trim_start();
    let words = words_of(command)?;
    let is_operator = |word: &String| ["&&", "||", "|", "&"].contains(&word.as_str()) || word.ends_with(';');
    if words.iter().any(is_operator) || command.contains('\n') || command.ends_with('&') {
        return Err("it must be one command that stays in the foreground; put several into a script".to_owned());
    }
    let env = if is_assignment(&words[0]) { "env " } else { "" };
    Ok(format!("{env}{}", checked(command, folder)?))
}

/// The command, with `./` in front of a program of the folder.
pub fn checked(command: &str, folder: &Path) -> Result<String, String> {
    let words = words_of(command)?;
    let program = words.iter().find(|word| !is_assignment(word)).ok_or("it names no program")?;
    // Only the node knows its variables and its files.
    if program.contains(['$', '`', '(']) || SHELL_WORDS.contains(&program.as_str()) {
        return Ok(command.to_owned());
    }
    if program.starts_with('/') {
        let inside = folder.canonicalize().ok().and_then(|folder| Path::new(program).strip_prefix(folder).ok());
        return match inside {
            Some(rest) => Err(format!("the nodes keep the release elsewhere; write ./{}", rest.display())),
            None => Ok(command.to_owned()),
        };
    }
    let (path, shown) = (folder.join(program), folder.display());
    if program.starts_with("../") {
        return Err(format!("{program} is outside of {shown}, and only that folder reaches the nodes"));
    }
    if is_program(&path) {
        return match program.contains('/') {
            true => Ok(command.to_owned()),
            false if command.starts_with(program.as_str()) => Ok(format!("./{command}")),
            false => Err(format!("write ./{program} for the program in {shown}")),
        };
    }
    let paths = std::env::var_os("PATH").unwrap_or_default();
    if !program.contains('/') && std::env::split_paths(&paths).any(|folder| is_program(&folder.join(program))) {
        return Ok(command.to_owned());
    }
    Err(match path.is_file() {
        true => format!("{program} is not executable: run `chmod +x {}`, or name its interpreter", path.display()),
        false => format!("{shown} has no program {program}; name one that only the nodes have by its full path"),
    })
}

/// The command for the only program at the top of the folder or in its `bin`.
pub fn only_program(folder: &Path) -> Result<String, String> {
    let mut programs = Vec::new();
    for place in ["./", "./bin/"] {
        let entries = folder.join(place).read_dir().into_iter().flatten().flatten();
        let names =
            entries.filter(|entry| is_program(&entry.path())).filter_map(|it| it.file_name().into_string().ok());
        let is_library = |name: &str| name.ends_with(".so") || name.contains(".so.");
        programs
            .extend(names.filter(|name| !name.starts_with('.') && !is_library(name)).map(|it| format!("{place}{it}")));
    }
    programs.stable_sort();
    programs.truncate(MAX_NAMED);
    let folder = folder.display();
    match &programs[..] {
        [program] => shlex::try_quote(program).map(String::from).map_err(|error| error.to_string()),
        [] => Err(format!("{folder} has no executable program; name the service's command with --run COMMAND")),
        _ => Err(format!("{folder} has several programs ({}); choose one with --run COMMAND", programs.join(", "))),
    }
}

fn words_of(command: &str) -> Result<Vec<String>, String> {
    let words = shlex::split(command).ok_or("a quote is not closed")?;
    if words.is_empty() { Err("it is empty".to_owned()) } else { Ok(words) }
}

fn is_assignment(word: &str) -> bool {
    let is_name = |name: &str| !name.is_empty() && name.chars().all(|it| it.is_ascii_alphanumeric() || it == '_');
    word.split_once('=').is_some_and(|(name, _)| is_name(name))
}

fn is_program(path: &Path) -> bool {
    path.metadata().is_ok_and(|file| file.is_file() && file.permissions().mode() & 0o100 != 0)
}
