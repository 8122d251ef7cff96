//! Lists and validates a release's entries before any of them is written.
//!
//! Entries are added in source order. A later entry replaces an earlier one with the same path.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::path::{Component, Path, PathBuf};

use crate::UnpackError;
use crate::tree::{MAX_BYTES, MAX_ENTRIES, is_closed_to_others, is_inside, link_is_inside, may_be_private};

/// The file name of a release's manifest.
pub const MANIFEST: &str = "rollcall.toml";

/// BOUND: one path or link target, as Linux limits it.
const MAX_PATH_BYTES: usize = 4_096;

/// BOUND: all paths and link targets, which are held in memory.
const MAX_NAME_BYTES: usize = 64 << 20;

/// The entry at one path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Node {
    /// A folder.
    Folder {
        /// Whether other users can't enter it.
        is_closed: bool,
    },
    /// A file.
    File(FileNode),
    /// A symbolic link.
    Link {
        /// The link's target, unresolved.
        target: PathBuf,
    },
}

/// A file that will be written.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct FileNode {
    /// The index of the source entry that holds the content.
    pub entry: usize,
    /// The file size.
    pub bytes: u64,
    /// Whether the owner's execute bit is set.
    pub is_executable: bool,
    /// Whether other users can't read it.
    pub is_private: bool,
}

impl FileNode {
    pub(crate) fn with_mode(entry: usize, bytes: u64, mode: u32) -> Self {
        let is_private = is_closed_to_others(mode, false);
        Self { entry, bytes, is_executable: mode & 0o100 != 0, is_private }
    }
}

impl Node {
    fn bytes(&self) -> u64 {
        match self {
            Self::File(file) => file.bytes,
            Self::Folder { .. } | Self::Link { .. } => 0,
        }
    }
}

/// All entries of a release.
#[derive(Debug, Default)]
pub(crate) struct Contents {
    nodes: BTreeMap<PathBuf, Node>,
    entry_count: usize,
    name_bytes: usize,
    bytes: u64,
}

impl Contents {
    /// Adds an entry.
    ///
    /// # Errors
    /// The path leads out of the release, or the entry exceeds a size limit.
    pub(crate) fn add(&mut self, path: &Path, node: Node) -> Result<(), UnpackError> {
        self.count_name(path)?;
        if let Node::Link { target } = &node {
            self.count_name(target)?;
        }
        let shown = path.display();
        if !is_inside(path) {
            return Err(UnpackError::Damaged(format!("the entry {shown} leads out of the release")));
        }
        self.entry_count += 1;
        if self.entry_count > MAX_ENTRIES {
            return Err(UnpackError::Damaged(format!("more than {MAX_ENTRIES} entries, at {shown}")));
        }
        let path = normal(path);
        self.bytes -= self.nodes.get(&path).map_or(0, Node::bytes);
        if node.bytes() > MAX_BYTES - self.bytes {
            return Err(UnpackError::Damaged(format!("more than {MAX_BYTES} bytes, at {shown}")));
        }
        self.bytes += node.bytes();
        self.nodes.insert(path, node);
        Ok(())
    }

    fn count_name(&mut self, name: &Path) -> Result<(), UnpackError> {
        let bytes = name.as_os_str().len();
        self.name_bytes += bytes;
        if bytes > MAX_PATH_BYTES {
            let start = name.to_string_lossy();
            return Err(UnpackError::Damaged(format!("the path {start:.60}… is longer than {MAX_PATH_BYTES} bytes")));
        }
        if self.name_bytes > MAX_NAME_BYTES {
            return Err(UnpackError::Damaged(format!("its paths have over {} MiB in all", MAX_NAME_BYTES >> 20)));
        }
        Ok(())
    }

    /// Adds a hard link as a copy of the entry that is currently at `target`.
    ///
    /// # Errors
    /// As for [`Self::add`], or `target` is not an earlier file or symbolic link.
    pub(crate) fn add_hard_link(&mut self, path: &Path, target: &Path) -> Result<(), UnpackError> {
        self.count_name(target)?;
        if !is_inside(target) {
            return Err(leads_out(path, target));
        }
        match self.nodes.get(&normal(target)).cloned() {
            Some(node @ (Node::File(_) | Node::Link { .. })) => self.add(path, node),
            Some(Node::Folder { .. }) | None => Err(UnpackError::Damaged(format!(
                "the hard link {} leads to {}, but no such file comes before it",
                path.display(),
                target.display()
            ))),
        }
    }

