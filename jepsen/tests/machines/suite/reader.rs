//! Follows a page on several machines. Commands run and files go to m1, the workstation, until `<!-- test: at m1 m2 -->`
//! names other machines. A comment such as `# on m3` moves one command.

use std::collections::BTreeMap;
use std::time::Instant;

use super::systemd_machines::SystemdMachines;
use crate::output;
use crate::page::{Action, Page, without_comment};
use crate::query::{POLL_INTERVAL, STATE_TIMEOUT, is_query};

/// A command whose output on the page has this runs in a terminal, and gets that answer.
const ANSWERED_QUESTION: &str = "[y/N] y";

/// What the reader has done below each heading. A command or a file counts once for each machine.
#[derive(Default)]
pub struct Effort {
    executions: BTreeMap<String, usize>,
    pub edited_file_count: usize,
}

impl Effort {
    pub fn all_executions(&self) -> usize {
        self.executions.values().sum()
    }

    pub fn executions_below(&self, heading: &str) -> usize {
        *self.executions.get(heading).unwrap_or_else(|| panic!("no command ran below {heading:?}"))
    }
}

pub fn follow(machines: &SystemdMachines, page: &Page) -> Effort {
    perform(machines, page, &page.actions)
}

/// Follows the parts from `<!-- test with the packages -->` to the next heading, on the cluster of the install page.
pub fn follow_packaged_parts(machines: &SystemdMachines, page: &Page) {
    assert!(!page.packaged_actions.is_empty(), "{} has no such part", page.path);
    perform(machines, page, &page.packaged_actions);
}

fn perform(machines: &SystemdMachines, page: &Page, actions: &[(usize, Action)]) -> Effort {
    let (mut selected, mut printed, mut effort) = (vec!["m1"], String::new(), Effort::default());
    let start = Instant::now();
    for (line, action) in actions {
        println!("{}:{line} on {selected:?}, after {:.1?}", page.path, start.elapsed());
        match action {
            Action::Hidden(script) => match script.strip_prefix("at ") {
                Some(names) => selected = names.split(' ').collect(),
                None => print!("{}", machines.run(script)),
            },
            Action::Command { text, output } => {
                let code = text.split_once("  # exit code ").map_or(0, |(_, code)| code.parse().unwrap());
                let command = pasted(without_comment(text), &printed).to_owned();
                let selected = text.split_once("  # on ").map_or(selected.clone(), |(_, on)| on.split(", ").collect());
                let count = selected.len() * (1 + command.matches(';').count() + command.matches("&&").count());
                *effort.executions.entry(page.heading_above(*line).to_owned()).or_default() += count;
                // At the same time, as with a parallel ssh.
                let outputs: Vec<String> = std::thread::scope(|scope| {
                    let runs: Vec<_> = selected
                        .iter()
                        .map(|machine| scope.spawn(|| run(machines, machine, &command, code, output)))
                        .collect();
                    runs.into_iter().map(|run| run.join().unwrap()).collect()
                });
                print!("$ {text}\n{}", outputs[0]);
                printed.extend(outputs);
            }
            Action::File { path, text } => {
                effort.edited_file_count += selected.len();
                for machine in &selected {
                    run(machines, machine, &format!("cat >{path} <<'END'\n{text}END"), 0, "");
                }
            }
            Action::Continue(_) | Action::CleanUp | Action::Untested => panic!("this block is not tested"),
        }
    }
    effort
}

/// A command with `…` stands for a line that an earlier command printed.
fn pasted<'a>(command: &'a str, printed: &'a str) -> &'a str {
    let Some((start, end)) = command.split_once('…') else { return command };
    let line = printed.lines().map(str::trim).rfind(|line| line.starts_with(start) && line.ends_with(end));
    line.unwrap_or_else(|| panic!("no command printed `{command}`"))
}

fn run(machines: &SystemdMachines, machine: &str, command: &str, expected: i32, shown: &str) -> String {
    let deadline = Instant::now() + STATE_TIMEOUT;
    let script = if shown.contains(ANSWERED_QUESTION) {
        // The pipe selects the plain output that the pages show.
        r#"echo y | on "$1" env SHELL=/bin/bash script -qec "set -o pipefail; $2 2>&1 | cat" /dev/null"#
    } else {
        r#"on "$1" bash -eo pipefail -c "$2""#
    };
    // The terminal shows the answer when it is typed, which is before the question.
    let shown = &shown.replace(ANSWERED_QUESTION, "[y/N]");
    loop {
        let (code, real) = machines.try_run(script, &[machine, command]);
        if code == expected && output::matches(shown, &real) {
            return real;
        }
        assert!(
            is_query(command) && Instant::now() < deadline,
            "{machine}$ {command}\n--- the page shows exit code {expected} and:{shown}\n--- got exit code {code} and:\n{real}"
        );
        std::thread::sleep(POLL_INTERVAL);
    }
}
