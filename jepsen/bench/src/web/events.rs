//! Extracts the `part` events from a stream of Server-Sent Events.

use std::io::BufRead;
use std::mem::take;

use anyhow::Result;

/// The unfinished line and event of a stream.
#[derive(Default)]
pub struct PartParser {
    line: Vec<u8>,
    is_part: bool,
    data: String,
}

impl PartParser {
    /// Takes the next bytes of the stream, and returns the data of each `part` event that they complete.
    pub fn push(&mut self, mut bytes: &[u8]) -> Result<Vec<String>> {
        let mut parts = Vec::new();
        while bytes.read_until(b'\n', &mut self.line)? > 0 && self.line.ends_with(b"\n") {
            let line = str::from_utf8(&self.line)?;
            if let Some(name) = line.strip_prefix("event:") {
                self.is_part = name.trim() == "part";
            } else if let Some(data) = line.strip_prefix("data:") {
                self.data.push_str(data.strip_prefix(' ').unwrap_or(data));
            } else if line.trim_end().is_empty() {
                parts.extend(take(&mut self.is_part).then_some(take(&mut self.data)));
            }
            self.line.clear();
        }
        Ok(parts)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_are_found_in_chunks_of_any_size() {
        let stream =
            "event: part\ndata: <p>\ndata: ü</p>\n\nevent: beat\ndata: 1\n\nevent:part\ndata:b\n\nevent: part\n";
        for size in 1..=stream.len() {
            let mut parser = PartParser::default();
            let parts: Vec<_> = stream.as_bytes().chunks(size).flat_map(|chunk| parser.push(chunk).unwrap()).collect();
            assert_eq!(parts, ["<p>\nü</p>\n", "b\n"], "chunks of {size} bytes");
        }
    }
}
