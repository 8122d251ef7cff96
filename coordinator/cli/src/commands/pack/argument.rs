//! The argument that names a pack.

use std::path::Path;

use rollcall_release::recipes::{Pack, RULES};

use crate::display::group_file;

/// Reads the name of a built-in pack or the path of a folder, and checks the pack's policy.
pub fn parse_pack(text: &str) -> Result<Pack, String> {
    let pack = Pack::parse(text)?;
    // Only a policy under its own header keeps its line numbers.
    let error_in =
        |policy: String| group_file::parse(Path::new(RULES), &(policy + "\n[group]\nname = \"any.default\"\n")).err();
    match error_in(format!("[policy]\n{}", pack.adoption_rules().policy)) {
        Some(error) => Err(error_in(policy_lines(pack.text(RULES))).unwrap_or(error).to_string()),
        None => Ok(pack),
    }
}

/// The text with each line outside `[policy]` emptied.
fn policy_lines(text: &str) -> String {
    let mut is_in_policy = false;
    let lines = text.lines().map(|line| {
        if let Some(header) = line.trim_start().strip_prefix('[') {
            is_in_policy = header.trim_start().starts_with("policy");
        }
        if is_in_policy { line } else { "" }
    });
    lines.collect::<Vec<_>>().join("\n")
}
