//! Who may call each gRPC method and HTTP route. A path without a row is refused.

/// The callers that a row admits. The local socket counts as an admin, and an admin has every role.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Audience {
    /// No key is needed.
    Anyone,
    /// Every key that the cluster knows.
    AnyKey,
    /// Nodes and people.
    CertificateHolder,
    Node,
    /// People and bearer keys with any role, and peers.
    Viewer,
    Operator,
    Approver,
    Publisher,
    Admin,
    /// Only the local socket.
    Local,
    /// Only peers. Their service admits them itself, because it must work while the state is behind.
    Peer,
}

/// Until when callers without a key are served.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Keyless {
    Never,
    /// Until `cluster secure`.
    WhileOpen,
    /// Until `cluster secure --finish`.
    UntilFinished,
}

/// One row of the table.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Rule {
    pub audience: Audience,
    pub keyless: Keyless,
}

use Audience::{Admin, AnyKey, Anyone, Approver, CertificateHolder, Local, Node, Operator, Peer, Publisher, Viewer};
use Keyless::{Never, UntilFinished, WhileOpen};

/// The rule for `/SERVICE/METHOD`.
pub fn grpc_rule(path: &str) -> Option<Rule> {
    let (service, method) = path.strip_prefix('/')?.split_once('/')?;
    let (audience, keyless) = match (service, method) {
        ("rollcall.peer.v1.Peer", "Call" | "Append" | "Snapshot" | "File") => (Peer, UntilFinished),
        ("grpc.health.v1.Health", "Check" | "Watch") => (Anyone, UntilFinished),
        ("grpc.reflection.v1.ServerReflection", "ServerReflectionInfo") => (AnyKey, UntilFinished),
        ("grpc.reflection.v1alpha.ServerReflection", "ServerReflectionInfo") => (AnyKey, UntilFinished),
        _ => api_row(service.strip_prefix("rollcall.v1.")?.strip_suffix("Service")?, method)?,
    };
    Some(Rule { audience, keyless })
}

fn api_row(service: &str, method: &str) -> Option<(Audience, Keyless)> {
    Some(match (service, method) {
        ("Access", "WhoAmI") => (AnyKey, UntilFinished),
        ("Access", "Renew") => (CertificateHolder, Never),
        ("Access", "Status" | "StatusPage" | "ListKeylessCallers") => (Viewer, UntilFinished),
        ("Access", "Invite" | "ListInvitations" | "RevokeInvitation") => (Admin, Never),
        ("Access", "CreateKey" | "ListKeys" | "RevokeKey") => (Admin, Never),
        ("Access", "ListUsers" | "SetRoles" | "RemoveUser") => (Admin, Never),
        ("Access", "AllowClear" | "AllowOperators" | "FinishSecuring") => (Admin, Never),
        ("Access", "ConfirmUser") => (Local, Never),
        ("Agent", "Session") => (Node, UntilFinished),
        // The leader sends the credentials to these URLs, and a silence can hide every alert.
        ("Alert", "SetConnection" | "Disconnect" | "Configure" | "Get" | "Test") => (Admin, WhileOpen),
        ("Alert", "Pass") => (Operator, UntilFinished),
        ("Assignment", "Assign") => (Admin, WhileOpen),
        ("Assignment", "Approve") => (Approver, WhileOpen),
        // Peers relay it. The service requires an operator of the group, or an admin.
        ("Assignment", "Inspect") => (Viewer, WhileOpen),
        ("Authority", "Init" | "Join" | "Secure") => (Local, Never),
        ("Authority", "Rotate" | "ExportKey") => (Admin, Never),
        ("Channel", "List" | "ListDeployments" | "ListQuarantine") => (Viewer, UntilFinished),
        ("Channel", "Create" | "Delete" | "Promote" | "Demote") => (Operator, UntilFinished),
        ("Channel", "AddQuarantine" | "RemoveQuarantine" | "FreeSuspects") => (Operator, UntilFinished),
        // Agents of 0.7 read the feature level from the status.
        ("Cluster", "Status") => (AnyKey, UntilFinished),
        ("Cluster", "Doctor") => (Viewer, UntilFinished),
        ("Cluster", "TransferLeader" | "SaveSnapshot") => (Admin, UntilFinished),
        // These decide who holds the CA key.
        ("Cluster", "Init" | "AddPeer" | "RemovePeer") => (Admin, WhileOpen),
        // Messages ask people to open this URL.
        ("Cluster", "SetProfile") => (Admin, WhileOpen),
        ("Enrolment", "Enrol") => (Anyone, Never),
        ("Event", "List" | "Watch" | "Audit") => (Viewer, UntilFinished),
        ("Group", "Get" | "List") => (Viewer, UntilFinished),
        ("Group", "Apply" | "Replace" | "Preview" | "Delete") => (Operator, UntilFinished),
        // The service requires an operator of the group.
        ("Log", "Read") => (Operator, WhileOpen),
        ("Node", "List" | "Get") => (Viewer, UntilFinished),
        ("Node", "Hold" | "Release" | "TakeOut" | "BringIn" | "LetNodeGo" | "SetHealth") => (Operator, UntilFinished),
        ("Node", "Remove" | "Replace" | "ConfirmPeer") => (Admin, UntilFinished),
        // A receiver learns of every group, and makes the leader send requests.
        ("Notification", "Add" | "Change" | "List" | "Test" | "Remove") => (Admin, WhileOpen),
        ("Package", "List") => (Viewer, UntilFinished),
        ("Rollout", "Plan" | "PlanRollback" | "Get" | "List" | "Watch" | "Explain") => (Viewer, UntilFinished),
        ("Rollout", "Start" | "Undo" | "Pause" | "Resume" | "Promote" | "Next") => (Operator, UntilFinished),
        ("Rollout", "Stop" | "Abort" | "Retry" | "Skip" | "Restart" | "RollBack") => (Operator, UntilFinished),
        ("Rollout", "Reload" | "Finalize") => (Operator, UntilFinished),
        ("Rollout", "Approve" | "Deny") => (Approver, UntilFinished),
        // The service limits a node to the packages of its groups.
        ("Store", "List" | "Download") => (AnyKey, UntilFinished),
        // An upload runs code on the nodes, which no caller without a key could do before.
        ("Store", "CheckUpload" | "Upload" | "Remove") => (Publisher, WhileOpen),
        ("Store", "SetLimits" | "RestrictDownloads") => (Admin, WhileOpen),
        // The service requires the rights for each machine. A task runs code there, so it needs a key like an upload.
        ("Task", "Plan" | "Start") => (Operator, WhileOpen),
        ("Schedule", "List") => (Viewer, UntilFinished),
        ("Schedule", "Preview" | "Set" | "Remove" | "Start") => (Operator, WhileOpen),
        ("Token", "List") => (Viewer, UntilFinished),
        ("Token", "Revoke") => (Operator, UntilFinished),
        // The service requires the rights for the group, and for what the plan turns out to do.
        ("Upgrade", "Plan" | "Start") => (Operator, WhileOpen),
        // `Updates` names packages only to a caller who may patch their machine.
        ("View", "Get" | "Watch" | "Updates") => (Viewer, UntilFinished),
        ("Window", "List" | "ListFreezes") => (Viewer, UntilFinished),
        ("Window", "Add" | "Remove" | "CreateFreeze" | "LiftFreeze") => (Operator, UntilFinished),
        _ => return None,
    })
}