    /// Strips a single top-level folder that contains the whole release. Ignores the metadata files that macOS adds
    /// next to it.
    pub(crate) fn strip_top_folder(&mut self) {
        if self.nodes.contains_key(Path::new(MANIFEST)) {
            return;
        }
        let tops = self.nodes.keys().filter_map(|path| path.iter().next());
        let mut tops = tops.filter(|name| !is_macos_metadata(name));
        let Some(top) = tops.next().map(PathBuf::from) else { return };
        if tops.any(|other| other != top.as_os_str()) || !self.nodes.contains_key(&top.join(MANIFEST)) {
            return;
        }
        let nodes = std::mem::take(&mut self.nodes).into_iter();
        self.nodes = nodes
            .filter_map(|(path, node)| Some((path.strip_prefix(&top).ok()?.to_owned(), node)))
            .filter(|(path, _)| !path.as_os_str().is_empty())
            .collect();
    }

    /// Decides which files are private: those that other users can't read or reach.
    pub(crate) fn settle_privacy(&mut self) {
        let is_closed = |path: &Path| match self.nodes.get(path) {
            Some(Node::File(file)) => file.is_private,
            Some(Node::Folder { is_closed }) => *is_closed,
            Some(Node::Link { .. }) | None => false,
        };
        let is_private = |path: &PathBuf| may_be_private(path) && path.ancestors().any(is_closed);
        let private: Vec<bool> = self.nodes.keys().map(is_private).collect();
        for (node, is_private) in self.nodes.values_mut().zip(private) {
            if let Node::File(file) = node {
                file.is_private = is_private;
            }
        }
    }

    /// Runs the checks that need all entries.
    ///
    /// # Errors
    /// A link leads out of the release, an entry's parent is not a folder, or the manifest is missing.
    pub(crate) fn check(&self) -> Result<(), UnpackError> {
        for (path, node) in &self.nodes {
            if let Node::Link { target } = node
                && !link_is_inside(path, target)
            {
                return Err(leads_out(path, target));
            }
            let is_no_folder = |above: &&Path| !matches!(self.nodes.get(*above), None | Some(Node::Folder { .. }));
            if let Some(above) = path.ancestors().skip(1).find(is_no_folder) {
                let (path, above) = (path.display(), above.display());
                return Err(UnpackError::Damaged(format!("{path} lies below {above}, which isn't a folder")));
            }
        }
        if self.nodes.contains_key(Path::new(MANIFEST)) {
            return Ok(());
        }
        let elsewhere = self.nodes.keys().find(|path| path.file_name() == Some(OsStr::new(MANIFEST)));
        let hint = elsewhere.map(|path| format!("; {} isn't at its top", path.display())).unwrap_or_default();
        Err(UnpackError::Damaged(format!("it has no {MANIFEST}{hint}")))
    }

    /// All entries, sorted by path.
    pub(crate) fn nodes(&self) -> impl Iterator<Item = (&Path, &Node)> {
        self.nodes.iter().map(|(path, node)| (path.as_path(), node))
    }

    /// Groups the files by the source entry that holds their content.
    pub(crate) fn files_by_entry(&self) -> BTreeMap<usize, Vec<(&Path, FileNode)>> {
        let mut files: BTreeMap<usize, Vec<(&Path, FileNode)>> = BTreeMap::new();
        for (path, node) in self.nodes() {
            if let Node::File(file) = node {
                files.entry(file.entry).or_default().push((path, *file));
            }
        }
        files
    }

    /// The space that the release needs on a disk with this block size.
    pub(crate) fn bytes_on_disk(&self, block: u64) -> u64 {
        let blocks = |node: &Node| match node {
            Node::File(file) => file.bytes.div_ceil(block),
            Node::Folder { .. } => 1,
            Node::Link { .. } => 0,
        };
        self.nodes.values().map(blocks).sum::<u64>() * block
    }
}

