//! Finds the TCP addresses on which a process and its descendants listen, and the listeners of the whole machine.
//!
//! Hooks can't look for themselves: systemd's sandboxing hides a server's descriptors even from its own user.

use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io::{BufRead, BufReader};
use std::net::SocketAddr;
use std::path::{Path, PathBuf};

use procfs::net::{TcpNetEntries, UdpNetEntries};
use procfs::process::{FDTarget, Process};
use procfs::{FromBufReadSI as _, current_system_info};

/// BOUND: servers open their listeners before they fork workers or accept clients.
const MAX_PROCESSES: usize = 16;
const MAX_DESCRIPTORS: usize = 256;

/// The files in `/proc/net` with their protocols. The kernel searches all its buckets for the connections of an empty one.
const TABLES: [(&str, &str); 2] = [("tcp", "TCP"), ("tcp6", "TCPv6")];

/// A larger read makes the kernel search for more connections.
const ROW_BYTES: usize = 150;

/// The state of a listening socket in `/proc/net/tcp`.
const LISTEN: &str = "0A";

/// The flags of a listening socket in `/proc/net/unix`.
const ACCEPTS_CONNECTIONS: &str = "00010000";

/// The listening addresses, with IPv4 before IPv6. Empty if the process is gone or hidden.
#[must_use]
pub fn listening_addresses(main: u32) -> BTreeSet<SocketAddr> {
    listeners_among(main, &process_tree(main).into_iter().flat_map(sockets_of).collect())
}

/// Whether the process itself has a listening TCP socket.
#[must_use]
pub fn listens(pid: u32) -> bool {
    !listeners_among(pid, &sockets_of(pid).collect()).is_empty()
}

/// `sockets` are in the network namespace of process `main`.
fn listeners_among(main: u32, sockets: &BTreeMap<u64, PathBuf>) -> BTreeSet<SocketAddr> {
    let tables = TABLES.into_iter().filter(|(_, protocol)| sockets.values().any(|link| may_speak(link, protocol)));
    let listeners = tables.flat_map(|(table, _)| listeners_in(&format!("/proc/{main}/net/{table}")));
    listeners.filter(|(_, inode)| sockets.contains_key(inode)).map(|(address, _)| address).collect()
}

/// The address and the inode of each listener in a table. Without IPv6, the kernel has no table for it.
fn listeners_in(table: &str) -> Vec<(SocketAddr, u64)> {
    let Ok(table) = File::open(table) else { return Vec::new() };
    // The kernel lists all listeners before the connections, which may be many. `procfs` alone would read them all.
    let mut rows = BufReader::with_capacity(ROW_BYTES, table).lines().map_while(Result::ok);
    let header = rows.next();
    let listeners = rows.take_while(|row| row.split_whitespace().nth(3) == Some(LISTEN));
    let text = Vec::from_iter(header.into_iter().chain(listeners)).join("\n");
    let Ok(TcpNetEntries(entries)) = TcpNetEntries::from_buf_read(text.as_bytes(), current_system_info()) else {
        return Vec::new();
    };
    entries.iter().map(|entry| (canonical(entry.local_address), entry.inode)).collect()
}

/// Where a socket waits for clients.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Listener {
    /// A listening TCP socket.
    Tcp(SocketAddr),
    /// A UDP socket that is not connected.
    Udp(SocketAddr),
    /// A listening Unix socket, with the absolute path to which it was bound.
    Unix(String),
}

/// The machine's listeners at one moment, without those in other network namespaces.
#[derive(Debug)]
pub struct Listeners {
    by_inode: BTreeMap<u64, Listener>,
}

impl Listeners {
    /// Reads the kernel's tables. It connects to nothing.
    #[must_use]
    pub fn read() -> Self {
        let tcp = TABLES.into_iter().flat_map(|(table, _)| listeners_in(&format!("/proc/self/net/{table}")));
        let tcp = tcp.map(|(address, inode)| (inode, Listener::Tcp(address)));
        let udp = ["udp", "udp6"].into_iter().flat_map(unconnected_sockets_in);
        Self { by_inode: tcp.chain(udp).chain(unix_listeners()).collect() }
    }

    /// Those that are still open now. A resolver's socket for one query looks like a listener too.
    #[must_use]
    pub fn still_open(mut self) -> Self {
        let present = Self::read();
        self.by_inode.retain(|inode, _| present.by_inode.contains_key(inode));
        self
    }

    /// Those of all processes.
    #[must_use]
    pub fn all(&self) -> BTreeSet<Listener> {
        self.by_inode.values().cloned().collect()
    }

    /// Those of these processes.
    #[must_use]
    pub fn of(&self, pids: &[u32]) -> BTreeSet<Listener> {
        let sockets = pids.iter().copied().flat_map(sockets_of);
        sockets.filter_map(|(inode, _)| self.by_inode.get(&inode).cloned()).collect()
    }
}

fn unconnected_sockets_in(table: &str) -> Vec<(u64, Listener)> {
    let Ok(table) = File::open(format!("/proc/self/net/{table}")) else { return Vec::new() };
    let Ok(UdpNetEntries(entries)) = UdpNetEntries::from_buf_read(BufReader::new(table), current_system_info()) else {
        return Vec::new();
    };
    let unconnected = entries.iter().filter(|entry| entry.remote_address.port() == 0);
    unconnected.map(|entry| (entry.inode, Listener::Udp(canonical(entry.local_address)))).collect()
}

