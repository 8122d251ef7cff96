//! The floors of each crate that has some.

use super::Building;

/// `coordinator/rollout/src`, which ARCHITECTURE.md describes.
pub const STATE_MACHINE: Building = Building {
    floors: &["model", "rules", "apply", "derived"],
    acyclic: &[
        "rules",
        "rules/cluster",
        "rules/concerns",
        "rules/gates",
        "rules/occurrence",
        "rules/releases",
        "rules/schedule",
        "rules/unattended",
        "rules/work",
        "derived",
    ],
    exporting: &["apply"],
    top_files: &[
        "lib.rs",
        "scale_test/alerts.rs",
        "scale_test/groups.rs",
        "scale_test/meter.rs",
        "scale_test/mod.rs",
        "scale_test/offers.rs",
        "scale_test/packages.rs",
        "scale_test/pins.rs",
        "scale_test/pins.txt",
        "scale_test/tasks.rs",
        "scale_test/workloads.rs",
    ],
    frozen_folders: &["legacy", "released"],
    frozen_files: &[
        ("legacy/digests.rs", "apply"),
        ("legacy/disruptions.rs", "apply"),
        ("legacy/lock_soak.rs", "apply"),
        ("legacy/mod.rs", "apply"),
        ("legacy/occurrences.rs", "rules"),
        ("legacy/requests.rs", "model"),
        ("legacy/slow_members.rs", "apply"),
        ("legacy/step_soak.rs", "apply"),
        ("legacy/steps.rs", "apply"),
        ("legacy/wording.rs", "model"),
        ("released/commands.rs", "model"),
        ("released/convert.rs", "model"),
        ("released/mod.rs", "model"),
        ("released/policy.rs", "model"),
        ("released/records.rs", "model"),
        ("released/sections.rs", "model"),
    ],
    lower_items: &[
        ("legacy/digests.rs", "rules", &["reached_digest"]),
        ("legacy/disruptions.rs", "rules", &["cost", "reboots", "stored_scope"]),
        ("legacy/lock_soak.rs", "model", &["LockSoak"]),
        ("legacy/lock_soak.rs", "rules", &["lock_waits_for", "unhealthy_service"]),
        ("legacy/mod.rs", "model", &["Tables"]),
        ("legacy/mod.rs", "rules", &["hosts"]),
        ("legacy/step_soak.rs", "model", &["StepSoak"]),
        ("legacy/steps.rs", "rules", &["scan_steps", "sorts_by_bytes"]),
    ],
};

/// `node/agent/src`.
pub const AGENT: Building = program(&["host", "tools", "context", "service", "duties", "program"]);

/// `coordinator/server/src`.
pub const PEER: Building = program(&["host", "consensus", "messages", "duties", "api", "program"]);

/// `coordinator/cli/src`.
pub const CLI: Building = program(&["input", "display", "remote", "flows", "commands", "program"]);

/// A program has no import cycle on any floor.
const fn program(floors: &'static [&'static str]) -> Building {
    Building {
        floors,
        acyclic: floors,
        exporting: &[],
        top_files: &["lib.rs", "main.rs"],
        frozen_folders: &[],
        frozen_files: &[],
        lower_items: &[],
    }
}
