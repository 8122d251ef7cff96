//! The stored logins, one folder each in `${XDG_CONFIG_HOME:-~/.config}/rollcall/contexts`.

use std::fmt;
use std::net::SocketAddr;
use std::os::unix::fs::MetadataExt as _;
use std::path::PathBuf;
use std::str::FromStr;

use rollcall_ident::{Endpoint, StableSort as _};
use rollcall_tls::{Certificate, Chain, CredentialFolder, Credentials, Holder, KeyId, Secret, files};

use crate::input::failure::Failure;

const REMEDY: &str = "get an invitation (`rollcall invite user NAME`) and run `rollcall login`";
/// Further addresses at which the cluster has answered.
const ALIASES: &str = "aliases";
/// The addresses of a balancer, a NAT or a tunnel through which the person has logged in.
const GATEWAYS: &str = "gateways";

/// The name of a context. It is safe as a folder name.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub struct ContextName(String);

impl FromStr for ContextName {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let name = text.trim();
        let is_valid = name.len() <= 100
            && name.starts_with(|c: char| c.is_ascii_alphanumeric())
            && name.chars().all(|c| c.is_ascii_alphanumeric() || "-_.@".contains(c));
        if is_valid {
            Ok(Self(name.to_owned()))
        } else {
            Err("a context name has up to 100 letters, digits and -_.@, like prod-eu".to_owned())
        }
    }
}

impl fmt::Display for ContextName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

/// All contexts of this user.
#[derive(Debug)]
pub struct Contexts {
    root: PathBuf,
}

/// One person's login to one cluster.
#[derive(Debug, Clone)]
pub struct Context {
    pub name: ContextName,
    pub folder: CredentialFolder,
}

impl Contexts {
    pub fn locate() -> Result<Self, Failure> {
        let given = std::env::var_os("XDG_CONFIG_HOME").filter(|path| !path.is_empty()).map(PathBuf::from);
        let home = given.or_else(|| Some(std::env::home_dir()?.join(".config")));
        let home =
            home.ok_or_else(|| Failure::Usage("there is no home folder for logins; set XDG_CONFIG_HOME".to_owned()))?;
        Ok(Self { root: home.join("rollcall") })
    }

    /// The context with this name, which may not exist yet.
    pub fn named(&self, name: &ContextName) -> Context {
        Context { name: name.clone(), folder: CredentialFolder::new(self.root.join("contexts").join(&name.0), REMEDY) }
    }

    pub fn existing(&self, name: &ContextName) -> Result<Context, Failure> {
        Some(self.named(name)).filter(Context::exists).ok_or_else(|| {
            Failure::Usage(format!(
                "there is no context {name}; `rollcall context list` shows them, and `rollcall login` adds one"
            ))
        })
    }

    /// The current context first, then the others by name.
    pub fn all(&self) -> Vec<Context> {
        let entries = std::fs::read_dir(self.root.join("contexts")).into_iter().flatten().flatten();
        let mut names: Vec<ContextName> =
            entries.filter_map(|entry| entry.file_name().to_str()?.parse().ok()).collect();
        let current = self.current();
        names.stable_sort_by_key(|name| (Some(name) != current.as_ref(), name.clone()));
        names.iter().map(|name| self.named(name)).filter(Context::exists).collect()
    }

    pub fn current(&self) -> Option<ContextName> {
        let name = files::read(&self.root.join("current-context")).ok()??.parse().ok();
        name.filter(|name| self.named(name).exists())
    }

    pub fn set_current(&self, name: &ContextName) -> Result<(), Failure> {
        Ok(files::write_private(&self.root.join("current-context"), &format!("{name}\n"))?)
    }

    /// Refuses a login of root's whose key would belong to another user than the one who ran `sudo`.
    pub fn expect_own(&self) -> Result<(), Failure> {
        let folder = self.root.join("contexts");
        let is_foreign = |owner: u32| owner != 0 && Some(owner) != files::sudo_user();
        if nix::unistd::geteuid().is_root() && folder.metadata().is_ok_and(|found| is_foreign(found.uid())) {
            return Err(Failure::Usage(format!(
                "{} belongs to another user, who would get the key; log in as that user, or set XDG_CONFIG_HOME",
                folder.display()
            )));
        }
        Ok(())
    }

