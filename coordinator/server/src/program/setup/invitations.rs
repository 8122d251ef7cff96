//! The three invitations of `init`. They replace those of an earlier `init`.

use rollcall_proto::v1;
use rollcall_proto::v1::access_service_client::AccessServiceClient;
use rollcall_tls::{Invitation, InvitationKind, Secret};
use tonic::Code;
use tonic::transport::Channel;

use super::SetupError;
use crate::program::config::InitArgs;

type Client = AccessServiceClient<Channel>;

pub(super) struct Invitations {
    pub peer: Invitation,
    pub node: Invitation,
    pub user: Invitation,
    /// The keys that the admin had before a restore.
    pub revoked_keys: Vec<String>,
    revoked_count: usize,
}

impl Invitations {
    pub async fn create(channel: Channel, args: &InitArgs, options: &v1::WriteOptions) -> Result<Self, SetupError> {
        let mut client = Client::new(channel);
        let with_uses = |uses| v1::InviteRequest { uses, options: Some(options.clone()), ..Default::default() };
        let grant = Some(v1::Grant { roles: vec![String::from("admin")], groups: Vec::new() });
        let admin = v1::InviteRequest { user: args.admin.to_string(), grant, ..with_uses(1) };
        // ORDER: the person's first. The cluster refuses it if the person has other roles, and nothing has changed then.
        let (user, for_user) = invite(&mut client, InvitationKind::User, admin).await?;
        let (peer, for_peer) = invite(&mut client, InvitationKind::Peer, with_uses(args.peers)).await?;
        let (node, for_node) = invite(&mut client, InvitationKind::Node, with_uses(args.nodes)).await?;
        let revoked_count = revoke_earlier(&mut client, &[for_user.id, for_peer.id, for_node.id], options).await?;
        Ok(Self { peer, node, user, revoked_keys: for_user.revoked_key_ids, revoked_count })
    }

    pub fn lines_to_paste(&self, args: &InitArgs) -> String {
        let InitArgs { admin, peers, nodes, .. } = args;
        let [peer, node, user] = [&self.peer, &self.node, &self.user].map(Invitation::reveal);
        let earlier = if self.revoked_count > 0 { " Those of the earlier `init` are revoked." } else { "" };
        format!(
            "These invitations are secret and expire in one hour.{earlier}\n\n\
             On each other peer (up to {peers}):\n  echo {peer} | sudo rollcall-coordinator join\n\n\
             On each node (up to {nodes}):\n  echo {node} | sudo rollcall-node join\n\n\
             On your own machine, to log in as {admin}:\n  rollcall login {user}"
        )
    }
}

async fn invite(
    client: &mut Client,
    kind: InvitationKind,
    request: v1::InviteRequest,
) -> Result<(Invitation, v1::SecretRegistered), SetupError> {
    let (secret, uses) = (Secret::generate(), request.uses);
    let request = v1::InviteRequest { kind: kind.name().to_owned(), secret_hash: secret.hash().to_vec(), ..request };
    let answer = client.invite(request).await?.into_inner();
    let invitation = Invitation::new(kind, uses, secret, &answer);
    Ok((invitation.ok_or_else(|| SetupError::Refused(String::from("the peer's answer names no CA")))?, answer))
}

/// Revokes the invitations that those with `new_ids` replace, and returns their number.
async fn revoke_earlier(
    client: &mut Client,
    new_ids: &[String],
    options: &v1::WriteOptions,
) -> Result<usize, SetupError> {
    let (new, others): (Vec<_>, Vec<_>) = list(client).await?.into_iter().partition(|it| new_ids.contains(&it.id));
    let mut count = 0;
    for earlier in others.into_iter().filter(|other| new.iter().any(|new| replaces(new, other))) {
        match client.revoke_invitation(v1::RevokeRequest { id: earlier.id, options: Some(options.clone()) }).await {
            Ok(_) => count += 1,
            // Somebody else has just revoked it.
            Err(status) if status.code() == Code::NotFound => {}
            Err(status) => return Err(status.into()),
        }
    }
    Ok(count)
}

/// Whether the same actor has made `other` on the same terms, and it ends sooner. The admin's name may differ.
fn replaces(new: &v1::Invitation, other: &v1::Invitation) -> bool {
    let end = |invitation: &v1::Invitation| invitation.expires_at.map(|time| (time.seconds, time.nanos));
    (&new.invited_by, &new.kind, &new.grant) == (&other.invited_by, &other.kind, &other.grant)
        && (new.subject == other.subject || new.kind == InvitationKind::User.name())
        && end(other) < end(new)
}

async fn list(client: &mut Client) -> Result<Vec<v1::Invitation>, SetupError> {
    let (mut all, mut page_token) = (Vec::new(), String::new());
    loop {
        let page =
            client.list_invitations(v1::ListAccessRequest { page_token, ..Default::default() }).await?.into_inner();
        all.extend(page.invitations);
        page_token = page.next_page_token;
        if page_token.is_empty() {
            return Ok(all);
        }
    }
}
