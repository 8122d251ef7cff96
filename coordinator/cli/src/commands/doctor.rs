//! `rollcall doctor`: checks the cluster for problems.

use clap::Args;
use rollcall_proto::v1;

use crate::display::view::{At, DoctorView, PeerView};
use crate::input::args::ReadArgs;
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;
use crate::remote::client::{clusters, read_options};

/// Check the cluster for problems and suggest fixes; exit code 1 if it finds an error
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall doctor
  rollcall doctor -o json | jq -r '.findings[].advice'")]
pub struct DoctorArgs {
    #[command(flatten)]
    pub read: ReadArgs,
}

/// Runs the command. Warnings alone are no error.
pub async fn run(args: DoctorArgs, app: &App) -> Outcome {
    let request = v1::DoctorRequest { options: read_options(&args.read) };
    let response = app.client.call(request, async |channel, request| clusters(channel).doctor(request).await).await?;
    let mut view = At { revision: response.revision, item: DoctorView::from(response) };
    // The findings are still useful without the hosts.
    if view.item.findings.iter().any(|finding| finding.subject.starts_with("peer "))
        && let Ok(status) = crate::remote::peers::fetch_status(&ReadArgs { stale: true }, app).await
    {
        let peers = status.peers.into_iter().map(PeerView::from);
        view.item.peer_labels = peers.map(|peer| (peer.peer_id.clone(), peer.label())).collect();
    }
    app.output.show(&view)?;
    Ok(if view.item.error_count() > 0 { Exit::ProblemFound } else { Exit::Done })
}
