//! Reads the certificates that a download trusts.

use std::path::Path;

use rustls::ClientConfig;
use rustls::pki_types::CertificateDer;
use rustls::pki_types::pem::PemObject;

use super::DownloadProblem;

/// A TLS config that trusts the system's certificates and those in `ca_file`.
pub(super) fn tls_config(ca_file: Option<&Path>) -> Result<ClientConfig, DownloadProblem> {
    let mut trusted = rustls_native_certs::load_native_certs().certs;
    trusted.extend(ca_file.map(read_certificates).transpose()?.unwrap_or_default());
    Ok(rollcall_tls::web_client_config(trusted).with_no_client_auth())
}

fn read_certificates(path: &Path) -> Result<Vec<CertificateDer<'static>>, DownloadProblem> {
    let unusable = |why: String| DownloadProblem::Untrusted(format!("can't use {}: {why}", path.display()));
    let bytes = std::fs::read(path).map_err(|error| unusable(error.to_string()))?;
    let (pem, ..) = encoding_rs::UTF_8.decode(&bytes);
    match CertificateDer::pem_slice_iter(pem.as_bytes()).collect::<Result<Vec<_>, _>>() {
        Ok(certificates) if !certificates.is_empty() => Ok(certificates),
        _ => Err(unusable("it holds no valid PEM certificate".to_owned())),
    }
}
