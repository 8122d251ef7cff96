//! Says why a request got no answer. The texts are fixed, because those of the libraries can quote the URL or its host.

use std::error::Error;
use std::io;
use std::time::Duration;

use rustls::{AlertDescription, CertificateError};

pub(super) fn describe(error: &reqwest::Error, connect_timeout: Duration, timeout: Duration) -> String {
    match (error.is_timeout(), error.is_connect()) {
        (true, true) => format!("no connection is made within {:.0} s", connect_timeout.as_secs_f32()),
        (true, false) => format!("it gives no answer within {:.0} s", timeout.as_secs_f32()),
        (false, _) => known_cause(error).unwrap_or_else(|| "the connection ends without an HTTP answer".to_owned()),
    }
}

/// A failure of the connection or of TLS behind the error.
pub(super) fn known_cause(error: &(dyn Error + 'static)) -> Option<String> {
    causes(error).find_map(of_cause)
}

fn causes<'a>(error: &'a (dyn Error + 'static)) -> impl Iterator<Item = &'a (dyn Error + 'static)> {
    // `source` skips the error that an I/O error wraps.
    std::iter::successors(Some(error), |&cause| match cause.downcast_ref::<io::Error>() {
        Some(of_system) => of_system.get_ref().map(|inner| inner as _),
        None => cause.source(),
    })
}

fn of_cause(cause: &(dyn Error + 'static)) -> Option<String> {
    if let Some(error) = cause.downcast_ref() {
        return Some(of_tls(error));
    }
    if let Some(code) = cause.downcast_ref().and_then(io::Error::raw_os_error) {
        return Some(format!("the connection fails: {}", io::Error::from_raw_os_error(code)));
    }
    // The HTTP library keeps the types of these errors private.
    let text = match cause.to_string().as_str() {
        "dns error" => "its host name does not resolve",
        "tunnel error: failed to create underlying connection" => "the peer can't reach its proxy (HTTPS_PROXY)",
        "tunnel error: proxy authorization required" => "the peer's proxy (HTTPS_PROXY) asks for a password",
        text if text.starts_with("tunnel error") => "the peer's proxy (HTTPS_PROXY) does not connect to it",
        _ => return None,
    };
    Some(text.to_owned())
}

fn of_tls(error: &rustls::Error) -> String {
    use CertificateError::{
        Expired, ExpiredContext, NotValidForName, NotValidForNameContext, NotValidYet, NotValidYetContext, Other,
    };
    let text = match error {
        rustls::Error::InvalidCertificate(Expired | ExpiredContext { .. }) => "its certificate has expired",
        rustls::Error::InvalidCertificate(NotValidYet | NotValidYetContext { .. }) => {
            "its certificate is not valid yet by the peer's clock"
        }
        rustls::Error::InvalidCertificate(NotValidForNameContext { presented, .. }) if presented.is_empty() => {
            "its certificate has no subjectAltName"
        }
        // rustls has no variant for this error of its verifier.
        rustls::Error::InvalidCertificate(Other(cause)) if cause.to_string() == "UnsupportedCertVersion" => {
            "its certificate is older than X.509 version 3; make one with a subjectAltName"
        }
        rustls::Error::InvalidCertificate(NotValidForName | NotValidForNameContext { .. }) => {
            "its certificate is for another host name"
        }
        rustls::Error::InvalidCertificate(_) => "the peer's system does not trust its certificate",
        rustls::Error::InvalidMessage(_) => "it does not speak TLS on that port",
        rustls::Error::AlertReceived(AlertDescription::CertificateRequired) => "it asks for a client certificate",
        rustls::Error::AlertReceived(alert) => return format!("it ends the TLS handshake with {alert:?}"),
        _ => "the TLS handshake fails",
    };
    text.to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_mistake_of_a_certificate_is_named() {
        for (mistake, words) in [
            (CertificateError::Expired, "has expired"),
            (CertificateError::NotValidYet, "not valid yet"),
            (CertificateError::NotValidForName, "another host name"),
            (CertificateError::UnknownIssuer, "does not trust"),
        ] {
            let wrapped = io::Error::other(io::Error::other(rustls::Error::InvalidCertificate(mistake)));
            assert!(causes(&wrapped).find_map(of_cause).unwrap().contains(words), "{words}");
        }
    }
}
