//! Splits shell text into its simple commands, and recognises those that shut the machine down.
//!
//! It expands nothing and follows no condition, so it finds only commands that are written out.

use rollcall_steps::ShutdownKind;

/// Words that precede the program of a command.
const PREFIXES: [&str; 14] =
    ["if", "then", "else", "elif", "do", "!", "{", "exec", "command", "env", "sudo", "nohup", "setsid", "systemd-run"];

pub(crate) const SHELLS: [&str; 3] = ["sh", "bash", "dash"];

/// BOUND: the depth of `sh -c` in `sh -c`.
const MAX_DEPTH: usize = 3;

/// One simple command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct ShellCommand {
    /// From 1.
    pub line: usize,
    /// The program's file name and its arguments, without quotes and redirections.
    pub words: Vec<String>,
    /// It, or its group on the same line, ends with `&`.
    pub is_in_background: bool,
}

impl ShellCommand {
    pub fn program(&self) -> &str {
        &self.words[0]
    }

    pub fn shutdown(&self) -> Option<ShutdownKind> {
        let arguments = || self.words[1..].iter().map(String::as_str);
        let operand = arguments().find(|word| !word.starts_with('-'));
        let has = |short: char, long: &str| {
            arguments()
                .any(|word| word == long || (word.starts_with('-') && !word.starts_with("--") && word.contains(short)))
        };
        match (self.program(), operand) {
            _ if arguments().any(|word| matches!(word, "--help" | "--show" | "--dry-run" | "--when=cancel")) => None,
            ("shutdown", _) if has('c', "--cancel") || has('k', "-k") => None,
            ("shutdown", _) if has('r', "--reboot") => Some(ShutdownKind::Reboot),
            ("shutdown", _) | ("init" | "telinit", Some("0")) => Some(ShutdownKind::PowerOff),
            ("init" | "telinit", Some("6")) => Some(ShutdownKind::Reboot),
            ("systemctl", Some(verb)) | (verb @ ("reboot" | "poweroff" | "halt"), None) => ShutdownKind::of_verb(verb),
            _ => None,
        }
    }
}

/// The shutdown that a command line orders, if it does nothing else but wait and sync.
#[must_use]
pub fn bare_shutdown_in(command_line: &str) -> Option<ShutdownKind> {
    let mut commands = commands_of(command_line);
    commands.retain(|command| !matches!(command.program(), "sleep" | "sync"));
    let kinds: Option<Vec<ShutdownKind>> = commands.iter().map(ShellCommand::shutdown).collect();
    kinds?.into_iter().max()
}

/// The commands of a script, in order. Those of an `sh -c` take its place.
pub(crate) fn commands_of(script: &str) -> Vec<ShellCommand> {
    split(script, MAX_DEPTH)
}

fn split(script: &str, depth: usize) -> Vec<ShellCommand> {
    let mut splitter = Splitter { depth, ..Splitter::default() };
    let mut lines = (1..).zip(script.lines());
    while let Some((number, line)) = lines.next() {
        splitter.read_line(number, line);
        if let Some(end) = splitter.document_end.take() {
            lines.by_ref().find(|(_, line)| line.trim() == end);
        }
    }
    splitter.commands
}

#[derive(Default)]
struct Splitter {
    depth: usize,
    commands: Vec<ShellCommand>,
    line: usize,
    /// The number of commands before this line.
    earlier_count: usize,
    words: Vec<String>,
    word: String,
    quote: Option<char>,
    open_parentheses: usize,
    /// The line that ends a here-document.
    document_end: Option<String>,
}

