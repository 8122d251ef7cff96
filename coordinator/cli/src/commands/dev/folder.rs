//! The folder of `dev`: ports, configs, data and the depot.
//!
//! A folder given with `--data-dir` is reused at the next start. Peers know each other by address, so the ports are
//! stored too.

use std::fs;
use std::io::Write as _;
use std::net::{Ipv4Addr, SocketAddr, TcpListener};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

use nix::fcntl::{Flock, FlockArg};
use nix::unistd::geteuid;
use rollcall_ident::Endpoint;
use rollcall_tls::files;
use rollcall_toml::TomlSource;
use serde::{Deserialize, Serialize};
use tempfile::TempDir;

use super::sample;
use crate::display::output::Output;
use crate::input::failure::Failure;

const RECORD: &str = "dev.toml";
const DEFAULT_COUNT: usize = 3;

/// The open folder.
pub struct Folder {
    path: PathBuf,
    /// Removed when it is dropped; `None` for a folder that is kept.
    temporary: Option<TempDir>,
    /// Held as long as this process runs.
    _lock: Flock<fs::File>,
    /// Whether its cluster admits only holders of a key.
    pub is_secure: bool,
    pub peers: Vec<Process>,
    pub nodes: Vec<Process>,
}

/// A peer or agent.
pub struct Process {
    pub name: String,
    pub config: PathBuf,
    pub data: PathBuf,
    pub log: PathBuf,
    pub ports: Ports,
}

/// Where a process listens. Agents have no gRPC.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Ports {
    #[serde(skip_serializing_if = "Option::is_none")]
    pub grpc: Option<SocketAddr>,
    pub http: SocketAddr,
}

/// The stored ports of all peers and nodes.
#[derive(Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Record {
    /// A folder from version 0.7 lacks it.
    #[serde(default)]
    secure: bool,
    #[serde(default)]
    peer: Vec<Ports>,
    #[serde(default)]
    node: Vec<Ports>,
}

impl Folder {
    /// Opens or creates the folder for the given number of peers and nodes.
    pub fn open(
        kept: Option<&Path>,
        peers: Option<usize>,
        nodes: Option<usize>,
        is_open: bool,
    ) -> Result<Self, Failure> {
        let temporary = match kept {
            Some(_) => None,
            None => Some(tempfile::Builder::new().prefix("rollcall-dev-").tempdir().map_err(Failure::failed)?),
        };
        let path = kept.or(temporary.as_ref().map(TempDir::path)).ok_or_else(|| Failure::Failed("no folder".into()))?;
        let lock = lock(path)?;
        let path = path.canonicalize().map_err(|error| io_failure(path, error))?;
        let record = open_record(&path, peers, nodes, is_open)?;
        sample::write(&path)?;
        let folder = Self {
            peers: record.peer.iter().enumerate().map(|(index, ports)| process(&path, "peer", index, *ports)).collect(),
            nodes: record.node.iter().enumerate().map(|(index, ports)| process(&path, "node", index, *ports)).collect(),
            is_secure: record.secure,
            path,
            temporary,
            _lock: lock,
        };
        folder.write_configs()?;
        Ok(folder)
    }

    pub fn path(&self) -> &Path {
        &self.path
    }

    /// The private folder with the admin's key and certificate.
    pub fn admin_folder(&self) -> PathBuf {
        self.path.join("admin")
    }

    /// The file with the invitation that new agents join with.
    pub fn node_invitation(&self) -> PathBuf {
        self.path.join("config/node.invitation")
    }

    /// The peers' gRPC addresses.
    pub fn endpoints(&self) -> Vec<Endpoint> {
        self.peers.iter().filter_map(|peer| peer.ports.grpc).map(Endpoint::from).collect()
    }

    /// Removes it if it isn't kept.
    pub fn close(self, output: &Output) {
        match self.temporary {
            Some(temporary) => {
                if let Err(error) = temporary.close() {
                    output.note(&format!("{} can't be removed: {error}; remove it by hand", self.path.display()));
                }
            }
            None => output.note(&format!("everything is kept in {}", self.path.display())),
        }
    }

    fn write_configs(&self) -> Result<(), Failure> {
        let notify_key = self.path.join("config/notify.key");
        if !notify_key.exists() {
            write_file(&notify_key, data_encoding::HEXLOWER.encode(&rand::random::<[u8; 32]>()).as_bytes())?;
        }
        for process in self.peers.iter().chain(&self.nodes) {
            let Process { name, data, ports, .. } = process;
            fs::create_dir_all(data).map_err(|error| io_failure(data, error))?;
            let invitation = self.is_secure.then(|| self.node_invitation());
            let text = match ports.grpc {
                Some(grpc) => sample::peer_config(data, grpc, ports.http, &notify_key),
                None => {
                    sample::node_config(name, data, ports.http, &self.endpoints(), &self.path, invitation.as_deref())
                }
            };
            write_file(&process.config, text.as_bytes())?;
        }
        Ok(())
    }
}

