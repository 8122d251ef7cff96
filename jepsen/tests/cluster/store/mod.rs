//! The release store on real peers: uploads, damage, changes of the peers, and backups.

mod backups;
mod expiry;
mod peers;
mod uploads;

use std::path::PathBuf;
use std::time::Duration;

use rollcall_harness::api;
use rollcall_jepsen::store::digest_of;
use rollcall_proto::v1;
use rollcall_proto::v1::store_service_client::StoreServiceClient;
use serde_json::Value;
use tokio::sync::mpsc;
use tokio::task::JoinHandle;
use tokio_stream::wrappers::ReceiverStream;
use tonic::Status;
use tonic::transport::{Channel, Endpoint};
use tonic_types::StatusExt as _;

use crate::support::{PATIENCE, PeerMachine, Peers, eventually};

const MIB: usize = 1 << 20;

fn ident(version: u32) -> String {
    format!("acme/app/{version}/20260101000000")
}

fn at(machine: &PeerMachine) -> Channel {
    api::channel(&machine.grpc, None).unwrap()
}

/// A connection that survives the pauses of a test that blocks.
fn patient(machine: &PeerMachine) -> Channel {
    Endpoint::from_shared(format!("http://{}", machine.grpc)).unwrap().connect_lazy()
}

fn file_of(machine: &PeerMachine, bytes: &[u8]) -> PathBuf {
    machine.dir.join("releases").join(digest_of(bytes))
}

fn file_count(machine: &PeerMachine) -> usize {
    std::fs::read_dir(machine.dir.join("releases")).into_iter().flatten().count()
}

fn await_copy(machine: &PeerMachine, bytes: &[u8]) {
    eventually("the peer has an intact copy", || std::fs::read(file_of(machine, bytes)).ok().filter(|it| it == bytes));
}

/// It keeps the file's size throughout. A peer that saw another size would fetch the file before anybody reads it.
fn flip_bit(file: &std::path::Path) {
    use std::os::unix::fs::FileExt as _;
    let flipped = std::fs::read(file).unwrap()[7] ^ 1;
    std::fs::File::options().write(true).open(file).unwrap().write_all_at(&[flipped], 7).unwrap();
}

fn reason<T>(result: Result<T, Status>) -> String {
    let status = result.err().expect("a refusal");
    status.get_details_error_info().map_or_else(|| status.to_string(), |info| info.reason)
}

/// The names of `doctor`'s findings about releases.
fn findings(peers: &Peers) -> Vec<String> {
    let report: Value = serde_json::from_slice(&peers.rollcall(&["-o", "json", "doctor"]).stdout).unwrap();
    let checks = report["findings"].as_array().unwrap().iter().map(|it| it["check"].as_str().unwrap().to_owned());
    checks.filter(|check| check.contains("release")).collect()
}

/// An upload whose messages the test sends one by one.
struct OpenUpload {
    sender: mpsc::Sender<v1::UploadRequest>,
    answer: JoinHandle<Result<v1::UploadResponse, Status>>,
}

impl OpenUpload {
    async fn begin(machine: &PeerMachine, first: &[v1::UploadRequest]) -> Self {
        let ((sender, messages), mut client) = (mpsc::channel(64), StoreServiceClient::new(patient(machine)));
        let answer = tokio::spawn(async move { Ok(client.upload(ReceiverStream::new(messages)).await?.into_inner()) });
        for message in first {
            sender.send(message.clone()).await.unwrap();
        }
        Self { sender, answer }
    }

    async fn end(self, rest: &[v1::UploadRequest]) -> Result<v1::UploadResponse, Status> {
        for message in rest {
            self.sender.send(message.clone()).await.unwrap();
        }
        drop(self.sender);
        tokio::time::timeout(PATIENCE, self.answer).await.unwrap().unwrap()
    }

    /// The reason of a refusal that comes before any further message.
    async fn refusal(self) -> String {
        reason(tokio::time::timeout(Duration::from_secs(20), self.answer).await.expect("no early refusal").unwrap())
    }
}
