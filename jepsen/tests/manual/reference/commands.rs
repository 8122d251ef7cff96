//! The reference of commands: each `--help`, as the packages ship it.

use std::process::Command;

use rollcall_harness::binaries::Binaries;

use crate::tree;

#[test]
fn commands_are_current() {
    let body = ["rollcall", "rollcall-node", "rollcall-coordinator"].map(help_sections).concat();
    super::keep("commands", "Commands", &body);
}

fn help_sections(name: &str) -> String {
    let output = Command::new("bash")
        .args(["-ec", r#". scripts/package.d/command-reference.sh; print_command_reference "$@""#, "bash", name])
        .arg(Binaries::find().unwrap().other(name).unwrap())
        .current_dir(tree::root())
        // The help shows the values of variables, and wraps at `COLUMNS`.
        .env_clear()
        .env("PATH", std::env::var_os("PATH").unwrap())
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let page = String::from_utf8(output.stdout).unwrap();
    page[page.find("\n## ").unwrap()..].lines().flat_map(|line| [line.trim_end(), "\n"]).collect()
}
