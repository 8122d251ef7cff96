//! `NotificationService`.

use rollcall_ident::{Feature, Pattern, UserName};
use rollcall_proto::v1;
use rollcall_proto::v1::notification_service_server::NotificationService;
use rollcall_rollout::{Command, NotifyCommand, NotifyRejection, Subscription};
use tonic::{Request, Response, Status};

use super::api::{Api, Caller};
use crate::convert::access::parse_patterns;
use crate::convert::{self, FieldError, receiver};
use crate::notify::{self, Destination, Payload};

/// BOUND: the patterns of one receiver, which `apply` matches against each notice.
const MAX_GROUP_PATTERNS: usize = 64;

/// Receivers of notifications.
pub struct Notifications(pub Api);

type Changed = Result<Response<v1::ReceiverChanged>, Status>;

#[tonic::async_trait]
impl NotificationService for Notifications {
    async fn add(&self, request: Request<v1::AddReceiverRequest>) -> Changed {
        let caller = Caller::of(&request);
        let v1::AddReceiverRequest { name, format, url, signing_key, groups, kinds, options } = request.into_inner();
        let (name, format, kinds) = (receiver::name(&name)?, receiver::format(&format)?, receiver::kinds(&kinds)?);
        if groups.len() > MAX_GROUP_PATTERNS {
            return Err(FieldError::new("groups", format!("has over {MAX_GROUP_PATTERNS} patterns; use `*`")).into());
        }
        let (groups, destination) =
            (parse_patterns("groups", &groups)?, Destination::parse(format, &url, &signing_key)?);
        let view = self.0.read(&caller, None).await?;
        self.0.expect_feature(Feature::Notifications, "notify")?;
        let key = notify::key_for(&self.0.consensus()?, &view, &name).await?;
        let is_unmatched = |pattern: &&Pattern| !view.state.groups().keys().any(|it| pattern.matches(it.as_str()));
        let unmatched_groups = groups.0.iter().filter(is_unmatched).map(ToString::to_string).collect();
        let subscription = Subscription { format, groups, kinds, key: key.id, sealed: destination.seal(&key, &name) };
        let changed = self.write(&caller, options, NotifyCommand::Add { name, subscription }).await?;
        Ok(changed.map(|changed| v1::ReceiverChanged { unmatched_groups, ..changed }))
    }

    async fn remove(&self, request: Request<v1::RemoveReceiverRequest>) -> Changed {
        let caller = Caller::of(&request);
        let v1::RemoveReceiverRequest { name, options } = request.into_inner();
        self.0.expect_feature(Feature::Notifications, "notify")?;
        self.write(&caller, options, NotifyCommand::Remove { name: receiver::name(&name)? }).await
    }

    async fn list(
        &self,
        request: Request<v1::ListReceiversRequest>,
    ) -> Result<Response<v1::ListReceiversResponse>, Status> {
        let view = self.0.read(&Caller::of(&request), request.get_ref().options).await?;
        let receivers = view.state.receivers().iter().map(|(name, it)| receiver::receiver(name, it)).collect();
        Ok(Response::new(v1::ListReceiversResponse { revision: view.revision.0, receivers }))
    }

    async fn test(
        &self,
        request: Request<v1::TestReceiverRequest>,
    ) -> Result<Response<v1::TestReceiverResponse>, Status> {
        let caller = Caller::of(&request);
        let name: UserName = receiver::name(&request.get_ref().name)?;
        let (view, consensus) = (self.0.read(&caller, None).await?, self.0.consensus()?);
        let unknown = || convert::refused(&NotifyRejection::UnknownReceiver(name.clone()).into());
        let subscription = &view.state.receivers().get(&name).ok_or_else(unknown)?.subscription;
        let payload = Payload::test(consensus.cluster_id(), caller.wall_time());
        let sent = tokio::time::timeout_at(caller.deadline, notify::deliver(&consensus, &name, subscription, &payload));
        let problem = match sent.await {
            Ok(sent) => sent.err().map(|undelivered| undelivered.problem).unwrap_or_default(),
            Err(_) => "it gives no answer in time".to_owned(),
        };
        Ok(Response::new(v1::TestReceiverResponse { peer_id: consensus.peer_id().0, problem }))
    }
}

impl Notifications {
    async fn write(&self, caller: &Caller, options: Option<v1::WriteOptions>, command: NotifyCommand) -> Changed {
        let written = self.0.write(caller, options, Command::Notify(Box::new(command))).await?;
        Ok(Response::new(v1::ReceiverChanged { revision: written.revision.0, unmatched_groups: Vec::new() }))
    }
}
