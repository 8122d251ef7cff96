//! `rollcall login` and `rollcall whoami`.

use std::path::PathBuf;
use std::time::Duration;

use clap::Args;
use rollcall_ident::Endpoint;
use rollcall_proto::v1;
use rollcall_proto::v1::enrol_request::Applicant;
use rollcall_tls::secret_input::read_invitation;
use rollcall_tls::{Connector, EnrolError, Enrolled, Enrolment, InvitationKind, Pinned, Secret, TrustError};

use crate::display::output::duration;
use crate::display::view::{CallerView, ContextView};
use crate::input::contexts::{Context, Contexts, user_of};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{access, refusal_of_stream};

/// BOUND: the handshake with one peer. It is as long as that of an enrolment.
const PROBE_TIMEOUT: Duration = Duration::from_secs(5);

/// Log in to a secure cluster with an invitation, and make it the current context
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall login                                        asks for the invitation
  rollcall login --file invitation --context staging")]
pub struct LoginArgs {
    /// An invitation for one use, from `rollcall invite user` [default: standard input]
    #[arg(value_name = "INVITATION")]
    invitation: Option<String>,
    /// Read the invitation from this file
    #[arg(long, value_name = "FILE", conflicts_with = "invitation")]
    file: Option<PathBuf>,
}

/// Runs `login`. No context changes until the cluster has accepted the new key.
pub async fn run(args: LoginArgs, app: &App) -> Outcome {
    let invitation = read_invitation(InvitationKind::User, args.invitation.as_deref(), args.file.as_deref());
    let invitation = invitation.map_err(|error| Failure::Usage(error.to_string()))?;
    let (contexts, secret) = (Contexts::locate()?, invitation.secret.clone());
    contexts.expect_own()?;
    let mut gateways = app.config.given_endpoints.clone();
    if gateways.is_empty() {
        let is_invited =
            |context: &Context| context.pin() == Some(invitation.pin) || context.folder.was_enrolled_with(&secret);
        gateways = contexts.all().into_iter().find(is_invited).map(|context| context.gateways()).unwrap_or_default();
    }
    let enrolment = Enrolment::from(invitation).through(gateways.iter().map(ToString::to_string));
    let limit = app.config.timeout * u32::try_from(enrolment.endpoints.len()).unwrap_or(1);
    let named = app.config.context.as_ref().map(|name| contexts.named(name));
    let context =
        tokio::time::timeout(limit, log_in(&contexts, named, &enrolment, &secret)).await.map_err(|_| {
            Failure::TimedOut(format!("no peer answered within {}; it is safe to repeat the command", duration(limit)))
        })??;
    remember_gateways(&context, &gateways).await?;
    contexts.set_current(&context.name)?;
    let view = ContextView::new(&context, true);
    let (user, cluster) = (view.user.clone().unwrap_or_default(), view.cluster_id.clone().unwrap_or_default());
    app.output
        .show_change(&view, &format!("logged in as {user} to cluster {cluster}; context {} is current", view.name))?;
    Ok(Exit::Done)
}

async fn log_in(
    contexts: &Contexts,
    named: Option<Context>,
    enrolment: &Enrolment,
    secret: &Secret,
) -> Result<Context, Failure> {
    for context in named.clone().map_or_else(|| contexts.all(), |context| vec![context]) {
        if context.folder.was_enrolled_with(secret)
            && let Ok(credentials) = context.credentials()
            && enrolment.identify(&credentials).await.is_some()
        {
            return Ok(context);
        }
    }
    if let Some(context) = &named {
        expect_same_cluster(context, enrolment).await?;
    }
    let staging = contexts.staging(secret);
    let enrolled = staging.stage(enrolment, Applicant::User(v1::UserApplicant {})).await.map_err(to_failure)?;
    let context = named.unwrap_or_else(|| choose_context(contexts, &enrolled));
    context.folder.replace_with(&staging).map_err(Failure::failed)?;
    Ok(context)
}

/// Stores the addresses only if the cluster answers at one of them. A variable or the config file may name another
/// cluster.
async fn remember_gateways(context: &Context, gateways: &[Endpoint]) -> Result<(), Failure> {
    let connector = Connector::new(context.credentials()?.trust, None)?;
    for address in gateways {
        if answers(&connector, address.as_str()).await {
            return context.save_gateways(gateways).map_err(Failure::failed);
        }
    }
    Ok(())
}

/// Whether a peer that `connector` trusts is at this address.
async fn answers(connector: &Connector, address: &str) -> bool {
    matches!(tokio::time::timeout(PROBE_TIMEOUT, connector.connect(address)).await, Ok(Ok(_)))
}

/// Keeps a login from replacing the key for another cluster. The pins also differ after a rotation, so a peer decides.
async fn expect_same_cluster(context: &Context, enrolment: &Enrolment) -> Result<(), Failure> {
    let Some(pin) = context.pin().filter(|pin| *pin != enrolment.trust.pin) else { return Ok(()) };
    let stored = Connector::new(Pinned { pin, peer_time: None }, None)?;
    let invited = Connector::new(enrolment.trust, None)?;
    for address in &enrolment.endpoints {
        if !answers(&invited, address).await {
            continue;
        }
        return match stored.connect(address).await {
            Ok(_) => Ok(()),
            Err(error) if TrustError::find(&error).is_some() => Err(Failure::Usage(format!(
                "the invitation is for another cluster than context {0}; choose another --context, or run `rollcall context remove {0}`",
                context.name
            ))),
            Err(error) => Err(Failure::Unreachable(format!("{address}: {error}"))),
        };
    }
    Ok(())
}

/// The same person's context for this cluster, or else a free name.
fn choose_context(contexts: &Contexts, enrolled: &Enrolled) -> Context {
    let user = user_of(enrolled.chain.first()).unwrap_or_default();
    let is_same = |context: &Context| {
        context.pin().is_some_and(|pin| enrolled.chain.leads_to(pin))
            && context.certificate().as_ref().and_then(user_of).is_none_or(|name| name == user)
    };
    let names = ["default".to_owned(), format!("{user}-{:.8}", enrolled.cluster_id)];
    let names = names.into_iter().chain((2_u32..).map(|number| format!("context-{number}")));
    let mut candidates = names.filter_map(|name| Some(contexts.named(&name.parse().ok()?)));
    let found = contexts.all().into_iter().find(is_same).or_else(|| candidates.find(|context| !context.exists()));
    found.expect("there are more names than folders")
}

fn to_failure(error: EnrolError) -> Failure {
    let text = error.to_string();
    match error {
        EnrolError::Refused(status) => refusal_of_stream(*status).err().unwrap_or(Failure::Failed(text)),
        EnrolError::Unreachable(_) => Failure::Unreachable(format!(
            "{text}\n  it is safe to repeat the command; --endpoints names a balancer or a tunnel"
        )),
        EnrolError::Untrusted(_) | EnrolError::Certificate(_) => Failure::Failed(text),
    }
}

/// Runs `whoami`.
pub async fn whoami(app: &App) -> Outcome {
    let call = app.client.call(v1::WhoAmIRequest {}, async |channel, request| access(channel).who_am_i(request).await);
    app.output.show(&CallerView::new(call.await?, app.client.context()))?;
    Ok(Exit::Done)
}
