//! The bounds on unauthenticated connections, and TLS on the HTTP port.

use std::io::{ErrorKind, Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::Command;

use rollcall_tls::{Authority, Holder, PrivateKey, Subject, UnixTime, files, unix_time};

use crate::support::secured::assert_refused;
use crate::support::{Peers, done, eventually};

const SILENT: &[u8] = b"";
const UNFINISHED_HANDSHAKE: &[u8] = b"\x16\x03\x01\x02\x00\x01";
const BROKEN_HANDSHAKE: &[u8] = b"\x16 is not followed by TLS";
const UNFINISHED_HTTP_2: &[u8] = b"PRI * HTTP/2.0";
const IDLE_HTTP_2: &[u8] = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0";
const KINDS: [&[u8]; 5] = [SILENT, UNFINISHED_HANDSHAKE, BROKEN_HANDSHAKE, UNFINISHED_HTTP_2, IDLE_HTTP_2];

fn connect(address: &str, first_bytes: &[u8]) -> TcpStream {
    let mut stream = TcpStream::connect(address).unwrap();
    // The peer may already have evicted it.
    let _ = stream.write_all(first_bytes);
    stream.set_nonblocking(true).unwrap();
    stream
}

fn is_open(mut stream: &TcpStream) -> bool {
    stream.read_to_end(&mut Vec::new()).is_err_and(|error| error.kind() == ErrorKind::WouldBlock)
}

/// Sets the limit on open files for this process and its later children.
fn limit_open_files(limits: &str) {
    done(
        &Command::new("prlimit")
            .arg(format!("--pid={}", std::process::id()))
            .arg(format!("--nofile={limits}"))
            .output()
            .unwrap(),
    );
}

#[test]
fn thousands_of_unauthenticated_connections_are_bounded_and_keep_no_agent_out() {
    limit_open_files("4096:");
    let (peers, open) = (Peers::secure(1), Peers::of(1));
    let client_of_open_cluster = connect(&open.endpoints(), UNFINISHED_HTTP_2);
    let (mut agent, _steady) = (peers.start_joined_agent("node-1"), peers.start_joined_agent("steady"));
    let steady_epoch = peers.await_session(0, "steady", 0);
    agent.kill().unwrap();

    let mut flood: Vec<_> = KINDS.iter().cycle().take(3_500).map(|kind| connect(&peers.endpoints(), kind)).collect();
    agent.start().unwrap();
    peers.await_session(0, "node-1", steady_epoch);
    done(&peers.as_admin(&["channel", "create", "during-the-flood"]));
    flood.retain(is_open);
    // There are 1,024 places before the end of the handshake, and as many after it.
    assert!(flood.len() <= 2_048, "{} connections are open", flood.len());

    flood.push(connect(&peers.machines[0].http, b"GET /healthz HT"));
    while let Some(stream) = flood.pop() {
        eventually("the peer closes the connection", || (!is_open(&stream)).then_some(()));
    }
    assert_eq!(peers.await_session(0, "steady", 0), steady_epoch);
    assert!(is_open(&client_of_open_cluster));
}

/// Whether curl accepts the HTTP port's certificate for `peer.example`.
fn https_is_trusted(peers: &Peers, authority: &Authority) -> bool {
    let ca = peers.path().join("ca.pem");
    std::fs::write(&ca, authority.certificates().to_pem()).unwrap();
    let mut curl = Command::new("curl");
    curl.args(["--fail", "--noproxy", "*", "--connect-to", &format!("::{}", peers.machines[0].http), "--cacert"]);
    curl.arg(ca).arg("https://peer.example/healthz").output().unwrap().status.success()
}

/// Writes a certificate of a new CA and its key, and returns that CA.
fn write_certificate(certificate: &Path, key_file: &Path, age_in_days: u64) -> Authority {
    let signed_at = unix_time(UnixTime::now().as_secs() - age_in_days * 86_400);
    let (authority, key) = (Authority::generate(signed_at).unwrap(), PrivateKey::generate().unwrap());
    let subject = Subject { cluster: "web".to_owned(), holder: Holder::Peer(1) };
    let chain = authority.issue(&key.public_key(), &subject, &["peer.example".to_owned()], signed_at).unwrap();
    files::write_private(certificate, &chain.to_pem()).unwrap();
    files::write_private(key_file, &key.to_pem()).unwrap();
    authority
}

#[test]
#[ignore = "needs curl or grpcurl"]
fn http_port_presents_the_peers_certificate_or_reloads_the_operators() {
    let mut peers = Peers::secure(1);
    let cluster_ca = peers.await_authority(0);
    assert!(!https_is_trusted(&peers, &cluster_ca));
    let restart = |peers: &mut Peers, options: &[&str]| {
        peers.machines[0].kill();
        peers.machines[0].start_with(&peers.programs, options);
        peers.local(0, &["cluster", "status"]);
    };
    restart(&mut peers, &["--san", "peer.example"]);
    assert!(https_is_trusted(&peers, &cluster_ca));

    let (certificate, key) = (peers.path().join("http.pem"), peers.path().join("http.key"));
    let options = ["--http-cert", certificate.to_str().unwrap(), "--http-key", key.to_str().unwrap()];
    let expiring = write_certificate(&certificate, &key, 85);
    restart(&mut peers, &options);
    assert!(https_is_trusted(&peers, &expiring));
    assert!(peers.findings(0).contains(&"http_certificate".to_owned()));
    let renewed = write_certificate(&certificate, &key, 0);
    assert!(https_is_trusted(&peers, &renewed));
    assert!(!peers.findings(0).contains(&"http_certificate".to_owned()));

    write_certificate(&certificate, &peers.path().join("elsewhere.key"), 0);
    assert!(https_is_trusted(&peers, &renewed), "a certificate without its key is not loaded");
    peers.machines[0].kill();
    let start = peers.coordinator(0, &[options, ["--grpc", "127.0.0.1:0", "--http", "127.0.0.1:0"]].concat(), "");
    assert_refused(&start, &["doesn't belong to the certificate", "http_key"]);
}
