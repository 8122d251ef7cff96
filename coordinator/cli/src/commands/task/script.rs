//! Reads the script of a run, and refuses one that would fail on every machine.

use std::io::Read as _;
use std::path::Path;

use crate::failure::Failure;

/// BOUND: the script enters the log.
const MAX_BYTES: u64 = 64 << 10;

/// The byte order marks of UTF-8 and UTF-16.
const MARKS: [&[u8]; 3] = [b"\xef\xbb\xbf", b"\xff\xfe", b"\xfe\xff"];

/// Returns the file's bytes unchanged.
pub fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    let refusal = |why: &str| Failure::Usage(format!("--script {}: {why}", path.display()));
    let mut script = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_BYTES + 1).read_to_end(&mut script));
    read.map_err(|error| refusal(&error.to_string()))?;
    fault_of(&script).map_or(Ok(()), |fault| Err(refusal(fault)))?;
    Ok(script)
}

fn fault_of(script: &[u8]) -> Option<&'static str> {
    let first_line = script.split(|byte| *byte == b'\n').next().unwrap_or_default();
    if script.is_empty() {
        Some("the file is empty")
    } else if script.len() as u64 > MAX_BYTES {
        Some("the file is larger than 64 KiB; `rollcall deploy` rolls out larger programs")
    } else if MARKS.iter().any(|mark| script.starts_with(mark)) {
        Some("the file begins with a byte order mark (BOM), which breaks its first line; save it as UTF-8 without one")
    } else if first_line.ends_with(b"\r") {
        Some("the file has Windows line endings (CRLF), which a shell takes as part of each command; save it with LF")
    } else {
        None
    }
}
