//! Finds the first line to show, by searching a log from its end.

use std::io;
use std::os::unix::fs::FileExt as _;

use jiff::tz::TimeZone;
use jiff::{SignedDuration, Timestamp};

use super::Emit;
use super::line_time::{HEAD_BYTES, time_of_line};
use super::open_file::{BLOCK_BYTES, OpenFile};
use crate::tools::logs::{Entry, Extent, StartMark};

/// BOUND: how far the search goes back in a file.
const SEARCH_BYTES: u64 = 16 << 20;

/// The times of files lag behind the clock by up to this much.
const FILE_TIME_LAG: SignedDuration = SignedDuration::from_secs(1);

/// Moves each file, the newest first, to its first line within the extent.
pub(super) fn skip_to_extent<'a>(
    files: impl Iterator<Item = &'a mut OpenFile>,
    extent: Extent,
    emit: Emit,
) -> io::Result<()> {
    let mut search = Search {
        lines_left: extent.line_count.map_or(u64::MAX, u64::from),
        since: extent.since.map(|since| (since, TimeZone::system())),
        has_line: false,
        has_time: false,
    };
    for file in files {
        file.offset = file.file.metadata()?.len();
        let modified_at = file.modified_at()?;
        if extent.since.is_none_or(|since| modified_at >= since) && !search.move_back(file)? {
            emit(Entry::Note(format!("only its last {} MiB are read", SEARCH_BYTES >> 20)))?;
        }
    }
    if extent.since.is_some() && search.has_line && !search.has_time {
        emit(Entry::Note("its lines carry no time, so some may be older".to_owned()))?;
    }
    Ok(())
}

/// Moves each file, the newest first, past what was written before `start`.
pub(super) fn skip_to_start<'a>(files: impl Iterator<Item = &'a mut OpenFile>, start: &StartMark) -> io::Result<()> {
    let mut is_past_mark = false;
    for file in files {
        let metadata = file.file.metadata()?;
        let marked = start.offset_in(&metadata);
        let is_old = is_past_mark || start.at.duration_since(file.modified_at()?) > FILE_TIME_LAG;
        file.offset = file.offset.max(marked.unwrap_or(if is_old { metadata.len() } else { 0 }));
        is_past_mark |= marked.is_some();
    }
    Ok(())
}

struct Search {
    lines_left: u64,
    since: Option<(Timestamp, TimeZone)>,
    has_line: bool,
    has_time: bool,
}

impl Search {
    /// Lowers the file's offset line by line. Returns `false` if it has reached the limit of the search.
    fn move_back(&mut self, file: &mut OpenFile) -> io::Result<bool> {
        let length = file.offset;
        let limit = length.saturating_sub(SEARCH_BYTES);
        // A line without a time belongs to the one above it.
        let mut oldest_timed = length;
        // A message may mention an old date, so a line that is too old ends the search only if the one above it is too.
        let mut is_after_old_line = false;
        let mut end = length;
        while end > limit && self.lines_left > 0 {
            let start = end.saturating_sub(BLOCK_BYTES as u64).max(limit);
            let mut block = vec![0; BLOCK_BYTES + HEAD_BYTES];
            let byte_count = file.file.read_at(&mut block, start)?;
            block.truncate(byte_count);
            let after_breaks = (1..=byte_count.min((end - start) as usize)).rev().filter(|at| block[at - 1] == b'\n');
            for at in after_breaks.chain((start == 0).then_some(0)).filter(|at| start + (*at as u64) < length) {
                if let Some((since, zone)) = &self.since
                    && let Some(time) = time_of_line(&block[at..], zone)
                {
                    self.has_time = true;
                    if time < *since && is_after_old_line {
                        self.lines_left = 0;
                        break;
                    }
                    is_after_old_line = time < *since;
                    if !is_after_old_line {
                        oldest_timed = start + at as u64;
                    }
                }
                self.has_line = true;
                file.offset = start + at as u64;
                self.lines_left -= 1;
                if self.lines_left == 0 {
                    break;
                }
            }
            end = start;
        }
        if is_after_old_line {
            (file.offset, self.lines_left) = (oldest_timed, 0);
        }
        let is_complete = limit == 0 || self.lines_left == 0;
        if !is_complete {
            self.lines_left = 0;
        }
        Ok(is_complete)
    }
}