fn process(path: &Path, kind: &str, index: usize, ports: Ports) -> Process {
    let name = format!("{kind}-{}", index + 1);
    let config = path.join("config").join(format!("{name}.toml"));
    let log = path.join("logs").join(format!("{name}.log"));
    let data = path.join("data").join(&name);
    Process { name, config, data, log, ports }
}

/// Locks the folder against a second `dev`.
fn lock(path: &Path) -> Result<Flock<fs::File>, Failure> {
    // A service with a `user` must get to its release in `data`.
    for (folder, mode) in [("data", 0o755), ("config", 0o700), ("logs", 0o700)] {
        let folder = path.join(folder);
        fs::DirBuilder::new().recursive(true).mode(mode).create(&folder).map_err(|error| io_failure(&folder, error))?;
    }
    let file = path.join("dev.lock");
    let opened = fs::File::create(&file).map_err(|error| io_failure(&file, error))?;
    Flock::lock(opened, FlockArg::LockExclusiveNonblock).map_err(|(_, error)| {
        Failure::Failed(format!("{}: {error}; does another `rollcall dev` run in this folder?", file.display()))
    })
}

/// Reads or creates the record, and adds nodes if more are requested.
fn open_record(path: &Path, peers: Option<usize>, nodes: Option<usize>, is_open: bool) -> Result<Record, Failure> {
    let file = path.join(RECORD);
    let mut record = match fs::read_to_string(&file) {
        Ok(text) => TomlSource::new(&file, &text).parse::<Record>()?,
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Record::default(),
        Err(error) => return Err(io_failure(&file, error)),
    };
    if record.peer.is_empty() {
        record.secure = !is_open;
    } else if record.secure && is_open {
        return Err(Failure::Usage(format!("--open: {} has a secure cluster; choose another folder", path.display())));
    }
    // A peer puts its local socket under /run if the path in its folder is too long, and only root may write there.
    if record.secure && !files::local_socket(&path.join("data/peer-1")).starts_with(path) && !geteuid().is_root() {
        return Err(Failure::Usage(format!(
            "{} is too long for a socket; choose a shorter --data-dir",
            path.display()
        )));
    }
    let peer_count = peers.unwrap_or(if record.peer.is_empty() { DEFAULT_COUNT } else { record.peer.len() });
    let node_count = nodes.unwrap_or(if record.node.is_empty() { DEFAULT_COUNT } else { record.node.len() });
    if !record.peer.is_empty() && record.peer.len() != peer_count {
        return Err(Failure::Usage(format!(
            "--peers {peer_count}: {} has {} peers, and a cluster's peers aren't changed here; leave --peers out",
            path.display(),
            record.peer.len()
        )));
    }
    if record.node.len() > node_count {
        return Err(Failure::Usage(format!(
            "--nodes {node_count}: {} has {} nodes, and nodes only leave by `rollcall node remove`; leave --nodes out",
            path.display(),
            record.node.len()
        )));
    }
    refuse_taken_ports(&record)?;
    let mut free = FreePorts::default();
    while record.peer.len() < peer_count {
        record.peer.push(Ports { grpc: Some(free.take()?), http: free.take()? });
    }
    while record.node.len() < node_count {
        record.node.push(Ports { grpc: None, http: free.take()? });
    }
    let text = toml::to_string(&record).map_err(Failure::failed)?;
    let head = "# Made by `rollcall dev`: the ports of its peers and nodes.\n\n";
    write_file(&file, format!("{head}{text}").as_bytes())?;
    Ok(record)
}

/// Fails if a port is in use, for example by processes that a killed `dev` left running.
fn refuse_taken_ports(record: &Record) -> Result<(), Failure> {
    let all = record.peer.iter().chain(&record.node).flat_map(|ports| ports.grpc.into_iter().chain([ports.http]));
    for address in all {
        if let Err(error) = TcpListener::bind(address) {
            return Err(Failure::Failed(format!(
                "{address}: {error}\n  an earlier `rollcall dev` in this folder may still run: `ss -ltnp` shows what listens there"
            )));
        }
    }
    Ok(())
}

/// Finds free ports. It keeps them bound until dropped, so no port is returned twice.
#[derive(Default)]
struct FreePorts(Vec<TcpListener>);

impl FreePorts {
    fn take(&mut self) -> Result<SocketAddr, Failure> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).map_err(Failure::failed)?;
        let address = listener.local_addr().map_err(Failure::failed)?;
        self.0.push(listener);
        Ok(address)
    }
}

/// Writes a file atomically.
pub fn write_file(path: &Path, content: &[u8]) -> Result<(), Failure> {
    let write = || -> std::io::Result<()> {
        let folder = path.parent().unwrap_or(Path::new("."));
        let mut file = tempfile::NamedTempFile::new_in(folder)?;
        file.write_all(content)?;
        file.persist(path).map_err(|error| error.error)?;
        Ok(())
    };
    write().map_err(|error| io_failure(path, error))
}

pub fn io_failure(path: &Path, error: std::io::Error) -> Failure {
    Failure::Failed(format!("{}: {error}", path.display()))
}