    /// Where the key for this invitation waits until the cluster accepts it.
    pub fn staging(&self, secret: &Secret) -> CredentialFolder {
        let name = format!(".new-{:.16}", KeyId(secret.hash()).to_string());
        CredentialFolder::new(self.root.join("contexts").join(name), "delete its folder")
    }
}

impl Context {
    pub fn exists(&self) -> bool {
        self.folder.path().is_dir()
    }

    pub fn credentials(&self) -> Result<Credentials, Failure> {
        self.folder.load()?.filter(|credentials| credentials.chain.is_some()).ok_or_else(|| {
            Failure::Usage(format!(
                "{}/cert.pem is missing; restore the file, or {REMEDY}",
                self.folder.path().display()
            ))
        })
    }

    /// The pinned CA key. It is available even if other files are damaged.
    pub fn pin(&self) -> Option<KeyId> {
        let issuer = self.chain("cert.pem").and_then(|chain| Some(chain.issuers().first()?.key_id));
        issuer.or_else(|| Some(self.chain("ca.pem")?.first().key_id))
    }

    pub fn certificate(&self) -> Option<Certificate> {
        Some(self.chain("cert.pem")?.first().clone())
    }

    /// The addresses to try, in order.
    pub fn endpoints(&self) -> Vec<Endpoint> {
        let peers = self.peers();
        self.gateways().into_iter().filter(|gateway| !peers.contains(gateway)).chain(peers.clone()).collect()
    }

    /// Every address that is known to belong to this context's cluster.
    pub fn addresses(&self) -> Vec<Endpoint> {
        // A loopback port may be a tunnel today and `rollcall dev` tomorrow.
        let gateways = self.gateways().into_iter().filter(|gateway| !is_loopback(gateway));
        self.peers().into_iter().chain(gateways).chain(self.read_addresses(ALIASES)).collect()
    }

    pub fn gateways(&self) -> Vec<Endpoint> {
        self.read_addresses(GATEWAYS)
    }

    /// Stores the addresses that are not the peers' own. The cluster keeps the list of those up to date.
    pub fn save_gateways(&self, addresses: &[Endpoint]) -> Result<(), rollcall_tls::Error> {
        let peers = self.peers();
        let lines = addresses.iter().filter(|address| !peers.contains(address)).map(|address| format!("{address}\n"));
        files::write_private(&self.folder.path().join(GATEWAYS), &lines.collect::<String>())
    }

    pub fn add_alias(&self, address: &Endpoint) -> Result<(), rollcall_tls::Error> {
        files::write_private(&self.folder.path().join(ALIASES), &format!("{}{address}\n", self.read(ALIASES)))
    }

    fn peers(&self) -> Vec<Endpoint> {
        self.folder.endpoints().unwrap_or_default().iter().filter_map(|address| address.parse().ok()).collect()
    }

    fn read_addresses(&self, file: &str) -> Vec<Endpoint> {
        self.read(file).lines().filter_map(|line| line.parse().ok()).collect()
    }

    fn read(&self, file: &str) -> String {
        files::read(&self.folder.path().join(file)).ok().flatten().unwrap_or_default()
    }

    fn chain(&self, file: &str) -> Option<Chain> {
        Chain::from_pem(&files::read(&self.folder.path().join(file)).ok()??).ok()
    }
}

fn is_loopback(address: &Endpoint) -> bool {
    address.as_str().starts_with("localhost:")
        || address.as_str().parse::<SocketAddr>().is_ok_and(|address| address.ip().is_loopback())
}

/// The person that a certificate names.
pub fn user_of(certificate: &Certificate) -> Option<String> {
    match &certificate.subject.as_ref()?.holder {
        Holder::User(name) => Some(name.clone()),
        Holder::Peer(_) | Holder::Node(_) => None,
    }
}