fn leads_out(path: &Path, target: &Path) -> UnpackError {
    let (path, target) = (path.display(), target.display());
    UnpackError::Damaged(format!("the link {path} leads out of the release, to {target}"))
}

/// Removes `.` components.
fn normal(path: &Path) -> PathBuf {
    path.components().filter(|part| matches!(part, Component::Normal(_))).collect()
}

/// Whether macOS adds files of this name to folders and archives.
pub fn is_macos_metadata(name: &OsStr) -> bool {
    name.as_encoded_bytes().starts_with(b"._") || name == ".DS_Store"
}

#[cfg(test)]
mod tests {
    use super::*;

    const FOLDER: Node = Node::Folder { is_closed: false };

    fn file(entry: usize, bytes: u64) -> Node {
        Node::File(FileNode { entry, bytes, is_executable: false, is_private: false })
    }

    fn contents(paths: &[&str]) -> Contents {
        let mut contents = Contents::default();
        for (entry, path) in paths.iter().enumerate() {
            let node = if path.ends_with('/') { FOLDER } else { file(entry, 1) };
            contents.add(Path::new(path), node).unwrap();
        }
        contents
    }

    fn paths(contents: &Contents) -> Vec<String> {
        contents.nodes().map(|(path, _)| path.display().to_string()).collect()
    }

    #[test]
    fn last_entry_for_a_path_wins() {
        let mut contents = contents(&["rollcall.toml", "./data", "data"]);
        assert_eq!(paths(&contents), ["data", "rollcall.toml"]);
        assert_eq!(contents.nodes().next().unwrap().1, &file(2, 1));
        contents.add_hard_link(Path::new("data"), Path::new("data")).unwrap();
        assert_eq!(contents.nodes().next().unwrap().1, &file(2, 1), "a file that is linked to itself stays");
        contents.add_hard_link(Path::new("copy"), Path::new("data")).unwrap();
        assert_eq!(contents.files_by_entry()[&2].len(), 2);
        assert!(contents.add_hard_link(Path::new("copy"), Path::new("later")).is_err());
        assert!(contents.check().is_ok());
    }

    #[test]
    fn sizes_are_limited_and_a_replaced_file_does_not_count() {
        let mut contents = contents(&["rollcall.toml"]);
        for entry in 0..3 {
            contents.add(Path::new("large"), file(entry, MAX_BYTES - 1)).unwrap();
        }
        let error = contents.add(Path::new("one-more"), file(3, 1)).unwrap_err().to_string();
        assert!(error.contains("one-more") && error.contains(&MAX_BYTES.to_string()), "{error}");

        let mut contents = Contents::default();
        for entry in 0..MAX_ENTRIES {
            contents.add(&PathBuf::from(entry.to_string()), FOLDER).unwrap();
        }
        assert!(contents.add(Path::new("one-more"), FOLDER).is_err());
    }

    #[test]
    fn single_top_folder_is_stripped() {
        let mut on_top = contents(&["._app-1.0", "app-1.0/", "app-1.0/rollcall.toml", "app-1.0/hooks/run"]);
        on_top.strip_top_folder();
        assert_eq!(paths(&on_top), ["hooks/run", "rollcall.toml"]);

        let mut two = contents(&["app/rollcall.toml", "docs/README"]);
        two.strip_top_folder();
        assert_eq!(paths(&two), ["app/rollcall.toml", "docs/README"]);
        let error = two.check().unwrap_err().to_string();
        assert!(error.contains("app/rollcall.toml isn't at its top"), "{error}");
    }

    #[test]
    fn links_are_checked_after_stripping_the_top_folder() {
        let mut contents = contents(&["app/rollcall.toml"]);
        contents.add(Path::new("app/out"), Node::Link { target: PathBuf::from("../other") }).unwrap();
        contents.strip_top_folder();
        let error = contents.check().unwrap_err().to_string();
        assert!(error.contains("the link out leads out"), "{error}");
    }

    #[test]
    fn entry_below_a_link_is_refused() {
        let mut contents = contents(&["rollcall.toml", "lib/x"]);
        contents.add(Path::new("lib"), Node::Link { target: PathBuf::from("data") }).unwrap();
        let error = contents.check().unwrap_err().to_string();
        assert!(error.contains("lib/x lies below lib"), "{error}");
    }
}
