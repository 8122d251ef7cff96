//! The gRPC calls behind register operations. Each function makes one attempt.

use std::collections::BTreeMap;
use std::time::Duration;

use rollcall_proto::v1;
use rollcall_proto::v1::group_service_client::GroupServiceClient;
use tonic::Status;

use super::{Access, Version};
use crate::hosts::door::{Door, within};

/// BOUND: one attempt. It is shorter than some elections, so some outcomes stay unknown.
const TIMEOUT: Duration = Duration::from_secs(1);

/// Reads one register.
pub async fn get(door: &Door, key: &str, stale: bool) -> Result<Access, Status> {
    let request = v1::GetGroupRequest { name: group_name(key), options: Some(v1::ReadOptions { stale }) };
    let response = with_timeout(client(door).get(within(TIMEOUT, request))).await?;
    let Version { value, modified } = version_of(&response.group.unwrap_or_default());
    let (value, modified, revision) = (Some(value), Some(modified), Some(response.revision));
    Ok(Access { key: key.to_owned(), value, modified, revision, ..Access::default() })
}

/// Lists the registers among `keys` that the first page covers. A second page would come from another state.
pub async fn list(door: &Door, keys: &[String], stale: bool) -> Result<Access, Status> {
    let request = v1::ListGroupsRequest { options: Some(v1::ReadOptions { stale }), ..Default::default() };
    let page = with_timeout(client(door).list(within(TIMEOUT, request))).await?;
    let found: BTreeMap<&String, Version> =
        page.groups.iter().filter_map(|group| Some((&group.spec.as_ref()?.name, version_of(group)))).collect();
    let listed = keys
        .iter()
        .map(|key| (key.clone(), found.get(&group_name(key)).copied()))
        .filter(|(_, version)| version.is_some() || page.next_page_token.is_empty())
        .collect();
    Ok(Access { listed, revision: Some(page.revision), ..Access::default() })
}

/// Writes a register and returns the revision of the write.
pub async fn apply(door: &Door, access: &Access) -> Result<u64, Status> {
    let spec = v1::GroupSpec {
        name: group_name(&access.key),
        package: Some("acme/register".to_owned()),
        config: Some(format!("value = {}\n", access.value.unwrap_or_default())),
        ..Default::default()
    };
    let request = v1::ApplyGroupRequest { spec: Some(spec), options: Some(options(access)) };
    Ok(with_timeout(client(door).apply(within(TIMEOUT, request))).await?.revision)
}

/// Deletes a register and returns the revision of the delete.
pub async fn delete(door: &Door, access: &Access) -> Result<u64, Status> {
    let request =
        v1::DeleteGroupRequest { name: group_name(&access.key), options: Some(options(access)), unassign: false };
    Ok(with_timeout(client(door).delete(within(TIMEOUT, request))).await?.revision)
}

fn client(door: &Door) -> GroupServiceClient<tonic::transport::Channel> {
    GroupServiceClient::new(door.channel.clone())
}

fn group_name(key: &str) -> String {
    format!("{key}.register")
}

fn options(access: &Access) -> v1::WriteOptions {
    v1::WriteOptions {
        accept: Vec::new(),
        reason: format!("v{}", access.value.unwrap_or_default()),
        request_id: access.request_id.clone().unwrap_or_default(),
        expected_revision: access.expected.unwrap_or(0),
        actor: "register".to_owned(),
    }
}

/// An unreadable configuration becomes a value that no client writes, so the checks report it.
fn version_of(group: &v1::Group) -> Version {
    let config = group.spec.as_ref().and_then(|spec| spec.config.as_deref());
    let value = config.and_then(|config| config.trim().strip_prefix("value = ")?.parse().ok());
    Version { value: value.unwrap_or(u64::MAX), modified: group.modified_revision }
}

/// Enforces the deadline in the client too, because the response may be lost.
async fn with_timeout<T>(call: impl Future<Output = Result<tonic::Response<T>, Status>>) -> Result<T, Status> {
    match tokio::time::timeout(TIMEOUT, call).await {
        Ok(response) => Ok(response?.into_inner()),
        Err(_) => Err(Status::deadline_exceeded("no answer in time")),
    }
}
