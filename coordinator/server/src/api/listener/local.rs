//! The local socket, on which root and the peer's user are admins.

use std::fs::{self, Permissions};
use std::io;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

use axum::serve::Listener;
use futures::Stream;
use rollcall_tls::{Error, files};
use tokio::net::UnixListener;

use crate::consensus::tls::{Connection, ConnectionInfo, Transport};

/// A listening socket. Dropping it removes its file.
pub struct LocalSocket {
    listener: UnixListener,
    path: PathBuf,
}

impl LocalSocket {
    /// The caller must have locked `data_dir`, so an existing socket is that of a dead process.
    pub fn bind(data_dir: &Path) -> Result<Self, Error> {
        let path = files::local_socket(data_dir);
        if let Some(folder) = path.parent().filter(|folder| !folder.exists()) {
            files::create_private_folder(folder)?;
        }
        let _ = fs::remove_file(&path);
        let restrict = |listener| fs::set_permissions(&path, Permissions::from_mode(0o600)).map(|()| listener);
        match UnixListener::bind(&path).and_then(restrict) {
            Ok(listener) => Ok(Self { listener, path }),
            Err(error) => Err(Error::File { path, error }),
        }
    }

    pub fn into_stream(self) -> impl Stream<Item = io::Result<Connection>> + Send {
        futures::stream::unfold(self, |mut socket| async move { Some((Ok(socket.accept().await), socket)) })
    }

    async fn accept(&mut self) -> Connection {
        loop {
            let (stream, _) = Listener::accept(&mut self.listener).await;
            // Another user could have connected before the mode was set.
            if stream.peer_cred().is_ok_and(|caller| [0, rustix::process::geteuid().as_raw()].contains(&caller.uid())) {
                return Connection::new(stream, ConnectionInfo::new(None, Transport::Local));
            }
        }
    }
}

impl Drop for LocalSocket {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}
