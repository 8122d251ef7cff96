//! Opens a log file safely, and reads its lines as it grows.

use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileExt as _, MetadataExt as _};
use std::path::Path;

use jiff::Timestamp;
use rustix::fs::{Mode, OFlags};

use super::Emit;
use crate::tools::logs::Entry;

/// BOUND: the part of a line that is kept. It exceeds what is shown, so that the cut hides no secret from the masking.
const LINE_BYTES: usize = 16 << 10;

/// BOUND: one read.
pub(super) const BLOCK_BYTES: usize = 64 << 10;

/// What to do about symbolic links in a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Links {
    Follow,
    Refuse,
}

/// A regular file, and how far it is read.
pub(super) struct OpenFile {
    pub file: File,
    pub offset: u64,
    /// The device and the inode.
    identity: (u64, u64),
    /// The line that has not ended yet.
    line: Vec<u8>,
}

impl OpenFile {
    pub fn open(path: &Path, links: Links) -> io::Result<Self> {
        // `O_PATH` neither waits for a named pipe nor touches a device.
        let found = File::from(rustix::fs::open(path, OFlags::PATH | OFlags::CLOEXEC, Mode::empty())?);
        let handle = format!("/proc/self/fd/{}", found.as_raw_fd());
        let metadata = found.metadata()?;
        if !metadata.is_file() {
            return Err(io::Error::other("it is no regular file"));
        }
        if links == Links::Refuse && (fs::read_link(&handle)? != path || metadata.nlink() > 1) {
            let is_just_rotated = metadata.nlink() <= 1 && path.canonicalize()? == path;
            let refusal = io::Error::other("root follows no link to a log; name the file's real path");
            return Err(if is_just_rotated { io::ErrorKind::NotFound.into() } else { refusal });
        }
        Ok(Self { file: File::open(handle)?, offset: 0, identity: (metadata.dev(), metadata.ino()), line: Vec::new() })
    }

    pub fn is_same_as(&self, other: &Self) -> bool {
        self.identity == other.identity
    }

    pub fn modified_at(&self) -> io::Result<Timestamp> {
        Timestamp::try_from(self.file.metadata()?.modified()?).map_err(io::Error::other)
    }

    /// Reads the whole lines up to the present end. It starts anew if the file has shrunk.
    pub fn read_lines(&mut self, emit: Emit) -> io::Result<()> {
        let length = self.file.metadata()?.len();
        if length < self.offset {
            self.end_line(emit)?;
            self.offset = 0;
        }
        let mut block = vec![0; BLOCK_BYTES];
        while self.offset < length {
            let byte_count = self.file.read_at(&mut block, self.offset)?;
            if byte_count == 0 {
                break;
            }
            self.offset += byte_count as u64;
            for part in block[..byte_count].split_inclusive(|byte| *byte == b'\n') {
                self.line.extend_from_slice(&part[..part.len().min(LINE_BYTES - self.line.len())]);
                if part.ends_with(b"\n") {
                    self.end_line(emit)?;
                }
            }
        }
        Ok(())
    }

    /// Emits the line that has begun, if there is one.
    pub fn end_line(&mut self, emit: Emit) -> io::Result<()> {
        if self.line.is_empty() {
            return Ok(());
        }
        let text = String::from_utf8_lossy(&self.line).trim_end_matches(['\n', '\r']).to_owned();
        self.line.clear();
        emit(Entry::Line { text, at: None })
    }
}
