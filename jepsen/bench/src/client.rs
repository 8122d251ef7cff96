//! A client that sends equivalent writes and reads to Rollcall or etcd.

use prost::Message as _;
use rollcall_proto::v1;
use rollcall_proto::v1::channel_service_client::ChannelServiceClient;
use rollcall_proto::v1::group_service_client::GroupServiceClient;
use tonic::Status;

use crate::connection::Connection;
use crate::etcd::EtcdClient;

/// The channel that releases are promoted into; every cluster has it.
const CHANNEL: &str = "stable";

/// The group that is read.
pub const GROUP: &str = "redis.default";

/// Realistic reasons of different lengths.
const REASONS: [&str; 5] = [
    "nightly build",
    "fixes the slow reconnect after a failover, see OPS-4821",
    "security update for CVE-2026-1138; tested on staging since Monday, approved by the database team",
    "hotfix",
    "replaces the build of this morning, whose health check timed out on nodes with more than 40 GB of data. The change of the \
     check is the only difference. Roll back if replication lag stays above 30 s for longer than five minutes",
];

/// A client of one peer.
#[derive(Debug, Clone)]
pub enum Client {
    Rollcall(Box<RollcallClient>),
    Etcd(EtcdClient),
}

/// The gRPC clients for one Rollcall peer.
#[derive(Debug, Clone)]
pub struct RollcallClient {
    channels: ChannelServiceClient<Connection>,
    groups: GroupServiceClient<Connection>,
}

/// Builds write `number` of a client in a run. Each write has a unique reason.
pub fn promotion(run: &str, client: usize, number: u64) -> v1::PromoteRequest {
    // Each release is promoted and then demoted.
    let ident = format!("acme/{run}-{client}/1.{}.0/20260101000000", number / 2);
    let reason = format!("{} ({run}/{client}/{number})", REASONS[(client + number as usize) % REASONS.len()]);
    let options = Some(v1::WriteOptions { reason, actor: "ci@build-7".to_owned(), ..Default::default() });
    v1::PromoteRequest { ident, channel: CHANNEL.to_owned(), options, ..Default::default() }
}

impl Client {
    /// Sends one write and returns its revision. Writes with the same `client` must be sequential.
    pub async fn write(&mut self, run: &str, client: usize, number: u64) -> Result<u64, Status> {
        let promotion = promotion(run, client, number);
        match self {
            Self::Rollcall(rollcall) => rollcall.write(promotion, number).await,
            // Store the same bytes under a new key each time, as an audit trail would.
            Self::Etcd(etcd) => etcd.put(&crate::etcd::key(run, client, number), promotion.encode_to_vec()).await,
        }
    }

    /// One linearizable read of the group, with its policy and its members. Both clients decode it once.
    pub async fn read(&mut self) -> Result<v1::GetGroupResponse, Status> {
        match self {
            Self::Rollcall(rollcall) => {
                let request = v1::GetGroupRequest { name: GROUP.to_owned(), options: None };
                Ok(rollcall.groups.get(request).await?.into_inner())
            }
            Self::Etcd(etcd) => {
                let value = etcd.get(GROUP).await?.ok_or_else(|| Status::data_loss("the group's key is missing"))?;
                v1::GetGroupResponse::decode(value.as_slice()).map_err(|error| Status::data_loss(error.to_string()))
            }
        }
    }
}

impl RollcallClient {
    /// Creates a client that uses `connection`.
    pub fn new(connection: Connection) -> Self {
        Self { channels: ChannelServiceClient::new(connection.clone()), groups: GroupServiceClient::new(connection) }
    }

    /// Promotes the release for an even `number`, and demotes it for an odd one.
    async fn write(&mut self, promotion: v1::PromoteRequest, number: u64) -> Result<u64, Status> {
        if number.is_multiple_of(2) {
            return Ok(self.channels.promote(promotion).await?.into_inner().revision);
        }
        let v1::PromoteRequest { ident, channel, options, .. } = promotion;
        let demotion = v1::DemoteRequest { ident, channel, options, more_idents: Vec::new() };
        Ok(self.channels.demote(demotion).await?.into_inner().revision)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_two_writes_are_the_same() {
        let reason = |client, number| promotion("r", client, number).options.unwrap().reason;
        assert_ne!(reason(1, 12), reason(11, 2));
        assert_eq!(promotion("r", 1, 2).ident, promotion("r", 1, 3).ident, "promoted, then demoted");
    }
}
