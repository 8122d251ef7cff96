//! Chooses the peers and the credentials from the options and the stored contexts.
//!
//! In order of precedence: `--local`, `--key`, `--context`, the context that the endpoints belong to, the current context.

use std::path::{Path, PathBuf};

use rollcall_ident::Endpoint;
use rollcall_tls::{Chain, Connector, Invitation, InvitationKind, Pinned, PrivateKey, files};
use tonic::metadata::AsciiMetadataValue;

use crate::input::contexts::{Context, ContextName, Contexts};
use crate::input::failure::Failure;

/// How the client connects and proves who it is.
#[derive(Debug, Clone)]
pub enum Transport {
    /// Without TLS, to an open cluster.
    Plain,
    /// Through a peer's local socket.
    Local(PathBuf),
    /// By TLS, with given files or with a bearer key as the `authorization` header.
    Key(Connector, Option<AsciiMetadataValue>),
    /// By TLS, as a person who has logged in.
    Context(Context),
    /// With the context whose cluster is at the address, or without TLS if there is none.
    Discover(Vec<Context>),
    /// The credentials can't be used. Only commands that call a peer fail.
    Unusable(String),
}

/// The settings that select a transport.
pub struct TransportOptions {
    pub local: Option<PathBuf>,
    pub context: Option<ContextName>,
    pub ca: Option<PathBuf>,
    pub cert: Option<PathBuf>,
    /// A file, or the text of a bearer key.
    pub key: Option<PathBuf>,
}

impl Transport {
    /// Returns the transport and the endpoints that come with its credentials.
    pub fn choose(options: &TransportOptions, given: &[Endpoint]) -> (Self, Vec<Endpoint>) {
        options.choose(given).unwrap_or_else(|failure| {
            let message = if let Failure::Usage(message) = failure { message } else { failure.to_string() };
            (Self::Unusable(message), Vec::new())
        })
    }

    pub fn local(data_dir: &Path) -> Self {
        Self::Local(files::local_socket(data_dir))
    }
}

impl TransportOptions {
    fn choose(&self, given: &[Endpoint]) -> Result<(Transport, Vec<Endpoint>), Failure> {
        let usage = |text: &str| Err(Failure::Usage(text.to_owned()));
        if let Some(data_dir) = &self.local {
            return Ok((Transport::local(data_dir), Vec::new()));
        }
        match (&self.key, &self.cert, &self.ca) {
            (Some(key), Some(cert), ca) => Ok((certificate_files(key, cert, ca.as_deref())?, Vec::new())),
            (Some(key), None, ca) => bearer_key(key, ca.as_deref()),
            (None, Some(_), _) => usage("--cert: the certificate's key is missing; add --key FILE"),
            (None, None, Some(_)) => usage("--ca needs --cert and --key; or leave it out and run `rollcall login`"),
            (None, None, None) => self.choose_context(given),
        }
    }

    fn choose_context(&self, given: &[Endpoint]) -> Result<(Transport, Vec<Endpoint>), Failure> {
        let all = Contexts::locate().map(|contexts| contexts.all()).unwrap_or_default();
        let context = match &self.context {
            Some(name) => Contexts::locate()?.existing(name)?,
            None if all.is_empty() => return Ok((Transport::Plain, Vec::new())),
            None if given.is_empty() => {
                let contexts = Contexts::locate()?;
                let unset = || Failure::Usage("no context is current; run `rollcall context use NAME`".to_owned());
                contexts.named(&contexts.current().ok_or_else(unset)?)
            }
            None => match all.iter().find(|context| context.addresses().iter().any(|known| given.contains(known))) {
                Some(context) => context.clone(),
                None => return Ok((Transport::Discover(all), Vec::new())),
            },
        };
        let endpoints = context.endpoints();
        Ok((Transport::Context(context), endpoints))
    }
}

/// Returns the value of `--key` if it is a secret and not a file name.
pub fn inline_secret(key: &Path) -> Option<&str> {
    let is_secret = |text: &&str| !text.contains(['/', '.']) && text.to_ascii_lowercase().contains("rollcall-");
    key.to_str().filter(|text| is_secret(text) && !key.exists())
}

fn bearer_key(key: &Path, ca: Option<&Path>) -> Result<(Transport, Vec<Endpoint>), Failure> {
    let text = inline_secret(key).map_or_else(|| read_key(key), |text| Ok(text.to_owned()))?;
    let wrong = |problem: &dyn std::fmt::Display| Failure::Usage(format!("--key (ROLLCALL_KEY): {problem}"));
    if text.contains("PRIVATE KEY") {
        return Err(wrong(&"a private key needs its certificate; add --cert FILE"));
    }
    let key = Invitation::parse_as(InvitationKind::Key, &text).map_err(|error| wrong(&error))?;
    let pin = ca.map(read_chain).transpose()?.map_or(key.pin, |ca| ca.first().key_id);
    let mut header: AsciiMetadataValue = format!("Bearer {}", key.reveal()).parse().map_err(Failure::failed)?;
    header.set_sensitive(true);
    let transport = Transport::Key(Connector::new(Pinned { pin, peer_time: None }, None)?, Some(header));
    Ok((transport, Endpoint::parse_list(&key.endpoints).map_err(|error| wrong(&error))?))
}

fn certificate_files(key: &Path, cert: &Path, ca: Option<&Path>) -> Result<Transport, Failure> {
    let key = PrivateKey::from_pem(&read_key(key)?).map_err(|error| Failure::Usage(format!("--key: {error}")))?;
    let chain = read_chain(cert)?;
    if chain.first().key_id != key.id() {
        return Err(Failure::Usage(format!(
            "--key doesn't belong to {}; pass the key.pem that came with it",
            cert.display()
        )));
    }
    let authority = ca.map(read_chain).transpose()?;
    let authority = authority.as_ref().map(Chain::first).or(chain.issuers().first());
    let pin =
        authority.ok_or_else(|| Failure::Usage("--ca is missing; `rollcall cluster ca` prints it".to_owned()))?.key_id;
    Ok(Transport::Key(Connector::new(Pinned { pin, peer_time: None }, Some((&key, &chain)))?, None))
}

/// The error never quotes a missing path, because it may be a mistyped secret.
fn read_key(path: &Path) -> Result<String, Failure> {
    let text = if path.exists() { files::read_private(path)? } else { None };
    text.ok_or_else(|| {
        Failure::Usage(
            "--key (ROLLCALL_KEY) is neither an existing file nor a key from `rollcall key create`".to_owned(),
        )
    })
}

fn read_chain(path: &Path) -> Result<Chain, Failure> {
    let pem = files::read(path)?.ok_or_else(|| Failure::Usage(format!("{} doesn't exist", path.display())))?;
    Chain::from_pem(&pem).map_err(|error| Failure::Usage(format!("{}: {error}", path.display())))
}
