//! Checks and encrypts a new connection, and opens a stored one.

use std::sync::atomic::{AtomicUsize, Ordering};

use reqwest::Url;
use rollcall_proto::v1;
use rollcall_rollout::{Connection, SealingKeyId};
use tokio::sync::OnceCell;
use tonic::Status;

use super::api::Alertmanager;
use crate::consensus::raft::{Consensus, View};
use crate::duties::outbound::{self, Credentials, Destination, Failed, SecretHeader};
use crate::messages::convert::FieldError;

/// BOUND: the leader asks each of them in every round.
const MAX_URLS: usize = 8;

/// BOUND: the certificates are in each snapshot.
const MAX_CA_BYTES: usize = 64 << 10;

/// Builds the connection that the state stores.
///
/// # Errors
/// A field is wrong, or the peers can't store a key. No error quotes a secret.
pub async fn make_connection(
    consensus: &Consensus,
    view: &View,
    request: &v1::ConnectAlertmanagerRequest,
) -> Result<Connection, Status> {
    let v1::ConnectAlertmanagerRequest { urls, ca, client_certificate, .. } = request;
    if urls.is_empty() || urls.len() > MAX_URLS {
        return Err(FieldError::new("urls", format!("expected 1 to {MAX_URLS} URLs")).into());
    }
    if ca.len() > MAX_CA_BYTES || ca.contains("PRIVATE KEY") {
        return Err(FieldError::new(
            "ca",
            "expected only the CA's certificates, without a private key, in at most 64 KiB",
        )
        .into());
    }
    let mut connection = Connection { urls: Vec::new(), ca: ca.trim().to_owned(), sealed_header: None };
    for url in urls {
        let url = base_url(url)?;
        for (field, pem) in [("ca", &connection.ca), ("client_certificate", client_certificate)] {
            if !pem.is_empty() && !url.starts_with("https:") {
                return Err(FieldError::new(field, "has no use with a URL that begins with http://").into());
            }
        }
        Destination::parse(&url, None)?.trusting(&connection.ca)?;
        if !connection.urls.contains(&url) {
            connection.urls.push(url);
        }
    }
    let secrets = credentials_of(request)?.reveal();
    if !secrets.is_empty() {
        connection.sealed_header = Some(seal(consensus, view, &owner_of(&connection), &secrets).await?);
    }
    Ok(connection)
}

fn credentials_of(request: &v1::ConnectAlertmanagerRequest) -> Result<Credentials, FieldError> {
    let v1::ConnectAlertmanagerRequest { authorization, headers, client_certificate, client_key, .. } = request;
    let authorization = (!authorization.is_empty()).then(|| format!("authorization: {}", authorization.trim()));
    if let Some(line) = &authorization {
        SecretHeader::parse(line).map_err(|error| FieldError::new("authorization", error.problem))?;
    }
    Credentials::parse(headers.iter().chain(&authorization).map(String::as_str), client_certificate, client_key)
}

/// Takes what people copy from a browser or from another tool's config.
fn base_url(text: &str) -> Result<String, FieldError> {
    let invalid = |problem| FieldError::new("urls", problem);
    let url = Url::parse(text.trim()).ok().filter(|url| matches!(url.scheme(), "http" | "https"));
    let mut url = url.ok_or_else(|| invalid("expected a URL such as https://alertmanager.example.com:9093"))?;
    if !url.username().is_empty() || url.password().is_some() || url.query().is_some() {
        return Err(invalid("a URL is no secret, so it can't have a password or a query; use --basic-auth-file"));
    }
    url.set_fragment(None);
    let url = url.as_str().trim_end_matches('/');
    Ok(url.strip_suffix("/api/v2").unwrap_or(url).to_owned())
}

/// The credentials open only for the URLs for which an admin has given them.
fn owner_of(connection: &Connection) -> String {
    format!("alertmanager {}", connection.urls.join(" "))
}

