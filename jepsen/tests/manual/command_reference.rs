//! Generates `docs/command-reference.md` from the programs' help.

use std::fmt::Write as _;

use crate::commands::help_texts;
use crate::tree;

const PAGE: &str = "docs/command-reference.md";

const OPENING: &str = "\
# Command reference

This page has the `--help` of every command. It is generated from the programs. The options that all subcommands share stand once, with
the program. [adopt, upgrade and deploy](commands.md) explains those three commands, and the
[CLI's page](../coordinator/cli/README.md) has the exit codes and the JSON.
";

fn generate() -> String {
    let mut page = OPENING.to_owned();
    for program in ["rollcall", "rollcall-node", "rollcall-coordinator"] {
        let texts = help_texts(program);
        for (name, text) in &texts {
            let is_program = name == program;
            let own: Vec<&str> = text
                .trim_end()
                .split("\n\n")
                .filter(|section| is_program || !section.starts_with("Global options"))
                .collect();
            let level = if is_program { "##" } else { "###" };
            write!(page, "\n{level} {name}\n\n```text\n{}\n```\n", own.join("\n\n")).unwrap();
        }
    }
    page.lines().flat_map(|line| [line.trim_end(), "\n"]).collect()
}

#[test]
fn command_reference_is_current() {
    let generated = generate();
    if std::env::var_os("UPDATE_GOLDEN").is_some() {
        std::fs::write(tree::root().join(PAGE), &generated).unwrap();
    }
    assert!(tree::read(PAGE) == generated, "run `UPDATE_GOLDEN=1 scripts/test manual -- command_reference`");
}
