//! `NotificationService`.

use std::time::Duration;

use rollcall_ident::{Pattern, UserName};
use rollcall_proto::v1;
use rollcall_proto::v1::notification_service_server::NotificationService;
use rollcall_rollout::{
    Command, MessageFormat, NotifyCommand, NotifyRejection, Patterns, Receiver, SealingKeyId, State, Subscription,
    SubscriptionPatch,
};
use tokio::time::Instant;
use tonic::{Code, Request, Response, Status};

use super::Services;
use crate::api::calls::Caller;
use crate::consensus::raft::View;
use crate::duties::notify::{self, GivenSecrets, Payload, Secrets};
use crate::messages::convert::access::parse_patterns;
use crate::messages::convert::{self, FieldError, receiver};

/// BOUND: a test ends this long before its call, so that the caller learns the cause.
const ANSWER_MARGIN: Duration = Duration::from_millis(500);

/// BOUND: the patterns of one receiver, which `apply` matches against each notice.
const MAX_GROUP_PATTERNS: usize = 64;

type Changed = Result<Response<v1::ReceiverChanged>, Status>;

#[tonic::async_trait]
impl NotificationService for Services {
    async fn add(&self, request: Request<v1::AddReceiverRequest>) -> Changed {
        let caller = Caller::of(&request);
        let v1::AddReceiverRequest {
            name,
            format,
            url,
            signing_key,
            groups,
            kinds,
            options,
            header,
            mail_from,
            mail_to,
            mail_ca,
        } = request.into_inner();
        let name = receiver::name(&name)?;
        let format = receiver::format(&format)?;
        let groups = parse_groups(&groups)?;
        let header = Some(Secrets::parse_header(&header)?);
        let mail_ca = Some(mail_ca.as_str()).filter(|pem| !pem.is_empty());
        let given = GivenSecrets {
            url: &url,
            signing_key: &signing_key,
            header,
            mail_from: &mail_from,
            mail_to: &mail_to,
            mail_ca,
        };
        let view = self.api.read(&caller, None).await?;
        let kinds = receiver::kinds(&kinds, view.state.feature_level())?;
        let consensus = self.api.consensus()?;
        let unmatched_groups = unmatched(&groups, &view.state);
        let subscription = if let Some(Receiver { subscription, .. }) = view.state.receivers().get(&name) {
            let stored = Secrets::load(&consensus, name.as_str(), subscription.key, &subscription.sealed).await;
            let is_same = subscription.format == format
                && subscription.hears_of(&groups, &kinds)
                && stored.is_ok_and(|stored| stored.are_given(format, &given));
            if !is_same {
                return Err(convert::refused(&NotifyRejection::ReceiverExists(name).into()));
            }
            if !caller.has_tried_before(&view.state, options.as_ref())? {
                let revision = view.revision.0;
                return Ok(Response::new(v1::ReceiverChanged { revision, unmatched_groups, unchanged: true }));
            }
            // A retry makes the same command, and gets the first answer.
            subscription.clone()
        } else {
            let (key, sealed) =
                Secrets::parse(format, given, None)?.seal(&consensus, &view, name.as_str(), None).await?;
            Subscription { format, groups, kinds, key, sealed }
        };
        let changed = self.change_receivers(&caller, options, NotifyCommand::Add { name, subscription }).await?;
        Ok(changed.map(|changed| v1::ReceiverChanged { unmatched_groups, ..changed }))
    }

    async fn change(&self, request: Request<v1::ChangeReceiverRequest>) -> Changed {
        let caller = Caller::of(&request);
        let request = request.into_inner();
        let name = receiver::name(&request.name)?;
        let groups = (!request.groups.is_empty()).then(|| parse_groups(&request.groups)).transpose()?;
        let view = self.api.read(&caller, None).await?;
        let level = view.state.feature_level();
        let kinds = (!request.kinds.is_empty()).then(|| receiver::kinds(&request.kinds, level)).transpose()?;
        let secrets = self.changed_secrets(&view, &name, &request).await?;
        let unmatched_groups = groups.as_ref().map(|groups| unmatched(groups, &view.state)).unwrap_or_default();
        let patch = SubscriptionPatch { groups, kinds, secrets };
        let changed = self.change_receivers(&caller, request.options, NotifyCommand::Change { name, patch }).await?;
        Ok(changed.map(|changed| v1::ReceiverChanged { unmatched_groups, ..changed }))
    }

    async fn remove(&self, request: Request<v1::RemoveReceiverRequest>) -> Changed {
        let caller = Caller::of(&request);
        let v1::RemoveReceiverRequest { name, options } = request.into_inner();
        self.change_receivers(&caller, options, NotifyCommand::Remove { name: receiver::name(&name)? }).await
    }

