//! Compiles the .proto files without a `protoc` on the machine.

use std::env;
use std::error::Error;
use std::path::PathBuf;

use tonic_prost_build::Builder;

/// prost derives neither `Eq` nor `Hash` for a message that contains a map or a list of messages. These were released with both,
/// or are part of a message that was.
const WITH_EQ_AND_HASH: &[&str] = &[
    "CheckUploadRequest",
    "CheckUploadResponse",
    "DownloadResponse",
    "Event",
    "Explanation",
    "Finding",
    "Follower",
    "Installation",
    "InventoryQuery",
    "KeepGoing",
    "MachineOrders",
    "MachineReport",
    "PackagePlan",
    "PatchPlan",
    "PatchQuery",
    "PlanQuery",
    "PrefetchReport",
    "PromoteResponse",
    "Report",
    "SequenceOrder",
    "SequenceReport",
    "StartedRollout",
    "TaskAccepted",
    "TaskDone",
    "TaskReport",
    "UploadHeader",
    "UploadRequest",
    "UploadResponse",
];

/// The same for oneofs.
const ONEOFS_WITH_EQ_AND_HASH: &[&str] =
    &["DownloadResponse.kind", "Report.kind", "TaskReport.event", "UploadRequest.kind"];

/// The same for messages with a map of their own. `src/hash.rs` implements their `Hash`.
const WITH_EQ: &[&str] = &["Cause", "InstalledPackage", "PackagePin", "ReleaseOffer", "StoredRelease", "VersionSet"];

fn main() -> Result<(), Box<dyn Error>> {
    let files = [
        "access",
        "agent",
        "alert",
        "assignment",
        "channel",
        "cluster",
        "common",
        "enrolment",
        "event",
        "group",
        "inventory",
        "job",
        "log",
        "machine",
        "node",
        "notification",
        "package",
        "patch",
        "rollout",
        "schedule",
        "store",
        "task",
        "upgrade",
        "view",
        "window",
    ]
    .map(|name| format!("rollcall/v1/{name}.proto"));
    println!("cargo:rerun-if-changed=rollcall");
    let descriptors = protox::compile(&files, ["."])?;
    let out = PathBuf::from(env::var("OUT_DIR")?).join("rollcall_descriptor.bin");
    // Comments live in the set's source info; reflection needs none of them, and they are a third of its size.
    let mut slim = descriptors.clone();
    for file in &mut slim.file {
        file.source_code_info = None;
    }
    std::fs::write(out, prost_encode(&slim))?;
    with_released_traits(tonic_prost_build::configure()).codec_path("crate::GrowingCodec").compile_fds(descriptors)?;
    Ok(())
}

fn with_released_traits(mut builder: Builder) -> Builder {
    for message in WITH_EQ_AND_HASH {
        builder = builder.message_attribute(format!(".rollcall.v1.{message}"), "#[derive(Eq, Hash)]");
    }
    for oneof in ONEOFS_WITH_EQ_AND_HASH {
        builder = builder.enum_attribute(format!(".rollcall.v1.{oneof}"), "#[derive(Eq, Hash)]");
    }
    for message in WITH_EQ {
        builder = builder.message_attribute(format!(".rollcall.v1.{message}"), "#[derive(Eq)]");
    }
    builder
}

fn prost_encode(set: &prost_types::FileDescriptorSet) -> Vec<u8> {
    use prost::Message as _;
    set.encode_to_vec()
}
