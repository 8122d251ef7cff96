//! The route of a receiver's mail: a server, a sender and recipients. The server's address and its login are secrets.

use std::collections::BTreeSet;
use std::net::IpAddr;

use lettre::message::{Mailbox, MessageBuilder};
use lettre::{Address, Message};
use percent_encoding::percent_decode_str;
use reqwest::Url;

use super::destination::parse_ca;
use super::smtp::{Encryption, MailFailure, Refusals, Server};
use crate::messages::convert::FieldError;

/// BOUND: all are stored in each snapshot.
const MAX_URL_BYTES: usize = 2_048;
const MAX_RECIPIENTS: usize = 16;
const MAX_CA_BYTES: usize = 32 << 10;

/// A server, a sender and recipients. It has no `Debug`, so that it can't be logged.
#[derive(Clone)]
pub struct MailRoute {
    /// As it was given.
    url: String,
    server: Server,
    from: Mailbox,
    to: Vec<Mailbox>,
}

/// The route in a request. In a change, an empty part keeps its value.
#[derive(Clone, Copy, Default)]
pub struct GivenRoute<'a> {
    pub url: &'a str,
    pub from: &'a str,
    pub to: &'a [String],
    /// Certificates in PEM. An empty text stands for those of the system.
    pub ca: Option<&'a str>,
}

/// People paste a password with `@`, `/` or `#` in it, so the login ends at the last `@`.
fn parse_server(url: &str) -> Option<Server> {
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
        "smtp" if is_local && login.is_none() => (Encryption::Needless, 25),
        "smtp" => (Encryption::Required, 587),
        "smtp+insecure" => (Encryption::Waived, 25),
        _ => return None,
    };
    Some(Server { host, port: address.port().unwrap_or(usual_port), encryption, login, private_ca: String::new() })
}

impl MailRoute {
    /// Without `from`, the mail is from the login if that is an address, and otherwise from the first recipient.
    ///
    /// # Errors
    /// Names the field, and never quotes the URL.
    pub fn parse(GivenRoute { url, from, to, ca }: GivenRoute<'_>) -> Result<Self, FieldError> {
        let url = url.trim();
        let expected = "expected one URL like smtps://USER:PASSWORD@HOST, or with smtp:// for STARTTLS";
        let mut server = parse_server(url).ok_or_else(|| FieldError::new("url", expected))?;
        if server.login.is_some() && !server.encryption.uses_tls() {
            return Err(FieldError::new("url", "a login is never sent without TLS; remove it, or use smtp://"));
        }
        if let Some(pem) = ca.filter(|pem| !pem.is_empty()) {
            check_ca(pem, server.encryption)?;
            pem.clone_into(&mut server.private_ca);
        }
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

    /// Replaces what is given.
    ///
    /// # Errors
    /// As for [`Self::parse`].
    pub fn changed(&self, GivenRoute { url, from, to, ca }: GivenRoute<'_>) -> Result<Self, FieldError> {
        let present_from = self.from.to_string();
        let present_to = self.recipients();
        Self::parse(GivenRoute {
            url: if url.is_empty() { &self.url } else { url },
            from: if from.is_empty() { &present_from } else { from },
            to: if to.is_empty() { &present_to } else { to },
            ca: ca.or(Some(&self.server.private_ca)),
        })
    }

    fn recipients(&self) -> Vec<String> {
        self.to.iter().map(ToString::to_string).collect()
    }

    /// The recipients without their names, each once and in their given order.
    pub fn addresses(&self) -> Vec<Address> {
        let mut seen = BTreeSet::new();
        self.to.iter().map(|mailbox| &mailbox.email).filter(|address| seen.insert(*address)).cloned().collect()
    }

    /// The field of a request that has set what a peer before feature level 11 can't read.
    pub fn field_of_level_11(&self) -> Option<&'static str> {
        let of_url = (self.server.encryption == Encryption::Waived).then_some("url");
        of_url.or((!self.server.private_ca.is_empty()).then_some("mail_ca"))
    }

    /// The text to encrypt. FORMAT: the URL, the sender and each recipient have a line. Any private CA follows a NUL.
    pub fn reveal(&self) -> String {
        let lines = format!("{}\n{}\n{}", self.url, self.from, self.recipients().join("\n"));
        if self.server.private_ca.is_empty() { lines } else { format!("{lines}\0{}", self.server.private_ca) }
    }

    /// The inverse of [`Self::reveal`].
    pub fn from_revealed(text: &str) -> Option<Self> {
        let (lines, ca) = text.split_once('\0').unwrap_or((text, ""));
        let mut lines = lines.lines();
        let url = lines.next()?;
        let from = lines.next()?;
        Self::parse(GivenRoute { url, from, to: &Vec::from_iter(lines.map(str::to_owned)), ca: Some(ca) }).ok()
    }

    /// The domain of the sender, for the ids of its mails.
    pub fn domain(&self) -> &str {
        self.from.email.domain()
    }

    /// Sends the mail that `build` completes to the addresses `to`. Its header names all recipients. Returns those that
    /// the server has refused; the others have got the mail.
    ///
    /// # Errors
    /// The server has not accepted the mail, for another reason than its recipients.
    pub async fn send(
        &self,
        to: &[Address],
        build: impl FnOnce(MessageBuilder) -> Result<Message, lettre::error::Error>,
    ) -> Result<Refusals, MailFailure> {
        let addressed = self.to.iter().cloned().fold(Message::builder().from(self.from.clone()), MessageBuilder::to);
        let mail = build(addressed).map_err(|error| format!("the mail can't be made: {error}"))?;
        self.server.send(&self.from.email, to, &mail.formatted()).await
    }
}

fn check_ca(pem: &str, encryption: Encryption) -> Result<(), FieldError> {
    if !encryption.uses_tls() {
        return Err(FieldError::new("mail_ca", "this URL has no TLS, so it can't have a CA"));
    }
    if pem.len() > MAX_CA_BYTES {
        return Err(FieldError::new("mail_ca", format!("has over {} KiB", MAX_CA_BYTES >> 10)));
    }
    parse_ca("mail_ca", pem).map(drop)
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
            ("smtp://[::1]", 25, Encryption::Needless, None),
            ("smtp+insecure://mail.test", 25, Encryption::Waived, None),
        ] {
            let server = parse_server(url).unwrap();
            assert_eq!((server.port, server.encryption), (port, encryption), "{url}");
            assert_eq!(server.login.map(|(_, password)| password).as_deref(), password, "{url}");
        }
        for url in ["mail.test", "https://mail.test", "smtp://ann@mail.test", "smtp://mail.test/a", "smtp://a\nb"] {
            assert!(parse_server(url).is_none(), "{url}");
        }
    }

    #[test]
    fn stored_text_gives_the_same_route_and_no_address_adds_a_header() {
        let url = "smtps://ann@example.org:pw@mail.test";
        let route = |to: &str| MailRoute::parse(GivenRoute { url, to: &[to.to_owned()], ..GivenRoute::default() });
        let text = route("Ops <ops@example.org>").ok().unwrap().reveal();
        assert_eq!(text, "smtps://ann@example.org:pw@mail.test\nann@example.org\nOps <ops@example.org>");
        assert_eq!(MailRoute::from_revealed(&text).unwrap().reveal(), text);
        assert_eq!(route("ops@example.org\r\nBcc: eve@example.org").err().unwrap().field, "mail_to");
    }
}
