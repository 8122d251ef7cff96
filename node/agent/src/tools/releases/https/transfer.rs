//! Writes an archive to disk within the limits for rate, size and free space.

use std::fs::{self, File};
use std::io::Write;
use std::path::Path;
use std::time::{Duration, Instant};

use reqwest::Response;

use super::client::{Client, refuse_web_page};
use super::download::Download;
use super::{DownloadProblem, DownloadProgress};
use crate::tools::releases::FetchError;

/// BOUND: the bytes that are written between two pauses.
const CHUNK_BYTES: u64 = 64 << 10;

/// A download leaves this much of the disk free, because running services may write to the same disk.
const RESERVED_BYTES: u64 = 64 << 20;

/// BOUND: how much lost time a download may make up for by going faster.
const BURST: Duration = Duration::from_millis(50);

impl Download {
    /// Writes the body to the file at `offset`.
    pub(super) async fn receive(
        &self,
        client: &Client<'_>,
        mut response: Response,
        path: &Path,
        offset: u64,
    ) -> Result<(), FetchError> {
        let announced = response.content_length();
        let mut next = client.read(&mut response).await.map_err(|problem| self.failed(problem))?;
        // ORDER: a login page must not replace the part that has arrived.
        if let (0, Some(start)) = (offset, &next) {
            refuse_web_page(&response, start).map_err(|problem| self.failed(problem))?;
        }
        let mut sink = self.open_sink(path, offset, announced)?;
        while let Some(bytes) = next {
            sink.write(&bytes).await?;
            next = client.read(&mut response).await.map_err(|problem| self.failed(problem))?;
        }
        Ok(())
    }

    /// Opens the file for writing at `offset`. `announced` is the number of bytes to come, if it is known.
    pub(super) fn open_sink<'a>(
        &'a self,
        path: &'a Path,
        offset: u64,
        announced: Option<u64>,
    ) -> Result<Sink<'a>, FetchError> {
        let file = File::options().create(true).append(true).open(path).map_err(FetchError::io(path))?;
        file.set_len(offset).map_err(FetchError::io(path))?;
        self.check_size(path, offset, announced.unwrap_or(0))?;
        let throttle = Throttle { rate: self.settings.max_rate, next_at: Instant::now() };
        Ok(Sink { download: self, path, file, received: offset, total: announced.map(|more| offset + more), throttle })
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

/// The open file of a download.
pub(super) struct Sink<'a> {
    download: &'a Download,
    path: &'a Path,
    file: File,
    received: u64,
    total: Option<u64>,
    throttle: Throttle,
}

impl Sink<'_> {
    /// Appends `bytes`, publishes the progress, and waits as long as the rate demands.
    pub async fn write(&mut self, bytes: &[u8]) -> Result<(), FetchError> {
        for chunk in bytes.chunks(CHUNK_BYTES.min(self.throttle.rate / 10) as usize) {
            self.download.check_size(self.path, self.received, chunk.len() as u64)?;
            self.file.write_all(chunk).map_err(FetchError::io(self.path))?;
            self.received += chunk.len() as u64;
            let progress = DownloadProgress::Receiving { received: self.received, total: self.total };
            self.download.active.send_modify(|active| active.progress = progress);
            let delay = self.throttle.delay_after(chunk.len(), Instant::now());
            if !delay.is_zero() {
                tokio::time::sleep(delay).await;
            }
        }
        Ok(())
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
