//! Finds the lines of a release's shell hooks that reboot the machine in a way that the agent can't follow.
//!
//! They are warnings, because a condition that this module does not read may make such a line right.

use std::path::Path;

use rollcall_steps::{Hook, ShutdownKind};

use crate::hook_file::{MAX_TEXT_BYTES, read_head};
use crate::shell_commands::{SHELLS, ShellCommand, commands_of};

/// The programs and keywords with which a hook waits for its end.
const WAITS: [&str; 5] = ["sleep", "while", "until", "wait", "tail"];

/// One warning for each hook in `folder` that has such a line.
pub(crate) fn reboot_warnings(folder: &Path) -> Vec<String> {
    let hooks = folder.join("hooks");
    let has_probe = hooks.join(Hook::Probe.name()).is_file();
    let warning = |hook: Hook| {
        let bytes = read_head(&hooks.join(hook.name()), MAX_TEXT_BYTES).ok()?;
        let (line, problem) = first_problem(hook, str::from_utf8(&bytes).ok()?, has_probe)?;
        Some(format!("hooks/{}:{line}: {problem}; to ask for a reboot, end `install` with `exit 194`", hook.name()))
    };
    Hook::ALL.into_iter().filter_map(warning).collect()
}

fn first_problem(hook: Hook, script: &str, has_probe: bool) -> Option<(usize, &'static str)> {
    let interpreter = script.lines().next()?.strip_prefix("#!");
    if interpreter.is_some_and(|line| !line.split(['/', ' ']).any(|word| SHELLS.contains(&word))) {
        return None;
    }
    let expects_rerun = has_probe || script.contains("ROLLCALL_REBOOTS");
    let commands = commands_of(script);
    commands.iter().enumerate().find_map(|(index, command)| {
        let next = commands[index + 1..].iter().find(|next| !matches!(next.program(), "fi" | "}" | "sync" | "true"));
        let is_queued = next.is_some_and(|next| next.program() == "at");
        let kind = if is_queued { echoed_shutdown(command) } else { command.shutdown() }?;
        let is_function = ["()", " ()"].iter().any(|head| script.contains(&format!("{}{head}", command.program())));
        let is_forced = command.words.iter().any(|word| matches!(word.as_str(), "-f" | "--force"));
        let is_killed = is_forced || next.is_some_and(|next| WAITS.contains(&next.program()));
        let problem = match kind {
            _ if is_function => return None,
            ShutdownKind::PowerOff => "this switches the machine off, and nothing switches it on again",
            ShutdownKind::Reboot if hook != Hook::Install => "only `install` may reboot the machine",
            ShutdownKind::Reboot if is_queued || command.is_in_background => {
                "a reboot in the background is either killed with the hook, or comes after the machine's turn"
            }
            ShutdownKind::Reboot if is_killed && !expects_rerun => {
                "this reboot kills the hook, which then runs again after each boot unless it checks ROLLCALL_REBOOTS"
            }
            ShutdownKind::Reboot => return None,
        };
        Some((command.line, problem))
    })
}

/// The shutdown in `echo COMMAND | at TIME`.
fn echoed_shutdown(echo: &ShellCommand) -> Option<ShutdownKind> {
    commands_of(&echo.words[1..].join(" ")).iter().find_map(ShellCommand::shutdown)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reboots_that_the_agent_cannot_follow_are_named_with_their_line() {
        for (hook, script, line, words) in [
            (Hook::Install, "#!/bin/sh\nsync\nreboot; sleep 60\n", 3, "kills the hook"),
            (
                Hook::Install,
                "if true; then\n  sudo systemctl reboot\nfi\nwhile :; do sleep 1; done",
                2,
                "kills the hook",
            ),
            (Hook::Install, "/sbin/shutdown -r now >/dev/null 2>&1 && sleep 600", 1, "kills the hook"),
            (Hook::Install, "reboot -f", 1, "kills the hook"),
            (Hook::Install, "(sleep 5; reboot) &", 1, "background"),
            (Hook::Install, "nohup sh -c 'sleep 5 && reboot' > /dev/null 2>&1 &", 1, "background"),
            (Hook::Install, "echo 'shutdown -r now' | at now + 1 minute", 1, "background"),
            (Hook::Install, "shutdown +1", 1, "switches the machine off"),
            (Hook::Undrain, "[ ! -e /run/reboot-required ] || shutdown -r +1", 1, "only `install`"),
        ] {
            let found = first_problem(hook, script, false);
            assert!(found.is_some_and(|found| found.0 == line && found.1.contains(words)), "{script}: {found:?}");
        }
    }

    #[test]
    fn reboots_that_work_and_mere_words_get_no_warning() {
        for script in [
            "sync\nreboot\n",
            "shutdown -r +1\nexit 0\n",
            "systemd-run --on-active=30 systemctl reboot",
            "[ $ROLLCALL_REBOOTS -gt 0 ] || { reboot; sleep 60; }",
            "# reboot; sleep 60\necho 'done; reboot'; sleep 1",
            "command -v reboot && sleep 1",
            "case $ROLLCALL_REASON in\n  reboot | restart) sleep 1 ;;\nesac",
            "cat <<'END'\nreboot\nsleep 60\nEND",
            "shutdown() { kill $pid; }\nshutdown\nwait",
            "redis-cli shutdown; sleep 1",
            "#!/usr/bin/python3\nprint('reboot')\nsleep\n",
        ] {
            assert_eq!(first_problem(Hook::Install, script, false), None, "{script}");
        }
        assert_eq!(first_problem(Hook::Install, "reboot; sleep 60", true), None, "a probe settles the hook");
    }
}
