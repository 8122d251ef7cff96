//! `rollcall rollout pass-alert`: lets one rollout go on although an alert fires.

use rollcall_proto::v1;

use crate::app::App;
use crate::client::alerts;
use crate::commands::rollout_verb::{VerbArgs, id_of};
use crate::failure::{Exit, Outcome};
use crate::view::Changed;

/// Runs the command.
pub async fn run(verb: VerbArgs, alert: String, app: &App) -> Outcome {
    let rollout_id = id_of(&verb.subject, app).await?;
    let passes = format!("{rollout_id} passes the alert {alert}");
    let request = v1::PassAlertRequest { rollout_id, alert, options: Some(verb.write.into_wire()) };
    let call = app.client.call(request, async |channel, request| alerts(channel).pass(request).await);
    let revision = call.await.map_err(|failure| failure.or_too_old_for("`rollout pass-alert`"))?.revision;
    app.output.show_change(&Changed { revision }, &format!("{passes} from revision {revision} on")).map(|()| Exit::Done)
}
