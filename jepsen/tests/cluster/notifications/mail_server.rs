//! An SMTP server on loopback that records what it gets.

use std::collections::BTreeMap;
use std::io::{BufRead as _, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};

use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use rustls::{ServerConfig, ServerConnection, StreamOwned};

use super::receiver::SILENCE;
use crate::support::eventually;

/// In place of a command: the end of a mail's text.
pub const END_OF_TEXT: &str = ".";

#[derive(Default)]
struct Log {
    commands: Vec<String>,
    /// The lines of all mails.
    lines: Vec<String>,
    /// The `Message-ID` of each accepted mail, by recipient.
    mailboxes: BTreeMap<String, Vec<String>>,
    /// The replies to the commands that contain a text.
    replies: BTreeMap<String, String>,
}

#[derive(Clone)]
pub struct MailServer {
    pub port: u16,
    log: Arc<Mutex<Log>>,
    /// It offers STARTTLS with this.
    tls: Option<Arc<ServerConfig>>,
}

impl MailServer {
    pub fn plain() -> Self {
        Self::start(None)
    }

    /// Returns it with the certificate of its CA.
    pub fn with_private_ca() -> (Self, String) {
        let mut params = CertificateParams::default();
        params.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
        params.distinguished_name.push(DnType::CommonName, "Example CA");
        let ca = CertifiedIssuer::self_signed(params, KeyPair::generate().unwrap()).unwrap();
        let key = KeyPair::generate().unwrap();
        let certificate = CertificateParams::new(["127.0.0.1".to_owned()]).unwrap().signed_by(&key, &ca).unwrap();
        let config =
            ServerConfig::builder_with_provider(rollcall_tls::provider()).with_safe_default_protocol_versions();
        let config = config.unwrap().with_no_client_auth().with_single_cert(vec![certificate.into()], key.into());
        (Self::start(Some(Arc::new(config.unwrap()))), ca.pem())
    }

    fn start(tls: Option<Arc<ServerConfig>>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let this = Self { port: listener.local_addr().unwrap().port(), log: Arc::default(), tls };
        let server = this.clone();
        std::thread::spawn(move || {
            for connection in listener.incoming().flatten() {
                let server = server.clone();
                std::thread::spawn(move || server.serve(connection));
            }
        });
        this
    }

    pub fn url(&self) -> String {
        format!("smtp://127.0.0.1:{}", self.port)
    }

    /// From now on, a command with this text gets this reply, or [`SILENCE`].
    pub fn reply(&self, text: &str, reply: &str) {
        self.log.lock().unwrap().replies.insert(text.to_owned(), reply.to_owned());
    }

    /// Accepts everything from now on.
    pub fn recover(&self) {
        self.log.lock().unwrap().replies.clear();
    }

    /// The commands so far that contain this text.
    pub fn commands(&self, text: &str) -> Vec<String> {
        self.log.lock().unwrap().commands.iter().filter(|command| is_meant(command, text)).cloned().collect()
    }

    pub fn await_commands(&self, text: &str, count: usize) {
        eventually(&format!("{count} times {text}"), || (self.commands(text).len() >= count).then_some(()));
    }

    /// The ids of the mails for `USER@example.org`.
    pub fn mails(&self, user: &str) -> Vec<String> {
        self.log.lock().unwrap().mailboxes.get(&format!("{user}@example.org")).cloned().unwrap_or_default()
    }

    /// All mails so far, without the line breaks and the `=3D` of quoted-printable.
    pub fn text(&self) -> String {
        self.log.lock().unwrap().lines.join("\n").replace("=\n", "").replace("=3D", "=")
    }

    pub fn await_mails(&self, user: &str, count: usize) {
        eventually(&format!("{user} gets {count} mails"), || (self.mails(user).len() >= count).then_some(()));
    }

    fn serve(&self, mut connection: TcpStream) -> Option<()> {
        connection.write_all(b"220 ready\r\n").ok()?;
        let offer = if self.tls.is_some() { "250-hello\r\n250 STARTTLS" } else { "250 hello" };
        self.converse(&mut connection, offer)?;
        let tls = ServerConnection::new(self.tls.clone()?).ok()?;
        self.converse(&mut StreamOwned::new(tls, connection), "250-hello\r\n250 AUTH PLAIN")
    }

    /// Returns `Some` when TLS begins. `offer` is the reply to `EHLO`.
    fn converse(&self, connection: &mut (impl Read + Write), offer: &str) -> Option<()> {
        let mut reader = BufReader::new(connection);
        let mut recipients = Vec::new();
        let mut is_in_text = false;
        let mut id = String::new();
        loop {
            let line = reader.by_ref().lines().next()?.ok()?;
            if is_in_text && line != END_OF_TEXT {
                id.extend(line.strip_prefix("Message-ID:"));
                self.log.lock().unwrap().lines.push(line);
                continue;
            }
            let usual = match line.split(' ').next()? {
                "EHLO" => offer,
                "STARTTLS" => "220 go ahead",
                "AUTH" => "235 welcome",
                "DATA" => "354 go ahead",
                _ => "250 ok",
            };
            let mut log = self.log.lock().unwrap();
            log.commands.push(line.clone());
            let chosen = log.replies.iter().find(|(text, _)| is_meant(&line, text));
            let reply = chosen.map_or(usual, |(_, reply)| reply).to_owned();
            is_in_text = reply.starts_with("354");
            if reply == usual {
                recipients.extend(line.strip_prefix("RCPT TO:<").map(|rest| rest.trim_end_matches('>').to_owned()));
                for recipient in recipients.iter().filter(|_| line == END_OF_TEXT) {
                    log.mailboxes.entry(recipient.clone()).or_default().push(id.clone());
                }
            }
            drop(log);
            if reply != SILENCE {
                reader.get_mut().write_all(format!("{reply}\r\n").as_bytes()).ok()?;
            }
            if line == "STARTTLS" {
                return Some(());
            }
        }
    }
}

fn is_meant(command: &str, text: &str) -> bool {
    if text == END_OF_TEXT { command == text } else { command.contains(text) }
}