    async fn list(
        &self,
        request: Request<v1::ListReceiversRequest>,
    ) -> Result<Response<v1::ListReceiversResponse>, Status> {
        let view = self.api.read(&Caller::of(&request), request.get_ref().options).await?;
        let consensus = self.api.consensus()?;
        let mut receivers = Vec::new();
        for (name, stored) in view.state.receivers().iter() {
            // A list must not wait for other peers. `doctor` reports a missing key.
            let key = consensus.security().sealing_key(stored.subscription.key).await.ok().flatten();
            let secrets = key.and_then(|key| Secrets::open(&key, name.as_str(), &stored.subscription.sealed));
            let header_name = secrets.as_ref().and_then(Secrets::header_name);
            receivers.push(receiver::receiver(name, stored, header_name.unwrap_or_default().to_owned()));
        }
        Ok(Response::new(v1::ListReceiversResponse { revision: view.revision.0, receivers }))
    }

    async fn test(
        &self,
        request: Request<v1::TestReceiverRequest>,
    ) -> Result<Response<v1::TestReceiverResponse>, Status> {
        let caller = Caller::of(&request);
        let name: UserName = receiver::name(&request.get_ref().name)?;
        let view = self.api.read(&caller, None).await?;
        let consensus = self.api.consensus()?;
        let stored = find(&view.state, &name)?;
        let payload = Payload::test(consensus.cluster_id(), view.state.profile(), caller.wall_time());
        let time_left = caller.deadline.saturating_duration_since(Instant::now());
        let timeout = time_left - ANSWER_MARGIN.min(time_left / 2);
        let sent = Box::pin(notify::send_test(&consensus, &name, &stored.subscription, &payload, timeout));
        let problem = match tokio::time::timeout_at(caller.deadline, sent).await {
            Ok(sent) => sent.err().map(|failed| failed.to_string()).unwrap_or_default(),
            Err(_) => "it gives no answer in time".to_owned(),
        };
        let peer_id = consensus.peer_id().0;
        Ok(Response::new(v1::TestReceiverResponse { peer_id, problem, disabled: stored.is_disabled }))
    }
}

impl Services {
    /// Merges the request into the stored secrets. Returns `None` if it names none of them.
    async fn changed_secrets(
        &self,
        view: &View,
        name: &UserName,
        request: &v1::ChangeReceiverRequest,
    ) -> Result<Option<(MessageFormat, SealingKeyId, Vec<u8>)>, Status> {
        let v1::ChangeReceiverRequest { format, url, signing_key, header, remove_header, mail_from, mail_to, .. } =
            request;
        let mail_ca = match (request.mail_ca.as_str(), request.remove_mail_ca) {
            ("", false) => None,
            ("", true) => Some(""),
            (_, true) => return Err(FieldError::new("remove_mail_ca", "can't be used with `mail_ca`").into()),
            (pem, false) => Some(pem),
        };
        if [format, url, signing_key, header, mail_from].iter().all(|text| text.is_empty())
            && mail_to.is_empty()
            && mail_ca.is_none()
            && !remove_header
        {
            return Ok(None);
        }
        let header = match (Secrets::parse_header(header)?, *remove_header) {
            (Some(_), true) => return Err(FieldError::new("remove_header", "can't be used with `header`").into()),
            (None, false) => None,
            (header, _) => Some(header),
        };
        let consensus = self.api.consensus()?;
        let subscription = &find(&view.state, name)?.subscription;
        let format = if format.is_empty() { subscription.format } else { receiver::format(format)? };
        let stored = Secrets::load(&consensus, name.as_str(), subscription.key, &subscription.sealed).await.map_err(
            |problem| {
                let message = format!("{problem}; see `rollcall doctor`, or remove the receiver and add it again");
                convert::problem(Code::FailedPrecondition, "sealing_key_missing", message)
            },
        )?;
        let given = GivenSecrets { url, signing_key, header, mail_from, mail_to, mail_ca };
        let secrets = Secrets::parse(format, given, Some(stored))?;
        let (key, sealed) =
            secrets.seal(&consensus, view, name.as_str(), Some((subscription.key, &subscription.sealed))).await?;
        Ok(Some((format, key, sealed)))
    }

    async fn change_receivers(
        &self,
        caller: &Caller,
        options: Option<v1::WriteOptions>,
        command: NotifyCommand,
    ) -> Changed {
        let written = self.api.write(caller, options, Command::Notify(Box::new(command))).await?;
        Ok(Response::new(v1::ReceiverChanged { revision: written.revision.0, ..Default::default() }))
    }
}

fn find<'a>(state: &'a State, name: &UserName) -> Result<&'a Receiver, Status> {
    state.receivers().get(name).ok_or_else(|| convert::refused(&NotifyRejection::UnknownReceiver(name.clone()).into()))
}

fn parse_groups(texts: &[String]) -> Result<Patterns, Status> {
    if texts.len() > MAX_GROUP_PATTERNS {
        return Err(FieldError::new("groups", format!("has over {MAX_GROUP_PATTERNS} patterns; use `*`")).into());
    }
    Ok(parse_patterns("groups", texts)?)
}

/// The patterns that match no group now.
fn unmatched(groups: &Patterns, state: &State) -> Vec<String> {
    let is_unmatched = |pattern: &&Pattern| !state.groups().keys().any(|group| pattern.matches(group.as_str()));
    groups.0.iter().filter(is_unmatched).map(ToString::to_string).collect()
}
