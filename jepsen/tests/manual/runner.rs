//! Follows a page from top to bottom, as a reader would.

use std::time::Instant;

use anyhow::{Context, Result, bail, ensure};

use crate::output;
use crate::page::{Action, Page, without_comment};
use crate::query::{POLL_INTERVAL, STATE_TIMEOUT, is_query};
use crate::shell::Shell;

/// The commands that can't run inside a test, each with the check that replaces it.
pub const NOT_RUN: [(&str, &str); 4] = [
    // `scripts/test --system` runs these two as suites. The programs under test stand in target/debug.
    ("scripts/build", "test -x scripts/build"),
    ("scripts/demo", "scripts/demo --help"),
    // These two start this test.
    ("scripts/test", "scripts/test --help"),
    ("scripts/test --system", "scripts/test --system --help"),
];

/// Runs a whole page. An error names the page and the line.
pub fn run(shell: &mut Shell, page: &Page) -> Result<()> {
    page.actions.iter().try_for_each(|action| perform(shell, page, action))
}

/// Runs a page up to its clean-up.
pub fn set_up(shell: &mut Shell, page: &Page) -> Result<()> {
    let mut actions = page.actions.iter().take_while(|(_, action)| !matches!(action, Action::CleanUp));
    actions.try_for_each(|action| perform(shell, page, action))
}

fn perform(shell: &mut Shell, page: &Page, (line, action): &(usize, Action)) -> Result<()> {
    let place = format!("{}:{line}", page.path);
    match action {
        Action::Command { text, output } => {
            run_command(shell, text, output).context(place)?;
            print!("$ {text}\n{}", shell.output());
        }
        Action::Hidden(script) => {
            let code = shell.run(script).context(place.clone())?;
            ensure!(code == 0, "{place}: the hidden step failed:\n{}", shell.output());
        }
        Action::File { path, text } => shell.write(path, text),
        Action::Continue(path) => set_up(shell, &Page::load(path))?,
        Action::CleanUp => {}
        Action::Untested => bail!("{place}: this block is not tested; docs/internals/testing.md lists the markup"),
    }
    Ok(())
}

fn run_command(shell: &mut Shell, text: &str, shown: &str) -> Result<()> {
    let expected = text.split_once("  # exit code ").map_or(Ok(0), |(_, code)| code.parse())?;
    let command = without_comment(text);
    let script = NOT_RUN.iter().find(|(listed, _)| *listed == command).map_or(command, |(_, check)| check);
    let script = &on_hosts(text, pasted(shell, script)?);
    let in_background = command.ends_with('&');
    let may_wait = !shown.is_empty() && (in_background || is_query(command));
    let deadline = Instant::now() + STATE_TIMEOUT;
    let mut code = shell.run(script)?;
    while code != expected || !output::matches(shown, &shell.output()) {
        ensure!(
            may_wait && Instant::now() < deadline,
            "$ {command}\n--- the page shows exit code {expected} and:{shown}\n--- got exit code {code} and:\n{}",
            shell.output()
        );
        std::thread::sleep(POLL_INTERVAL);
        if !in_background {
            code = shell.run(script)?;
        }
    }
    Ok(())
}

/// Completes an invitation such as `rollcall-node-…` from earlier output. A command for a real machine, with `sudo`,
/// must have been printed as a whole.
fn pasted(shell: &Shell, command: &str) -> Result<String> {
    let Some(start) = command.split_whitespace().find_map(|word| word.strip_suffix('…')) else {
        return Ok(command.to_owned());
    };
    let complete = |output: String| {
        let rest = output.split_whitespace().find_map(|word| word.strip_prefix(start))?;
        Some(command.replace('…', rest)).filter(|line| !line.contains("sudo") || output.contains(line))
    };
    shell.outputs().find_map(complete).with_context(|| format!("no command printed `{command}`"))
}

/// Applies a comment such as `# on node-1, node-2`. See `hosts.sh`.
fn on_hosts(text: &str, script: String) -> String {
    let Some((_, hosts)) = text.split_once("  # on ") else { return script };
    hosts.split(", ").map(|host| format!("on {host} '{}'\n", script.replace('\'', r"'\''"))).collect()
}

/// Many errors share the exit codes 1 and 2, so the code alone does not show which one has occurred.
#[test]
fn each_failing_command_shows_its_error() {
    let scenarios = crate::tree::files("jepsen/tests/manual").into_iter().filter(|path| path.ends_with(".md"));
    for page in scenarios.map(|path| Page::load(&path)).chain(Page::manual()) {
        for (line, action) in page.actions.iter().chain(&page.packaged_actions) {
            let Action::Command { text, output } = action else { continue };
            let fails = matches!(text.split_once("  # exit code "), Some((_, "1" | "2")));
            assert!(!fails || !output::matches(output, ""), "{}:{line}: show a part of the error", page.path);
        }
    }
}

#[test]
#[ignore = "needs root and the manual's tools"]
fn broken_example_fails_with_its_line() {
    let mut shell = Shell::start();
    let mut run_block = |block| run(&mut shell, &Page::parse("page.md", &format!("```console\n{block}\n```\n")));
    run_block("$ rollcall --version\nrollcall\n$ rollcall --no-such-option  # exit code 2").unwrap();
    for block in [
        "$ rollcall --no-such-option",
        "$ rollcall node list --timeout 100ms",
        "$ rollcall --version\nother output",
        "$ rollcall --version  # exit code 1",
        "$ rollcall --no-such-option | cat",
        "$ for option in --no-such-option --version; do rollcall $option; done",
        "$ echo 'no closing quote",
    ] {
        assert_eq!(run_block(block).expect_err(block).to_string(), "page.md:2");
    }
}

#[test]
#[ignore = "needs root and the manual's tools"]
fn commands_outside_console_blocks_are_rejected() {
    let mut shell = Shell::start();
    for source in ["```sh\ntrue\n```", "```text\n$ true\n```", "```console\ntrue\n```", "    true"] {
        let error = run(&mut shell, &Page::parse("page.md", source)).expect_err(source);
        assert!(error.to_string().contains("not tested"), "{error}");
    }
}