/// `procfs` drops the flag that tells a listener from a socket that is only bound.
fn unix_listeners() -> Vec<(u64, Listener)> {
    let table = fs::read("/proc/self/net/unix").unwrap_or_default();
    let listener_in = |row: &str| {
        let (numbers, path) = row.split_at(row.find(" /")? + 1);
        let [_, _, _, ACCEPTS_CONNECTIONS, _, _, inode] = numbers.split_whitespace().collect::<Vec<_>>()[..] else {
            return None;
        };
        Some((inode.parse().ok()?, Listener::Unix(path.to_owned())))
    };
    String::from_utf8_lossy(&table).lines().filter_map(listener_in).collect()
}

fn canonical(address: SocketAddr) -> SocketAddr {
    SocketAddr::new(address.ip().to_canonical(), address.port())
}

/// Whether the socket's protocol ends like this, as that of `MPTCPv6` does, or is unknown.
fn may_speak(link: &Path, protocol: &str) -> bool {
    let mut name = [0; 32];
    let length = rustix::fs::getxattr(link, "system.sockprotoname", &mut name).ok();
    length.is_none_or(|length| String::from_utf8_lossy(&name[..length]).trim_end_matches('\0').ends_with(protocol))
}

/// The processes that the main thread of this one has started.
#[must_use]
pub fn children_of(pid: u32) -> Vec<u32> {
    Process::new(pid.cast_signed()).and_then(|process| process.task_main_thread()?.children()).unwrap_or_default()
}

/// The process and the first of its descendants.
#[must_use]
pub fn process_tree(main: u32) -> Vec<u32> {
    let mut tree = vec![main];
    let mut next = 0;
    while let Some(pid) = tree.get(next).copied().filter(|_| tree.len() < MAX_PROCESSES) {
        tree.extend(children_of(pid).into_iter().take(MAX_PROCESSES - tree.len()));
        next += 1;
    }
    tree
}

/// The inode of each socket, and its link in `/proc`.
fn sockets_of(pid: u32) -> impl Iterator<Item = (u64, PathBuf)> {
    let descriptors = fs::read_dir(format!("/proc/{pid}/fd")).into_iter().flatten().flatten().take(MAX_DESCRIPTORS);
    descriptors.filter_map(|descriptor| {
        let link = descriptor.path();
        let FDTarget::Socket(inode) = fs::read_link(&link).ok()?.to_str()?.parse().ok()? else { return None };
        Some((inode, link))
    })
}

#[cfg(test)]
mod tests {
    use std::net::{TcpListener, TcpStream, UdpSocket};
    use std::os::fd::{AsRawFd as _, OwnedFd};
    use std::os::unix::net::{UnixDatagram, UnixListener};
    use std::process::Command;

    use super::*;

    #[test]
    fn only_the_listeners_of_the_process_are_found() {
        let [own, foreign] = ["127.0.0.2:0", "127.0.0.1:0"].map(|address| TcpListener::bind(address).unwrap());
        let address = own.local_addr().unwrap();
        let connection = TcpStream::connect(foreign.local_addr().unwrap()).unwrap();
        let mut server = Command::new("sleep")
            .arg("60")
            .stdin(OwnedFd::from(own))
            .stdout(OwnedFd::from(connection))
            .spawn()
            .unwrap();
        // Until `exec` has finished, the child has all our descriptors.
        while fs::read(format!("/proc/{}/cmdline", server.id())).unwrap() != b"sleep\x0060\0" {
            std::thread::yield_now();
        }
        let found = listening_addresses(server.id());
        let ports = Listeners::read();
        let ports_of_server = ports.of(&[server.id()]);
        server.kill().unwrap();
        server.wait().unwrap();
        assert_eq!(found, [address].into());
        assert_eq!(ports_of_server, [Listener::Tcp(address)].into());
        assert!(ports.all().contains(&Listener::Tcp(foreign.local_addr().unwrap())));
    }

    #[test]
    fn unconnected_udp_sockets_and_listening_unix_sockets_are_listeners() {
        let folder = tempfile::tempdir().unwrap();
        let [server_path, client_path] =
            ["a server", "client"].map(|name| folder.path().join(name).display().to_string());
        let _unix_sockets = (UnixListener::bind(&server_path).unwrap(), UnixDatagram::bind(&client_path).unwrap());
        let [server, client] = ["127.0.0.3:0"; 2].map(|address| UdpSocket::bind(address).unwrap());
        client.connect(server.local_addr().unwrap()).unwrap();
        let found = Listeners::read().all();
        let [server, client] = [&server, &client].map(|socket| Listener::Udp(socket.local_addr().unwrap()));
        let asked = [server, client, Listener::Unix(server_path), Listener::Unix(client_path)];
        assert_eq!(asked.map(|listener| found.contains(&listener)), [true, false, true, false]);
    }

    #[test]
    fn socket_speaks_only_its_own_protocol() {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let link = PathBuf::from(format!("/proc/self/fd/{}", listener.as_raw_fd()));
        assert_eq!(TABLES.map(|(_, protocol)| may_speak(&link, protocol)), [true, false]);
    }
}
