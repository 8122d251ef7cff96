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
    let out = PathBuf::from(env::var("OUT_DIR")?);
    // Comments live in the set's source info; reflection needs none of them, and they are a third of its size.
    let mut slim = descriptors.clone();
    for file in &mut slim.file {
        file.source_code_info = None;
    }
    std::fs::write(out.join("rollcall_descriptor.bin"), prost_encode(&slim))?;
    with_released_traits(tonic_prost_build::configure()).codec_path("crate::GrowingCodec").compile_fds(descriptors)?;
    let generated = out.join("rollcall.v1.rs");
    std::fs::write(&generated, with_shared_unary_calls(&std::fs::read_to_string(&generated)?))?;
    Ok(())
}

/// Sends each unary method through `src/unary.rs`. tonic's generator has no option for that.
fn with_shared_unary_calls(code: &str) -> String {
    const CODEC: &str = "crate::GrowingCodec::default()";
    const CALLS: [(&str, &str); 2] = [
        ("grpc.unary(method, req)", "crate::unary::serve(&mut grpc, method, req)"),
        ("self.inner.unary(req, path, codec)", "crate::unary::call(&mut self.inner, req, path, codec)"),
    ];
    for (generated, _) in CALLS {
        assert!(code.contains(generated), "tonic no longer generates `{generated}`");
    }
    // Each method creates its codec, and then makes its call.
    let mut parts = code.split(CODEC);
    let mut rewritten = parts.next().unwrap_or_default().to_owned();
    for method in parts {
        rewritten += &match CALLS.into_iter().find(|(generated, _)| method.contains(generated)) {
            Some((generated, shared)) => format!("crate::unary::Untyped{}", method.replace(generated, shared)),
            None => format!("{CODEC}{method}"),
        };
    }
    rewritten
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
