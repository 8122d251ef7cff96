//! One mail through an SMTP server. The server's address and its login are secrets.

use std::net::IpAddr;
use std::time::Duration;

use lettre::message::{Mailbox, MessageBuilder};
use lettre::transport::smtp::authentication::Credentials;
use lettre::transport::smtp::client::{Tls, TlsParameters};
use lettre::transport::smtp::extension::ClientId;
use lettre::{AsyncSmtpTransport, AsyncTransport as _, Message, Tokio1Executor};
use percent_encoding::percent_decode_str;
use reqwest::Url;

use super::Failed;
use super::failure::known_cause;
use super::quote::quote;
use crate::host::environment::run_blocking;
use crate::messages::convert::FieldError;

/// BOUND: both are stored in each snapshot.
const MAX_URL_BYTES: usize = 2_048;
const MAX_RECIPIENTS: usize = 16;

/// A server, a sender and recipients. It has no `Debug`, so that it can't be logged.
#[derive(Clone)]
pub struct MailRoute {
    /// As it was given.
    url: String,
    server: Server,
    from: Mailbox,
    to: Vec<Mailbox>,
}

#[derive(Clone)]
struct Server {
    host: String,
    port: u16,
    encryption: Encryption,
    /// The user and the password.
    login: Option<(String, String)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Encryption {
    /// TLS from the first byte.
    Implicit,
    /// STARTTLS, which the server must offer.
    Required,
    /// Only for a server on the peer's own machine that needs no login.
    None,
}

impl Server {
    /// People paste a password with `@`, `/` or `#` in it, so the login ends at the last `@`.
    fn parse(url: &str) -> Option<Self> {
        let (scheme, rest) =
            url.split_once("://").filter(|_| url.len() <= MAX_URL_BYTES && !url.contains(char::is_control))?;
        let (login, address) = rest.rsplit_once('@').map_or((None, rest), |(login, address)| (Some(login), address));
        let decoded = |text: &str| percent_decode_str(text).decode_utf8_lossy().into_owned();
        let login = match login {
            Some(login) => Some(login.split_once(':').map(|(user, password)| (decoded(user), decoded(password)))?),
            None => None,
        };
        let address = Url::parse(&format!("smtp://{address}"))
            .ok()
            .filter(|it| matches!(it.path(), "" | "/") && it.query().is_none())?;
        let host = address.host_str()?.trim_matches(['[', ']']).to_owned();
        let is_local = host == "localhost" || host.parse::<IpAddr>().is_ok_and(|address| address.is_loopback());
        let (encryption, usual_port) = match scheme.to_ascii_lowercase().as_str() {
            "smtps" => (Encryption::Implicit, 465),
            "smtp" if is_local && login.is_none() => (Encryption::None, 25),
            "smtp" => (Encryption::Required, 587),
            _ => return None,
        };
        Some(Self { host, port: address.port().unwrap_or(usual_port), encryption, login })
    }

    /// Trusts the system's certificates. Blocks.
    fn tls(&self) -> Result<Tls, lettre::transport::smtp::Error> {
        Ok(match self.encryption {
            Encryption::Implicit => Tls::Wrapper(TlsParameters::new(self.host.clone())?),
            Encryption::Required => Tls::Required(TlsParameters::new(self.host.clone())?),
            Encryption::None => Tls::None,
        })
    }
}

impl MailRoute {
    /// Without `from`, the mail is from the login if that is an address, and otherwise from the first recipient.
    ///
    /// # Errors
    /// Names the field, and never quotes the URL.
    pub fn parse(url: &str, from: &str, to: &[String]) -> Result<Self, FieldError> {
        let url = url.trim();
        let expected = "expected one URL like smtps://USER:PASSWORD@HOST, or with smtp:// for STARTTLS";
        let server = Server::parse(url).ok_or_else(|| FieldError::new("url", expected))?;
        let to = to.iter().filter(|text| !text.trim().is_empty()).map(|text| mailbox("mail_to", text));
        let to: Vec<Mailbox> = to.collect::<Result<_, _>>()?;
        if !(1..=MAX_RECIPIENTS).contains(&to.len()) {
            return Err(FieldError::new("mail_to", format!("expected 1 to {MAX_RECIPIENTS} addresses")));
        }
        let from = match from.trim() {
            "" => server.login.as_ref().and_then(|(user, _)| user.parse().ok()).unwrap_or_else(|| to[0].clone()),
            from => mailbox("mail_from", from)?,
        };
        Ok(Self { url: url.to_owned(), server, from, to })
    }

    /// Replaces what is not empty.
    ///
    /// # Errors
    /// As for [`Self::parse`].
    pub fn changed(&self, url: &str, from: &str, to: &[String]) -> Result<Self, FieldError> {
        let or_present = |given: &str, present: String| if given.is_empty() { present } else { given.to_owned() };
        let to = if to.is_empty() { self.recipients() } else { to.to_vec() };
        Self::parse(&or_present(url, self.url.clone()), &or_present(from, self.from.to_string()), &to)
    }

