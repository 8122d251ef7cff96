//! `rollcall quarantine`: releases that aren't started again, and the suspect versions of patches.

use clap::{Args, Subcommand};
use rollcall_ident::RolloutId;
use rollcall_proto::v1;

use crate::display::view::{Changed, QuarantineListView, QuarantineView, SuspectsView};
use crate::flows::effects::show_with_effects;
use crate::input::args::{ListArgs, WriteArgs};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;
use crate::remote::client::{channels, read_options};
use crate::remote::release_arg::ReleaseArg;

/// The `quarantine` subcommands.
#[derive(Debug, Subcommand)]
pub enum QuarantineCommand {
    /// Show the releases that failed or that an operator quarantined, and the suspect versions of patches
    #[command(after_help = "Example:\n  rollcall quarantine list")]
    List {
        #[command(flatten)]
        list: ListArgs,
    },
    /// Quarantine a release; rollouts to it start no more steps
    #[command(after_help = "\
Example:
  rollcall quarantine add acme/redis/7.2.1/20261130101500 --reason 'loses writes'")]
    Add(ReleaseArgs),
    /// Let a release be started again, or free the suspect versions of a patch
    #[command(after_help = "\
Examples:
  rollcall quarantine remove acme/redis/7.2.1/20261130101500 --reason 'it was the disk'
  rollcall quarantine remove r412 --package tzdata")]
    #[command(mut_arg("ident", |arg| arg.help("The release, in full or in a short form like redis/7.2.1, or a patch like r412")))]
    Remove {
        #[command(flatten)]
        subject: ReleaseArgs,
        /// With a patch: free only this package; repeat it for more
        #[arg(long = "package", value_name = "NAME", value_delimiter = ',')]
        packages: Vec<String>,
    },
}

/// Which release.
#[derive(Debug, Args)]
pub struct ReleaseArgs {
    /// The release: origin/name/version/release, or a unique short form like redis/7.2.1
    #[arg(value_name = "IDENT")]
    pub ident: ReleaseArg,
    #[command(flatten)]
    pub write: WriteArgs,
}

impl ReleaseArgs {
    /// The patch that the argument names. A release whose version looks like an id comes first.
    async fn patch(&self, app: &App) -> Option<RolloutId> {
        let ReleaseArg::Short(text) = &self.ident else { return None };
        let id = text.parse().ok().filter(|_| text.starts_with(['r', 'R']))?;
        self.ident.resolve(None, app).await.is_err().then_some(id)
    }

    async fn into_request(self, app: &App) -> Result<v1::QuarantineRequest, Failure> {
        Ok(v1::QuarantineRequest { ident: self.ident.resolve(None, app).await?, options: Some(self.write.into_wire()) })
    }
}

/// Runs a subcommand.
pub async fn run(command: QuarantineCommand, app: &App) -> Outcome {
    match command {
        QuarantineCommand::List { list } => {
            let request = v1::ListQuarantineRequest { options: read_options(&list.read) };
            let response = app
                .client
                .call(request, async |channel, request| channels(channel).list_quarantine(request).await)
                .await?;
            let items = response.releases.into_iter().map(QuarantineView::from);
            let items = items.take(list.limit.unwrap_or(usize::MAX)).collect();
            let suspects = response.suspects.into_iter().map(SuspectsView::from).collect();
            app.output.show(&QuarantineListView { revision: response.revision, items, suspects })?;
        }
        QuarantineCommand::Add(args) => {
            let request = args.into_request(app).await?;
            let ident = request.ident.clone();
            let response = app
                .client
                .call(request, async |channel, request| channels(channel).add_quarantine(request).await)
                .await?;
            let line = format!("{ident} is in quarantine at revision {}", response.revision);
            show_with_effects(&Changed { revision: response.revision }, &line, &response.effects.into(), &[], app)?;
        }
        QuarantineCommand::Remove { subject, packages } => {
            if let Some(patch) = subject.patch(app).await {
                return free_suspects(patch, packages, subject.write, app).await;
            }
            if !packages.is_empty() {
                return Err(Failure::Usage("--package needs the id of a patch, like r412".to_owned()));
            }
            let request = subject.into_request(app).await?;
            let ident = request.ident.clone();
            let response = app
                .client
                .call(request, async |channel, request| channels(channel).remove_quarantine(request).await)
                .await?;
            let line = format!("{ident} may be started again at revision {}", response.revision);
            show_with_effects(&Changed { revision: response.revision }, &line, &response.effects.into(), &[], app)?;
        }
    }
    Ok(Exit::Done)
}

async fn free_suspects(patch: RolloutId, packages: Vec<String>, write: WriteArgs, app: &App) -> Outcome {
    let freed = if packages.is_empty() { "the versions".to_owned() } else { packages.join(", ") };
    let request = v1::FreeSuspectsRequest { rollout_id: patch.to_string(), packages, options: Some(write.into_wire()) };
    let call = app.client.call(request, async |channel, request| channels(channel).free_suspects(request).await);
    let v1::QuarantineResponse { revision, effects } = call.await?;
    let line = format!("{freed} of {patch} may be installed again at revision {revision}");
    show_with_effects(&Changed { revision }, &line, &effects.into(), &[], app)?;
    Ok(Exit::Done)
}
