//! Opens one session after another, and decides how long to wait between them.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rollcall_proto::v1::NodeApplicant;
use rollcall_tls::{Connector, EnrolError};
use tokio::time::{sleep, timeout};

use super::client::{Router, Session};
use super::end::SessionEnd;
use super::endpoints::Endpoints;
use super::security::{Blocked, Security};
use crate::context::node::NodeContext;
use crate::host::disk::SessionMemory;

/// The retry delay after a problem that only an operator can resolve. New credentials end it early.
const REFUSED_PAUSE: Duration = Duration::from_secs(30);

/// Keeps a session open, reconnecting to the next peer whenever it ends. Never returns.
pub async fn run_session(
    node: Arc<NodeContext>,
    configured: Vec<String>,
    memory: SessionMemory,
    security: Security,
    router: Router,
) {
    router.wait_for_first_sample().await;
    let mut sessions = Sessions {
        endpoints: Endpoints::new(&configured, memory.endpoints()),
        configured,
        joined: Vec::new(),
        logged: BTreeSet::new(),
        denial_count: 0,
        session: Session { node, memory, router, security, feature_level: 0 },
    };
    loop {
        let files = sessions.session.security.watch();
        let pause = sessions.attempt().await;
        if pause < REFUSED_PAUSE {
            sessions.session.router.order_updater_block(None);
            sleep(pause).await;
        } else {
            // No schedule patches a node that the cluster refuses, such as one that was removed.
            sessions.session.router.order_updater_block(Some(false));
            let _ = timeout(pause, files.changed()).await;
            sessions.denial_count = 0;
        }
    }
}

struct Sessions {
    session: Session,
    endpoints: Endpoints,
    configured: Vec<String>,
    /// The endpoints that the last join stored.
    joined: Vec<String>,
    /// The problems that were logged since the last session.
    logged: BTreeSet<String>,
    /// Consecutive attempts in which a peer refused the credentials.
    denial_count: usize,
}

impl Sessions {
    /// Runs one session. Returns the delay before the next.
    async fn attempt(&mut self) -> Duration {
        let connector = match self.prepare().await {
            Ok(connector) => connector,
            Err(blocked) => return self.pause_while(&blocked),
        };
        let endpoint = self.endpoints.current().to_owned();
        let end = self.session.run(&endpoint, connector, &self.configured, &mut self.endpoints).await;
        self.session.node.metrics.note_session(false);
        if self.endpoints.failure_count() == 0 {
            self.denial_count = 0;
            self.logged.clear();
        }
        if matches!(&end, SessionEnd::Refused(refused) if refused.reason == "group_not_invited") {
            self.session.router.drop_assignments();
        }
        if end.is_about_credentials() {
            self.session.security.note_rejection();
        }
        self.denial_count = if matches!(end, SessionEnd::Denied(_)) { self.denial_count + 1 } else { 0 };
        let pause = self.pause_after(&endpoint, &end);
        if self.denial_count > self.endpoints.count() { REFUSED_PAUSE } else { pause }
    }

    async fn prepare(&mut self) -> Result<Option<Connector>, Blocked> {
        let Session { node, memory, security, .. } = &mut self.session;
        let applicant = NodeApplicant {
            node_id: node.node_id.to_string(),
            node_name: node.name.to_string(),
            last_epoch: memory.epoch(),
            cluster_id: memory.cluster_id().to_owned(),
        };
        let connector = security.prepare(applicant, &self.endpoints.in_order()).await?;
        let joined = security.endpoints();
        if joined != self.joined {
            self.endpoints = Endpoints::new(&self.configured, &[&joined, memory.endpoints()].concat());
            self.joined = joined;
        }
        if self.endpoints.count() == 0 { Err(Blocked::NotJoined) } else { Ok(connector) }
    }

    fn pause_while(&mut self, blocked: &Blocked) -> Duration {
        // The text of a transient problem varies with the order of the peers.
        let kind = if blocked.is_transient() { "transient".to_owned() } else { blocked.to_string() };
        if !self.logged.insert(kind) {
            tracing::debug!("no session: {blocked}");
        } else if blocked.is_transient() || matches!(blocked, Blocked::NotJoined) {
            tracing::warn!("no session: {blocked}");
        } else {
            tracing::error!("no session: {blocked}. Services keep running");
        }
        // A lagging peer may refuse an enrolment that another accepts.
        let is_denial = matches!(blocked, Blocked::Enrolment(EnrolError::Refused(_)));
        self.denial_count += usize::from(is_denial);
        if blocked.is_transient() || is_denial && self.denial_count <= self.endpoints.count() {
            self.endpoints.advance()
        } else {
            REFUSED_PAUSE
        }
    }

    fn pause_after(&mut self, endpoint: &str, end: &SessionEnd) -> Duration {
        let (Session { node, memory, .. }, endpoints) = (&mut self.session, &mut self.endpoints);
        match end {
            SessionEnd::Pinned | SessionEnd::ServicesChanged => Duration::ZERO,
            // The hello carried an old epoch, so the peer took it for a delayed one. Retry with the new epoch.
            SessionEnd::Refused(refused) if memory.learn(refused.revision) => {
                tracing::debug!(endpoint, revision = refused.revision, "saying hello again");
                Duration::ZERO
            }
            SessionEnd::Refused(refused) if !refused.retry => {
                tracing::error!(
                    endpoint, node_id = %node.node_id, name = %node.name, reason = refused.reason,
                    "the coordinator refuses this node: {}. Trying again every {REFUSED_PAUSE:?}", refused.message
                );
                endpoints.advance();
                REFUSED_PAUSE
            }
            // All peers give the same answer, so one message is enough.
            SessionEnd::LowLevel(_) => {
                if self.logged.insert("low level".to_owned()) {
                    tracing::warn!("no session: {end}");
                }
                endpoints.advance()
            }
            end => {
                let pause = endpoints.advance();
                // Warn once per peer and once per kind of refusal, then log at debug level.
                let is_new_refusal = end.refusal_kind().is_some_and(|kind| self.logged.insert(kind));
                if is_new_refusal || endpoints.failure_count() <= endpoints.count() {
                    tracing::warn!(endpoint, %end, next = endpoints.current(), "no session");
                } else {
                    tracing::debug!(endpoint, %end, ?pause, next = endpoints.current(), "no session");
                }
                pause
            }
        }
    }
}
