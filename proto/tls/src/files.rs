//! Files and folders that only their owner may access.

use std::fs::{self, DirBuilder, File};
use std::io::{self, Read as _};
use std::os::unix::fs::{DirBuilderExt as _, MetadataExt as _, fchown, lchown};
use std::path::{Path, PathBuf};

use rollcall_os::{AtomicWriter, folder_of, sync_folder};

use crate::Error;

/// BOUND: a key, a chain or an invitation.
const MAX_FILE_BYTES: u64 = 256 << 10;

/// BOUND: `sun_path` holds 108 bytes, including the terminator.
const MAX_SOCKET_PATH_BYTES: usize = 107;

/// The path of the local socket of the peer whose data folder is `data_dir`.
#[must_use]
pub fn local_socket(data_dir: &Path) -> PathBuf {
    let socket = fs::canonicalize(data_dir).unwrap_or_else(|_| data_dir.to_owned()).join("admin.sock");
    let bytes = socket.as_os_str().as_encoded_bytes();
    if bytes.len() <= MAX_SOCKET_PATH_BYTES {
        return socket;
    }
    format!("/run/rollcall/{}.sock", data_encoding::HEXLOWER.encode(&crate::sha256(bytes)[..8])).into()
}

/// Creates a folder with mode 0700, or checks the mode of an existing one.
pub fn create_private_folder(path: &Path) -> Result<(), Error> {
    create_folder(path, inherited_owner)?;
    check_private(path)
}

/// Creates a folder with mode 0700 for [`write_for_caller`], unless it exists.
pub fn create_folder_for_caller(path: &Path) -> Result<(), Error> {
    create_folder(path, sudo_owner)
}

fn create_folder(path: &Path, owner: Owner) -> Result<(), Error> {
    let create = || {
        DirBuilder::new().recursive(true).mode(0o700).create(path)?;
        lchown(path, owner(path, &path.metadata()?)?, None)?;
        sync_folder(folder_of(path))
    };
    if path.exists() { Ok(()) } else { create().map_err(failed(path)) }
}

/// Refuses a file or folder that others can access.
pub fn check_private(path: &Path) -> Result<(), Error> {
    let metadata = path.metadata().map_err(failed(path))?;
    let (found, wanted) = (metadata.mode() & 0o777, if metadata.is_dir() { 0o700 } else { 0o600 });
    if found & 0o077 == 0 { Ok(()) } else { Err(Error::Permissions { path: path.to_owned(), found, wanted }) }
}

/// Reads a small text file. Returns `None` if it doesn't exist.
pub fn read(path: &Path) -> Result<Option<String>, Error> {
    match File::open(path).and_then(read_text) {
        Ok(text) => Ok(Some(text)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(failed(path)(error)),
    }
}

/// Like [`read`], but refuses a file that others can access.
pub fn read_private(path: &Path) -> Result<Option<String>, Error> {
    read(path)?.map(|text| check_private(path).map(|()| text)).transpose()
}

/// Replaces a file atomically and durably, with mode 0600. Root gives it to the owner of the folder, so use it only
/// in a folder of credentials or a data folder.
pub fn write_private(path: &Path, text: &str) -> Result<(), Error> {
    write(path, text, inherited_owner)
}

/// Like [`write_private`], for a path that the caller has named. The file belongs to the caller; see [`give_to_caller`].
pub fn write_for_caller(path: &Path, text: &str) -> Result<(), Error> {
    write(path, text, sudo_owner)
}

/// Gives a file that root has created at `path` to the user who ran `sudo`, if the folder is that user's. Otherwise
/// the file stays its creator's.
pub fn give_to_caller(file: &File, path: &Path) -> io::Result<()> {
    sudo_owner(path, &file.metadata()?)?.map_or(Ok(()), |owner| fchown(file, Some(owner), None))
}

/// The id of the user who ran this program through `sudo`.
#[must_use]
pub fn sudo_user() -> Option<u32> {
    std::env::var("SUDO_UID").ok()?.parse().ok()
}

fn write(path: &Path, text: &str, owner: Owner) -> Result<(), Error> {
    let write = || {
        if path.metadata().is_ok_and(|existing| !existing.is_file()) {
            return Err(io::Error::other("it isn't a regular file"));
        }
        // Several commands may write the same file at once.
        let name = format!(".tmp{}", data_encoding::HEXLOWER.encode(&crate::random_bytes()));
        let writer = AtomicWriter::new(path, folder_of(path).join(name)).mode(0o600);
        writer.write_after(|file| fchown(file, owner(path, &file.metadata()?)?, None), text.as_bytes())
    };
    write().map_err(failed(path))
}

/// Reads text as an editor or a shell saves it: UTF-8, or UTF-16 with a byte order mark. Invalid bytes become U+FFFD, which
/// may stand in a comment or around an invitation, but in no valid key.
pub(crate) fn read_text(source: impl io::Read) -> io::Result<String> {
    let mut bytes = Vec::new();
    if source.take(MAX_FILE_BYTES + 1).read_to_end(&mut bytes)? as u64 > MAX_FILE_BYTES {
        return Err(io::Error::other(format!("it is larger than {} KiB", MAX_FILE_BYTES >> 10)));
    }
    Ok(encoding_rs::UTF_8.decode(&bytes).0.into_owned())
}

/// Chooses the owner of what was just created at a path. `None` keeps its creator.
type Owner = fn(&Path, &fs::Metadata) -> io::Result<Option<u32>>;

fn sudo_owner(path: &Path, created: &fs::Metadata) -> io::Result<Option<u32>> {
    Ok(inherited_owner(path, created)?.filter(|owner| Some(*owner) == sudo_user()))
}

/// What root creates under `sudo` must belong to the owner of the folder, or the service could not read it.
fn inherited_owner(path: &Path, created: &fs::Metadata) -> io::Result<Option<u32>> {
    let owner = folder_of(path).metadata()?.uid();
    Ok((created.uid() == 0 && owner != 0).then_some(owner))
}

fn failed(path: &Path) -> impl Fn(io::Error) -> Error {
    move |error| Error::File { path: path.to_owned(), error }
}
