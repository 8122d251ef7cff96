//! The three invitations of `init`. They replace those of an earlier `init`.

use rollcall_ident::UserName;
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
    ids: [String; 3],
}

impl Invitations {
    pub async fn create(
        channel: Channel,
        args: &InitArgs,
        admin: &UserName,
        options: &v1::WriteOptions,
    ) -> Result<Self, SetupError> {
        let mut client = Client::new(channel);
        let with_uses = |uses| v1::InviteRequest { uses, options: Some(options.clone()), ..Default::default() };
        let grant = Some(v1::Grant { roles: vec![String::from("admin")], groups: Vec::new() });
        let admin = v1::InviteRequest { user: admin.to_string(), grant, ..with_uses(1) };
        // ORDER: the person's first. The cluster refuses it if the person has other roles, and nothing has changed then.
        let (user, for_user) = invite(&mut client, InvitationKind::User, admin).await?;
        let (peer, for_peer) = invite(&mut client, InvitationKind::Peer, with_uses(args.peers)).await?;
        let (node, for_node) = invite(&mut client, InvitationKind::Node, with_uses(args.nodes)).await?;
        let ids = [for_user.id, for_peer.id, for_node.id];
        // Those of `--join-agent` end with the command, so they take no other's place.
        let revoked_count = if args.join_agent { 0 } else { revoke_earlier(&mut client, &ids, options).await? };
        Ok(Self { peer, node, user, revoked_keys: for_user.revoked_key_ids, revoked_count, ids })
    }

    /// Revokes those that are still open.
    pub async fn revoke(&self, channel: Channel, options: &v1::WriteOptions) -> Result<(), SetupError> {
        let mut client = Client::new(channel);
        for id in &self.ids {
            revoke(&mut client, id.clone(), options).await?;
        }
        Ok(())
    }

    pub fn lines_to_paste(&self, args: &InitArgs, admin: &UserName) -> String {
        let InitArgs { peers, nodes, .. } = args;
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
        count += usize::from(revoke(client, earlier.id, options).await?);
    }
    Ok(count)
}

/// Returns false if it is used up, or if somebody else has just revoked it.
async fn revoke(client: &mut Client, id: String, options: &v1::WriteOptions) -> Result<bool, SetupError> {
    match client.revoke_invitation(v1::RevokeRequest { id, options: Some(options.clone()) }).await {
        Ok(_) => Ok(true),
        Err(status) if status.code() == Code::NotFound => Ok(false),
        Err(status) => Err(status.into()),
    }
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