impl Splitter {
    fn read_line(&mut self, number: usize, line: &str) {
        self.line = number;
        self.earlier_count = self.commands.len();
        let mut letters = line.chars().peekable();
        while let Some(letter) = letters.next() {
            match (self.quote, letter) {
                (None | Some('"'), '\\') => match letters.next() {
                    Some(escaped) => self.word.push(escaped),
                    None => return,
                },
                (Some(quote), _) if quote == letter => self.quote = None,
                (Some(_), _) => self.word.push(letter),
                (None, '"' | '\'') => self.quote = Some(letter),
                (None, '#') if self.word.is_empty() => break,
                (None, ' ' | '\t') => self.end_word(),
                (None, '&') if self.word.ends_with('>') || letters.peek() == Some(&'>') => self.word.push(letter),
                (None, '&') if letters.next_if_eq(&'&').is_none() => {
                    self.end_command();
                    self.commands[self.earlier_count..].iter_mut().for_each(|command| command.is_in_background = true);
                }
                (None, ';' | '&' | '|') => self.end_command(),
                (None, '(') => self.open_parenthesis(),
                (None, ')') => self.close_parenthesis(),
                (None, _) => self.word.push(letter),
            }
        }
        if self.quote.is_some() { self.word.push('\n') } else { self.end_command() }
    }

    /// What precedes it is a function's name or a part of another command.
    fn open_parenthesis(&mut self) {
        self.open_parentheses += 1;
        self.word.clear();
        self.words.clear();
    }

    fn close_parenthesis(&mut self) {
        self.end_command();
        match self.open_parentheses.checked_sub(1) {
            Some(open) => self.open_parentheses = open,
            // These were the patterns of a `case`.
            None => self.commands.truncate(self.earlier_count),
        }
    }

    fn end_word(&mut self) {
        // The target of a redirection joins its operator.
        if !self.word.is_empty() && !self.word.ends_with(['<', '>']) && self.word != "<<-" {
            self.words.push(std::mem::take(&mut self.word));
        }
    }

    fn end_command(&mut self) {
        self.end_word();
        self.word.clear();
        let mut words = std::mem::take(&mut self.words);
        let document = words.iter().find_map(|word| word.strip_prefix("<<").filter(|end| !end.starts_with('<')));
        if let Some(end) = document {
            self.document_end = Some(end.trim_start_matches('-').to_owned());
        }
        words.retain(|word| !word.trim_start_matches(['1', '2', '&']).starts_with(['<', '>']));
        let file_name = |word: &str| word.rsplit('/').next().unwrap_or_default().to_owned();
        let is_program = |word: &String| {
            !PREFIXES.contains(&file_name(word).as_str()) && !word.starts_with('-') && !word.contains('=')
        };
        let Some(start) = words.iter().position(is_program) else { return };
        // `command -v` only looks a program up.
        if words[..start].iter().any(|word| word == "-v") {
            return;
        }
        words.drain(..start);
        words[0] = file_name(&words[0]);
        let line = self.line;
        match &words[..] {
            [shell, option, script, ..]
                if SHELLS.contains(&shell.as_str()) && option.ends_with('c') && self.depth > 0 =>
            {
                let inner = split(script, self.depth - 1);
                self.commands.extend(inner.into_iter().map(|command| ShellCommand { line, ..command }));
            }
            _ => self.commands.push(ShellCommand { line, words, is_in_background: false }),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_command_line_that_does_nothing_else_is_a_bare_shutdown() {
        use ShutdownKind::{PowerOff, Reboot};
        for (line, expected) in [
            (r#""/usr/bin/systemctl" "reboot""#, Some(Reboot)),
            (r#""/bin/sh" "-c" "sleep 5; sync && /sbin/reboot >/dev/null 2>&1""#, Some(Reboot)),
            ("sudo -n shutdown -r +1 'for the new kernel'", Some(Reboot)),
            ("shutdown +1", Some(PowerOff)),
            ("systemctl --no-block poweroff", Some(PowerOff)),
            ("shutdown -c", None),
            ("shutdown -rk +1", None),
            ("sh -c 'migrate && reboot'", None),
            ("systemctl restart reboot", None),
            ("sleep 5", None),
        ] {
            assert_eq!(bare_shutdown_in(line), expected, "{line}");
        }
    }
}
