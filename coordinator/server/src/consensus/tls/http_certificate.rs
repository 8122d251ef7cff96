//! The operator's own certificate for the HTTP port.

use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex};

use rollcall_tls::{Chain, Error, UnixTime, files, provider};
use rustls::ServerConfig;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};

use crate::host::mutex::lock;

/// The TLS config of the HTTP port. It asks for no client certificate, for which a browser would open a dialog.
pub fn https_config(
    chain: Vec<CertificateDer<'static>>,
    key: PrivateKeyDer<'static>,
) -> Result<Arc<ServerConfig>, rustls::Error> {
    let builder = ServerConfig::builder_with_provider(provider()).with_safe_default_protocol_versions()?;
    let mut config = builder.with_no_client_auth().with_single_cert(chain, key)?;
    config.alpn_protocols = vec![b"http/1.1".to_vec()];
    Ok(Arc::new(config))
}

/// A file's inode, size and change time.
type FileVersion = Option<(u64, u64, i64, i64)>;

/// A certificate file and its key file.
pub struct HttpCertificate {
    certificate: PathBuf,
    key: PathBuf,
    loaded: Mutex<Loaded>,
}

struct Loaded {
    versions: [FileVersion; 2],
    served: Served,
}

/// The certificate in use.
#[derive(Clone)]
pub struct Served {
    pub config: Arc<ServerConfig>,
    pub expires_at: UnixTime,
}

impl HttpCertificate {
    pub fn load(certificate: PathBuf, key: PathBuf) -> Result<Self, Error> {
        let loaded = Loaded { versions: [version(&certificate), version(&key)], served: read(&certificate, &key)? };
        Ok(Self { certificate, key, loaded: Mutex::new(loaded) })
    }

    /// Reads the files again if they have changed. While they are unusable, the last certificate stays in use.
    pub fn current(&self) -> Served {
        let mut loaded = lock(&self.loaded);
        let versions = [version(&self.certificate), version(&self.key)];
        if std::mem::replace(&mut loaded.versions, versions) != versions {
            match read(&self.certificate, &self.key) {
                Ok(served) => {
                    tracing::info!("reloaded the HTTP port's certificate");
                    loaded.served = served;
                }
                Err(error) => tracing::warn!(%error, "the HTTP port keeps its previous certificate"),
            }
        }
        loaded.served.clone()
    }
}

fn version(path: &Path) -> FileVersion {
    path.metadata().ok().map(|file| (file.ino(), file.size(), file.ctime(), file.ctime_nsec()))
}

fn read(certificate: &Path, key: &Path) -> Result<Served, Error> {
    let unusable = |path: &Path, problem: &str| Error::Credentials {
        path: path.to_owned(),
        problem: problem.to_owned(),
        remedy: "correct `http_cert` and `http_key`".to_owned(),
    };
    let chain = files::read(certificate)?.ok_or_else(|| unusable(certificate, "it doesn't exist"))?;
    let chain = Chain::from_pem(&chain).map_err(|error| unusable(certificate, &error.to_string()))?;
    let pem = files::read_private(key)?.ok_or_else(|| unusable(key, "it doesn't exist"))?;
    let der = PrivateKeyDer::from_pem_slice(pem.as_bytes())
        .map_err(|_| unusable(key, "it isn't an unencrypted private key in PEM format"))?;
    https_config(chain.to_der(), der).map(|config| Served { config, expires_at: chain.first().not_after }).map_err(
        |error| match error {
            rustls::Error::InconsistentKeys(_) => unusable(key, &Error::KeyMismatch.to_string()),
            error => unusable(key, &error.to_string()),
        },
    )
}