/// Whether a peer answers this method below the serving level. These calls show and remove what holds the level back, or
/// finish the creation of a cluster.
pub fn works_at_any_level(path: &str) -> bool {
    let Some(method) = path.strip_prefix("/rollcall.v1.") else { return true };
    ["ClusterService/Status", "ClusterService/RemovePeer", "ClusterService/Init", "AuthorityService/Init"]
        .contains(&method)
}

/// The rule for a path of the HTTP port.
pub fn http_rule(path: &str) -> Option<Rule> {
    let audience = match path {
        "/healthz" | "/readyz" => Anyone,
        "/metrics" => Viewer,
        // The local socket serves no HTTP, so a secure cluster shows this page only through `rollcall dashboard`.
        _ if rollcall_page::serves(path) => Local,
        _ => return None,
    };
    Some(Rule { audience, keyless: UntilFinished })
}

#[cfg(test)]
mod tests {
    use prost::Message as _;
    use prost_types::FileDescriptorSet;

    use super::*;

    #[test]
    fn every_method_has_a_row() {
        let sets = [
            rollcall_proto::DESCRIPTOR_SET,
            tonic_health::pb::FILE_DESCRIPTOR_SET,
            tonic_reflection::pb::v1::FILE_DESCRIPTOR_SET,
            tonic_reflection::pb::v1alpha::FILE_DESCRIPTOR_SET,
        ];
        for file in sets.into_iter().flat_map(|set| FileDescriptorSet::decode(set).unwrap().file) {
            for service in &file.service {
                for method in &service.method {
                    let path = format!("/{}.{}/{}", file.package(), service.name(), method.name());
                    assert!(grpc_rule(&path).is_some(), "{path} has no row");
                }
            }
        }
    }

    #[test]
    fn only_the_exact_path_matches() {
        for path in ["", "/", "/Group/Get", "//rollcall.v1.GroupService/Get", "/grpc.health.v1.Health/Check/"] {
            assert_eq!(grpc_rule(path), None, "{path}");
        }
    }
}
