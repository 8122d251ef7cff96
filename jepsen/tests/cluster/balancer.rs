//! Nodes and people that reach a peer only through a balancer.

use std::path::Path;

use rollcall_jepsen::agent::{Agent, AgentConfig};
use rollcall_jepsen::ports::free_port;
use rollcall_jepsen::process::Process;
use rollcall_tls::InvitationKind::{Key, Node, User};
use rollcall_tls::files;
use tokio::net::{TcpListener, TcpStream};
use tokio::runtime::Runtime;

use crate::support::secured::{assert_refused, invitation_in, join_node};
use crate::support::{Peers, done};

/// A secure cluster whose advertised address refuses connections, and a TCP forwarder to its peer.
struct BalancedCluster {
    peers: Peers,
    advertised: String,
    balancer: String,
    /// What `init` has printed.
    invitations: String,
    _forwarder: Runtime,
}

impl BalancedCluster {
    fn start() -> Self {
        let (mut peers, advertised) = (Peers::blank(0), format!("127.0.0.1:{}", free_port().unwrap()));
        peers.machines.push(peers.new_machine());
        peers.machines[0].start_with(&peers.programs, &["--advertise", &advertised]);
        let invitations = done(&peers.coordinator(0, &["init"], ""));

        let runtime = tokio::runtime::Builder::new_multi_thread().worker_threads(1).enable_io().build().unwrap();
        let listener = runtime.block_on(TcpListener::bind("127.0.0.1:0")).unwrap();
        let (balancer, peer) = (listener.local_addr().unwrap().to_string(), peers.endpoints());
        runtime.spawn(async move {
            while let Ok((mut client, _)) = listener.accept().await {
                if let Ok(mut server) = TcpStream::connect(&peer).await {
                    tokio::spawn(async move { tokio::io::copy_bidirectional(&mut client, &mut server).await });
                }
            }
        });
        Self { peers, advertised, balancer, invitations, _forwarder: runtime }
    }

    fn agent(&self, name: &str, endpoint: &str) -> Agent {
        let endpoints = vec![endpoint.to_owned()];
        let config = AgentConfig { name: name.to_owned(), endpoints, ..AgentConfig::default() };
        Agent::create(self.peers.path().join(name), self.peers.programs.node.clone(), config).unwrap()
    }
}

#[test]
fn nodes_join_and_reconnect_through_their_endpoints() {
    let mut cluster = BalancedCluster::start();
    let invitation = invitation_in(&cluster.invitations, Node);
    assert_refused(&join_node(&cluster.agent("direct", &cluster.advertised), &invitation), &[&cluster.advertised]);

    let [mut by_command, by_file, by_variable] =
        ["command", "file", "variable"].map(|name| cluster.agent(name, &cluster.balancer));
    done(&join_node(&by_command, &invitation));
    assert!(done(&join_node(&by_command, &invitation)).contains("has already joined"));
    by_command.start().unwrap();
    let file = cluster.peers.path().join("invitation");
    files::write_private(&file, &invitation).unwrap();
    let start = |agent: &Agent, variable: String| {
        let (program, config) = (&cluster.peers.programs.node, agent.folder().join("agent.toml"));
        let arguments = [&variable, program.to_str().unwrap(), "--config", config.to_str().unwrap()];
        Process::start(Path::new("/usr/bin/env"), &arguments, &agent.folder().join("log")).unwrap()
    };
    let _running = [
        start(&by_file, format!("ROLLCALL_JOIN_FILE={}", file.display())),
        start(&by_variable, format!("ROLLCALL_JOIN={invitation}")),
    ];
    let epochs = ["command", "file", "variable"].map(|name| (name, cluster.peers.await_session(0, name, 0)));

    // The agents have learnt the advertised address by now.
    cluster.peers.machines[0].kill();
    cluster.peers.machines[0].start_with(&cluster.peers.programs, &["--advertise", &cluster.advertised]);
    for (name, epoch) in epochs {
        cluster.peers.await_session(0, name, epoch);
    }
}

#[test]
fn login_remembers_the_endpoints_that_worked() {
    let BalancedCluster { peers, advertised, balancer, invitations, _forwarder } = &BalancedCluster::start();
    let invitation = invitation_in(invitations, User);
    assert_refused(&peers.as_admin(&["login", &invitation]), &[advertised]);
    done(&peers.as_admin(&["login", &invitation, "--endpoints", balancer]));
    // `cluster status` and the renewal after a rotation store the peers' own addresses.
    for arguments in [&["whoami"][..], &["cluster", "status"], &["cluster", "rotate-ca"], &["login", &invitation]] {
        done(&peers.as_admin(arguments));
    }
    done(&peers.as_admin(&["login", &peers.invite(0, User, &["admin"])]));
    done(&peers.as_admin(&["whoami"]));

    // An address at which the cluster doesn't answer is not stored.
    let (peer, closed) = (peers.endpoints(), format!("127.0.0.1:{}", free_port().unwrap()));
    let reachable =
        rollcall_tls::Invitation { endpoints: vec![peer], ..peers.invite(0, User, &["admin"]).parse().unwrap() };
    done(&peers.as_admin(&["login", &reachable.reveal(), "--endpoints", &closed]));
    assert!(!done(&peers.as_admin(&["-o", "json", "context", "list"])).contains(&closed));

    let key = invitation_in(&peers.local(0, &["key", "create", "ci", "--role", "viewer"]), Key);
    let file = peers.path().join("ci.key");
    files::write_private(&file, &key).unwrap();
    done(&peers.as_admin(&["whoami", "--key", file.to_str().unwrap(), "--endpoints", balancer]));
}
