//! Runs the system tools that inject faults.

use std::process::Command;

use anyhow::{Context, Result, bail};

/// Runs a command and returns its stdout. If the tool is missing, the error names its package.
pub fn run(command: &[&str]) -> Result<String> {
    let (program, arguments) = command.split_first().context("no program")?;
    let output = Command::new(program)
        .args(arguments)
        .output()
        .with_context(|| format!("can't start {program}: {} (scripts/jepsen does it)", advice(program)))?;
    if !output.status.success() {
        bail!("{}: {}", command.join(" "), String::from_utf8_lossy(&output.stderr).trim());
    }
    Ok(String::from_utf8_lossy(&output.stdout).into_owned())
}

fn advice(program: &str) -> &'static str {
    match program {
        "iptables" => "apt-get install iptables",
        "tc" | "ip" => "apt-get install iproute2",
        _ => "apt-get install util-linux",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn errors_name_the_command_or_its_package() {
        let error = run(&["nsenter", "--no-such-option"]).unwrap_err().to_string();
        assert!(error.starts_with("nsenter --no-such-option: "), "{error}");
        assert!(run(&["no-such-program"]).unwrap_err().to_string().contains("apt-get install"));
    }
}