async fn seal(
    consensus: &Consensus,
    view: &View,
    owner: &str,
    secrets: &str,
) -> Result<(SealingKeyId, Vec<u8>), Status> {
    // A retry must make the same command as the first attempt.
    if let Some((id, sealed)) = view.state.alerting().connection.as_ref().and_then(|it| it.sealed_header.as_ref())
        && let Some(key) = outbound::load_key(consensus, *id).await?
        && key.seal(owner, secrets.as_bytes()) == *sealed
    {
        return Ok((*id, sealed.clone()));
    }
    let key = outbound::new_key(consensus, view).await?;
    Ok((key.id, key.seal(owner, secrets.as_bytes())))
}

/// The Alertmanagers of a connection.
pub struct Alertmanagers {
    consensus: Consensus,
    connection: Connection,
    opened: OnceCell<Vec<Alertmanager>>,
    /// The one that has answered last.
    preferred: AtomicUsize,
}

impl Alertmanagers {
    pub fn new(consensus: Consensus, connection: Connection) -> Self {
        Self { consensus, connection, opened: OnceCell::new(), preferred: AtomicUsize::new(0) }
    }

    /// # Errors
    /// This peer lacks the key of the credentials, and no other has given it.
    pub(super) async fn all(&self) -> Result<&[Alertmanager], String> {
        self.opened.get_or_try_init(|| self.open()).await.map(Vec::as_slice)
    }

    /// Makes a call on one after the other, until one has taken it. They pass silences on to each other. Also returns
    /// whether one has failed before, which may have taken the call all the same.
    pub(super) async fn on_any<'a, T, Outcome: Future<Output = Result<T, Failed>>>(
        &'a self,
        call: impl Fn(&'a Alertmanager) -> Outcome,
    ) -> Result<(T, bool), String> {
        let mut numbered: Vec<_> = self.all().await?.iter().enumerate().collect();
        numbered.rotate_left(self.preferred.load(Ordering::Relaxed));
        let mut problems = Vec::new();
        for (index, alertmanager) in numbered {
            match call(alertmanager).await {
                Ok(value) => {
                    self.preferred.store(index, Ordering::Relaxed);
                    return Ok((value, !problems.is_empty()));
                }
                Err(failed) => problems.push(alertmanager.describe(&failed)),
            }
        }
        Err(problems.join("; "))
    }

    async fn open(&self) -> Result<Vec<Alertmanager>, String> {
        let credentials = match &self.connection.sealed_header {
            Some((id, sealed)) => {
                let key = outbound::load_key(&self.consensus, *id).await.map_err(|error| error.to_string())?;
                let text = key.and_then(|key| String::from_utf8(key.open(&owner_of(&self.connection), sealed)?).ok());
                let lacking =
                    || format!("peer {} lacks the key that decrypts the credentials", self.consensus.peer_id());
                Credentials::from_revealed(&text.ok_or_else(lacking)?).map_err(|error| error.to_string())?
            }
            None => Credentials::default(),
        };
        let open_one = |url: &String| {
            let destination = Destination::parse(url, None).and_then(|it| it.trusting(&self.connection.ca));
            destination
                .map(|destination| Alertmanager::new(url.clone(), destination.with_credentials(credentials.clone())))
                .map_err(|error| error.to_string())
        };
        self.connection.urls.iter().map(open_one).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn url_is_taken_as_people_copy_it() {
        for text in [" http://am.test:9093\r\n", "HTTP://am.test:9093/#/alerts", "http://am.test:9093/api/v2/"] {
            assert_eq!(base_url(text).unwrap(), "http://am.test:9093", "{text}");
        }
        assert_eq!(base_url("https://am.test/alertmanager/").unwrap(), "https://am.test/alertmanager");
        for text in ["am.test:9093", "https://ann:hidden@am.test", "https://am.test/?key=hidden"] {
            assert!(!base_url(text).unwrap_err().problem.contains("hidden"), "{text}");
        }
    }
}
