//! Rotates a log that the service writes directly. This applies to services started by an older agent and to machines
//! without `sh`. `output.rs` handles all others.

use std::fs::{self, File};
use std::io::{self, Read, Seek, SeekFrom};
use std::path::Path;

use crate::host::disk::append_private;

/// BOUND: above this size, the log's tail is saved and the log is truncated.
const LOG_BYTES: u64 = 8 << 20;

/// The log writer rotates the log above this size. It writes at most this much between checks, so the log stays within
/// [`LOG_BYTES`].
pub(super) const WRITER_BYTES: u64 = LOG_BYTES / 2;

/// Size of the saved tail.
const KEPT_BYTES: u64 = 1 << 20;

/// Rotates the log if it is too large. The process keeps appending to the same file.
pub(super) fn bound_log(path: &Path) {
    if fs::metadata(path).is_ok_and(|metadata| metadata.len() > LOG_BYTES)
        && let Err(error) = rotate(path)
    {
        tracing::warn!(path = %path.display(), %error, "could not rotate the service's log");
    }
}

fn rotate(path: &Path) -> io::Result<()> {
    let mut file = File::options().read(true).write(true).open(path)?;
    file.seek(SeekFrom::End(-KEPT_BYTES.cast_signed()))?;
    let mut kept = append_private(&path.with_extension("log.1"))?;
    kept.set_len(0)?;
    io::copy(&mut file.by_ref().take(KEPT_BYTES), &mut kept)?;
    file.set_len(0)
}

#[cfg(test)]
mod tests {
    use std::io::Write;

    use super::*;

    #[test]
    fn log_is_rotated_while_open_for_writing() {
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("run.log");
        let mut writer = append_private(&path).unwrap();
        let chunk = vec![b'x'; 1 << 20];
        for _ in 0..9 {
            writer.write_all(&chunk).unwrap();
        }
        bound_log(&path);
        writer.write_all(b"after").unwrap();
        assert_eq!(fs::read(&path).unwrap(), b"after");
        assert_eq!(fs::metadata(dir.path().join("run.log.1")).unwrap().len(), KEPT_BYTES);
    }
}
