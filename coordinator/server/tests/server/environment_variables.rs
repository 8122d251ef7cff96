//! Environment variables as unit files and shells set them.

use crate::process::{binary, started, terminate};

#[test]
fn empty_variables_count_as_unset() {
    let dir = tempfile::tempdir().unwrap();
    let empty = ["CONFIG", "ADVERTISE", "LOG", "HISTORY_REVISIONS"].map(|name| (format!("ROLLCALL_{name}"), ""));
    terminate(started(binary(dir.path()).envs(empty)).0);
}

#[test]
fn unknown_log_level_is_refused_instead_of_turning_logs_off() {
    let dir = tempfile::tempdir().unwrap();
    let complains = |level| {
        // The missing config file ends the peer after logging has started.
        let output = binary(dir.path()).env("ROLLCALL_LOG", level).args(["--config", "missing"]).output().unwrap();
        String::from_utf8_lossy(&output.stderr).contains("ROLLCALL_LOG")
    };
    assert_eq!([complains("warning"), complains("wran")], [false, true]);
}
