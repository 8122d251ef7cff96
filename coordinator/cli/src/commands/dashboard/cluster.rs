//! Gives the page the CLI's client, with its credentials, its retries and its choice of a peer.

use std::sync::Arc;

use rollcall_page::{Api, Problem, ProblemKind, UpdatesStream, ViewStream, Write};
use rollcall_proto::v1;
use tokio::runtime::Handle;

use crate::commands::rollout::verb::Verb;
use crate::input::args::WriteArgs;
use crate::input::failure::Failure;
use crate::remote::client::{Client, alerts, nodes, rollouts, views};

pub struct Cluster(Arc<Client>);

impl Cluster {
    pub fn new(client: Client) -> Self {
        Self(Arc::new(client))
    }

    /// Runs `call` on a thread of its own, because the client's futures can't move between threads.
    async fn call<T: Send + 'static>(
        &self,
        call: impl AsyncFnOnce(&Client) -> Result<T, Failure> + Send + 'static,
    ) -> Result<T, Problem> {
        let (client, runtime) = (self.0.clone(), Handle::current());
        let run = move || runtime.block_on(call(&client)).map_err(problem);
        tokio::task::spawn_blocking(run).await.map_err(|error| problem(Failure::failed(error)))?
    }
}

#[tonic::async_trait]
impl Api for Cluster {
    async fn get(&self, request: v1::ViewRequest) -> Result<v1::View, Problem> {
        self.call(async move |client: &Client| client.call(request, async |to, it| views(to).get(it).await).await).await
    }

    async fn watch(&self, request: v1::ViewRequest) -> Result<ViewStream, Problem> {
        self.call(async move |client: &Client| client.call(request, async |to, it| views(to).watch(it).await).await)
            .await
    }

    async fn updates(&self, request: v1::UpdatesRequest) -> Result<UpdatesStream, Problem> {
        self.call(async move |client: &Client| client.call(request, async |to, it| views(to).updates(it).await).await)
            .await
    }

    async fn write(&self, write: Write) -> Result<(), Problem> {
        self.call(async move |client: &Client| send(client, write).await).await
    }

    fn prefer_another_peer(&self) {
        self.0.prefer_another();
    }
}

async fn send(client: &Client, write: Write) -> Result<(), Failure> {
    macro_rules! call {
        ($request:ident, $send:expr) => {{
            let mut request = $request;
            request.options.get_or_insert_default().request_id = WriteArgs::default().into_wire().request_id;
            client.call(request, $send).await.map(drop)
        }};
    }
    match write {
        Write::Steer(verb, request) => call!(request, async |to, it| Verb::from(verb).send(to, it).await),
        Write::Undo(request) => call!(request, async |to, it| rollouts(to).undo(it).await),
        Write::RollBack(request) => call!(request, async |to, it| rollouts(to).roll_back(it).await),
        Write::Restart(request) => call!(request, async |to, it| rollouts(to).restart(it).await),
        Write::PassAlert(request) => call!(request, async |to, it| alerts(to).pass(it).await),
        Write::Hold(request) => call!(request, async |to, it| nodes(to).hold(it).await),
        Write::Release(request) => call!(request, async |to, it| nodes(to).release(it).await),
        Write::TakeOut(request) => call!(request, async |to, it| nodes(to).take_out(it).await),
        Write::BringIn(request) => call!(request, async |to, it| nodes(to).bring_in(it).await),
    }
}

/// Only selects the method. The page's request has the arguments.
impl From<rollcall_page::Verb> for Verb {
    fn from(verb: rollcall_page::Verb) -> Self {
        use rollcall_page::Verb as Method;
        match verb {
            Method::Approve => Self::Approve,
            Method::Deny => Self::Deny,
            Method::Pause => Self::Pause { until: None },
            Method::Resume => Self::Resume { until: None },
            Method::Promote => Self::Promote { full: false },
            Method::Next => Self::Next,
            Method::Retry => Self::Retry { node: None, skip_drain: false, kill: false },
            Method::Skip => Self::Skip { node: String::new() },
            Method::Abort => Self::Abort,
            Method::Stop => Self::Stop,
        }
    }
}

fn problem(failure: Failure) -> Problem {
    match &failure {
        Failure::Refused { reason, .. } => Problem::refusal(reason, failure.to_string()),
        _ => Problem { kind: ProblemKind::Unavailable, text: failure.to_string() },
    }
}