    pub fn recipients(&self) -> Vec<String> {
        self.to.iter().map(ToString::to_string).collect()
    }

    /// The text to encrypt. FORMAT: the URL, the sender and each recipient have a line.
    pub fn reveal(&self) -> String {
        format!("{}\n{}\n{}", self.url, self.from, self.recipients().join("\n"))
    }

    /// The inverse of [`Self::reveal`].
    pub fn from_revealed(text: &str) -> Option<Self> {
        let mut lines = text.lines();
        Self::parse(lines.next()?, lines.next()?, &Vec::from_iter(lines.map(str::to_owned))).ok()
    }

    /// The domain of the sender, for the ids of its mails.
    pub fn domain(&self) -> &str {
        self.from.email.domain()
    }

    /// Sends the mail that `build` completes.
    ///
    /// # Errors
    /// The server has not accepted it within `timeout`.
    pub async fn send(
        &self,
        timeout: Duration,
        build: impl FnOnce(MessageBuilder) -> Result<Message, lettre::error::Error>,
    ) -> Result<(), Failed> {
        let addressed = self.to.iter().cloned().fold(Message::builder().from(self.from.clone()), MessageBuilder::to);
        let mail = build(addressed).map_err(|error| format!("the mail can't be made: {error}"))?;
        let server = self.server.clone();
        let tls = run_blocking(move || server.tls()).await.map_err(|error| error.to_string())?;
        let mut transport = AsyncSmtpTransport::<Tokio1Executor>::builder_dangerous(&self.server.host)
            .port(self.server.port)
            .tls(tls.map_err(|error| self.failure(&error))?)
            .hello_name(ClientId::Domain(self.domain().to_owned()));
        if let Some((user, password)) = self.server.login.clone() {
            transport = transport.credentials(Credentials::new(user, password));
        }
        match tokio::time::timeout(timeout, transport.build::<Tokio1Executor>().send(mail)).await {
            Ok(sent) => sent.map(drop).map_err(|error| self.failure(&error)),
            Err(_) => Err(format!("it gives no answer within {:.0} s", timeout.as_secs_f32()).into()),
        }
    }

    fn failure(&self, error: &lettre::transport::smtp::Error) -> Failed {
        if let Some(cause) = known_cause(error) {
            return cause.into();
        }
        let Server { host, login, .. } = self.server.clone();
        let secrets: Vec<String> =
            login.into_iter().flat_map(<[String; 2]>::from).chain([host]).filter(|it| !it.is_empty()).collect();
        let words = std::error::Error::source(error).map(ToString::to_string).unwrap_or_default();
        let cause =
            error.status().map_or_else(|| "the mail is not sent".to_owned(), |code| format!("it answers {code}"));
        Failed { cause, words: quote(&words, &secrets), ..Failed::default() }
    }
}

fn mailbox(field: &str, text: &str) -> Result<Mailbox, FieldError> {
    let parsed = text.trim().parse().ok().filter(|_| text.len() <= 320 && !text.contains(char::is_control));
    parsed.ok_or_else(|| FieldError::new(field, "expected an address like ops@example.org, or Ops <ops@example.org>"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn login_goes_only_over_tls_and_may_have_any_character() {
        for (url, port, encryption, password) in [
            ("SMTPS://ann@example.org:p@ss/#:%20@mail.test", 465, Encryption::Implicit, Some("p@ss/#: ")),
            ("smtp://mail.test:25/", 25, Encryption::Required, None),
            ("smtp://ann:pw@localhost", 587, Encryption::Required, Some("pw")),
            ("smtp://[::1]", 25, Encryption::None, None),
        ] {
            let server = Server::parse(url).unwrap();
            assert_eq!((server.port, server.encryption), (port, encryption), "{url}");
            assert_eq!(server.login.map(|(_, password)| password).as_deref(), password, "{url}");
        }
        for url in ["mail.test", "https://mail.test", "smtp://ann@mail.test", "smtp://mail.test/a", "smtp://a\nb"] {
            assert!(Server::parse(url).is_none(), "{url}");
        }
    }

    #[test]
    fn stored_text_gives_the_same_route_and_no_address_adds_a_header() {
        let route = |to: &str| MailRoute::parse("smtps://ann@example.org:pw@mail.test", "", &[to.to_owned()]);
        let text = route("Ops <ops@example.org>").ok().unwrap().reveal();
        assert_eq!(text, "smtps://ann@example.org:pw@mail.test\nann@example.org\nOps <ops@example.org>");
        assert_eq!(MailRoute::from_revealed(&text).unwrap().reveal(), text);
        assert_eq!(route("ops@example.org\r\nBcc: eve@example.org").err().unwrap().field, "mail_to");
    }
}
