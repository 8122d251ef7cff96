//! Reads the script of a run. It cleans what a Windows editor has added, and refuses a file that would fail everywhere.

use std::io::Read as _;
use std::path::Path;

use encoding_rs::{Encoding, UTF_8};

use crate::display::output::print_note;
use crate::input::failure::Failure;

/// BOUND: the script enters the log.
const MAX_BYTES: usize = 64 << 10;

/// BOUND: a line end takes four times the space as CRLF in UTF-16. With one more byte, a larger file is noticed.
const MAX_FILE_BYTES: usize = 4 * MAX_BYTES + 3;

const TOO_LARGE: &str = "the file is larger than 64 KiB; `rollcall deploy` rolls out larger programs";

/// Returns the bytes that the machines run. The file stays as it is.
pub fn read(path: &Path) -> Result<Vec<u8>, Failure> {
    let refusal = |why: &str| Failure::Usage(format!("--script {}: {why}", path.display()));
    let mut saved = Vec::new();
    let read = std::fs::File::open(path).and_then(|file| file.take(MAX_FILE_BYTES as u64).read_to_end(&mut saved));
    read.map_err(|error| refusal(&error.to_string()))?;
    let (script, changes) = cleaned(saved).map_err(refusal)?;
    if !changes.is_empty() {
        print_note(&format!("{}: {}; your file is unchanged", path.display(), changes.join(", and ")));
    }
    Ok(script)
}

/// The script, and what was done to it.
fn cleaned(saved: Vec<u8>) -> Result<(Vec<u8>, Vec<&'static str>), &'static str> {
    if saved.len() == MAX_FILE_BYTES {
        return Err(TOO_LARGE);
    }
    let (mut script, mark_change) = without_mark(saved)?;
    let mut changes = Vec::from_iter(mark_change);
    let lines = || script.split_inclusive(|byte| *byte == b'\n');
    if lines().next().is_some_and(|first| first.ends_with(b"\r\n") || first.ends_with(b"\r")) {
        if lines().any(|line| line.ends_with(b"\n") != line.ends_with(b"\r\n") || line.ends_with(b"\r")) {
            return Err("only some lines end in CRLF, and a shell takes a CR as part of the command; save it with LF");
        }
        let with_lf =
            |line: &[u8]| line.strip_suffix(b"\r\n").map_or_else(|| line.to_vec(), |text| [text, b"\n"].concat());
        script = lines().flat_map(with_lf).collect();
        changes.push("changed its Windows line endings (CRLF) to LF");
    }
    match script.len() {
        0 => Err("the file is empty"),
        1..=MAX_BYTES => Ok((script, changes)),
        _ => Err(TOO_LARGE),
    }
}

/// Only UTF-16 is decoded. Another script keeps its bytes, which may be Latin-1 or end in an archive.
fn without_mark(saved: Vec<u8>) -> Result<(Vec<u8>, Option<&'static str>), &'static str> {
    let Some((encoding, mark_bytes)) = Encoding::for_bom(&saved) else { return Ok((saved, None)) };
    let rest = &saved[mark_bytes..];
    if encoding == UTF_8 {
        return Ok((rest.to_vec(), Some("removed its byte order mark (BOM)")));
    }
    let text = encoding.decode_without_bom_handling_and_without_replacement(rest).filter(|text| !text.contains('\0'));
    let text = text.ok_or("the file begins with a byte order mark (BOM), but is not valid UTF-16; save it as UTF-8")?;
    Ok((text.as_bytes().to_vec(), Some("removed its byte order mark (BOM) and converted it from UTF-16 to UTF-8")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn bytes_that_are_not_unicode_are_kept_or_refused() {
        let script = |saved: &[u8]| cleaned(saved.to_vec()).map(|(script, _)| script).ok();
        let latin_1 = b"echo caf\xe9\n";
        assert_eq!(script(latin_1), Some(latin_1.to_vec()));
        assert_eq!(script(b"\xef\xbb\xbfecho caf\xe9\n"), Some(latin_1.to_vec()));
        assert_eq!(script(b"\xfe\xff\0l\0s"), Some(b"ls".to_vec()));
        // Half a character, half a surrogate pair, and UTF-32.
        for saved in [&b"\xff\xfel\0s"[..], b"\xff\xfel\0\0\xd8", b"\xff\xfe\0\0l\0\0\0"] {
            assert_eq!(script(saved), None, "{saved:?}");
        }
    }
}
