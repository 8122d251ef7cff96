//! Writes a response to disk within the limits for rate, size and free space.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::path::Path;
use std::time::{Duration, Instant};

use ureq::Body;

use super::DownloadProblem;
use super::download::Download;
use crate::package::FetchError;

/// BOUND: the size of the read buffer.
const CHUNK_BYTES: u64 = 64 << 10;

/// A download leaves this much of the disk free, because running services may write to the same disk.
const RESERVED_BYTES: u64 = 64 << 20;

/// BOUND: how much lost time a download may make up for by going faster.
const BURST: Duration = Duration::from_millis(50);

impl Download {
    /// Writes `body` to the file at `offset`.
    pub(super) fn receive(&self, body: Body, path: &Path, offset: u64) -> Result<(), FetchError> {
        let mut file = File::options().create(true).append(true).open(path).map_err(FetchError::io(path))?;
        file.set_len(offset).map_err(FetchError::io(path))?;
        self.check_size(path, offset, body.content_length().unwrap_or(0))?;
        let rate = self.settings.max_rate;
        let mut buffer = vec![0; CHUNK_BYTES.min(rate / 10) as usize];
        let (mut reader, mut length) = (body.into_reader(), offset);
        let mut throttle = Throttle { rate, next_at: Instant::now() };
        while !self.cancelled.is_cancelled() {
            let count = reader.read(&mut buffer).map_err(|error| self.failed(ureq::Error::from(error).into()))?;
            if count == 0 {
                return Ok(());
            }
            self.check_size(path, length, count as u64)?;
            file.write_all(&buffer[..count]).map_err(FetchError::io(path))?;
            length += count as u64;
            std::thread::sleep(throttle.delay_after(count, Instant::now()));
        }
        Err(self.failed(DownloadProblem::Unavailable("the download was cancelled".to_owned())))
    }

    /// Checks that a file of `length` bytes may grow by `more`. If not, frees its space.
    fn check_size(&self, path: &Path, length: u64, more: u64) -> Result<(), FetchError> {
        let disk = rustix::fs::statvfs(path).map_err(|error| FetchError::io(path)(error.into()))?;
        let total = length.saturating_add(more);
        let error = if total > self.settings.max_size {
            self.failed(DownloadProblem::TooLarge(self.settings.max_size))
        } else if more > disk.f_bavail.saturating_mul(disk.f_frsize).saturating_sub(RESERVED_BYTES) {
            let bytes = total.saturating_add(RESERVED_BYTES);
            FetchError::NoRoom { ident: self.ident.clone(), bytes, place: self.store.downloads() }
        } else {
            return Ok(());
        };
        fs::remove_file(path).map_err(FetchError::io(path))?;
        Err(error)
    }
}

/// Spaces reads so that they stay within a rate in bytes per second.
struct Throttle {
    rate: u64,
    next_at: Instant,
}

impl Throttle {
    fn delay_after(&mut self, bytes: usize, now: Instant) -> Duration {
        let start = self.next_at.max(now.checked_sub(BURST).unwrap_or(now));
        self.next_at = start + Duration::from_secs_f64(bytes as f64 / self.rate as f64);
        self.next_at.saturating_duration_since(now)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_stall_does_not_allow_a_long_burst() {
        let (start, second) = (Instant::now(), Duration::from_secs(1));
        let mut throttle = Throttle { rate: 1000, next_at: start };
        assert_eq!(throttle.delay_after(1000, start), second);
        assert_eq!(throttle.delay_after(1000, start + second), second);
        assert_eq!(throttle.delay_after(1000, start + 60 * second), second - BURST);
    }
}
