//! Compiles the .proto files without a `protoc` on the machine.

use std::env;
use std::error::Error;
use std::path::PathBuf;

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
    tonic_prost_build::configure().codec_path("crate::GrowingCodec").compile_fds(descriptors)?;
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

fn prost_encode(set: &prost_types::FileDescriptorSet) -> Vec<u8> {
    use prost::Message as _;
    set.encode_to_vec()
}
