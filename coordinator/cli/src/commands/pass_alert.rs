//! `rollcall rollout pass-alert`: lets one rollout go on although an alert fires.

use rollcall_proto::v1;

use crate::app::App;
use crate::client::{alerts, rollouts};
use crate::commands::rollout_verb::{VerbArgs, id_of};
use crate::failure::{Exit, Outcome};
use crate::view::Changed;

/// Runs the command.
pub async fn run(verb: VerbArgs, alert: String, app: &App) -> Outcome {
    let rollout_id = id_of(&verb.subject, app).await?;
    if !is_named_by_explain(&rollout_id, &alert, app).await {
        app.output
            .note(&format!("warning: `rollcall explain {rollout_id}` names no alert {alert} now; check its spelling"));
    }
    let passes = format!("{rollout_id} passes the alert {alert}");
    let request = v1::PassAlertRequest { rollout_id, alert, options: Some(verb.write.into_wire()) };
    let call = app.client.call(request, async |channel, request| alerts(channel).pass(request).await);
    let revision = call.await.map_err(|failure| failure.or_too_old_for("`rollout pass-alert`"))?.revision;
    app.output.show_change(&Changed { revision }, &format!("{passes} from revision {revision} on")).map(|()| Exit::Done)
}

/// An operator may pass an alert before it fires, so a wrong name can only get a warning.
async fn is_named_by_explain(rollout_id: &str, alert: &str, app: &App) -> bool {
    let request = v1::ExplainRequest { subject: rollout_id.to_owned(), options: None };
    let call = app.client.call(request, async |channel, request| rollouts(channel).explain(request).await);
    let names_it = |link: &v1::Explanation| format!("{} ", link.text).contains(&format!("alert {} ", alert.trim()));
    call.await.ok().is_none_or(|response| response.chain.iter().any(names_it))
}
