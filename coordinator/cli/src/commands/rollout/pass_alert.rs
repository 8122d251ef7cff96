//! `rollcall rollout pass-alert`: lets one rollout go on although an alert fires.

use rollcall_proto::v1;

use crate::commands::rollout::verb::{VerbArgs, id_of};
use crate::display::table::some_of;
use crate::display::view::Changed;
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;
use crate::remote::client::{alerts, rollouts};

/// Runs the command.
pub async fn run(verb: VerbArgs, alert: String, app: &App) -> Outcome {
    let rollout_id = id_of(&verb.subject, app).await?;
    let warning = warning_on(&rollout_id, alert.trim(), app).await;
    let passes = format!("{rollout_id} passes the alert {alert}");
    let request = v1::PassAlertRequest { rollout_id, alert, options: Some(verb.write.into_wire()) };
    let call = app.client.call(request, async |channel, request| alerts(channel).pass(request).await);
    let revision = call.await?.revision;
    if let Some(warning) = warning {
        app.output.note(&warning);
    }
    app.output.show_change(&Changed { revision }, &format!("{passes} from revision {revision} on")).map(|()| Exit::Done)
}

/// An operator may pass an alert before it fires, so a wrong name can only get a warning.
async fn warning_on(rollout_id: &str, alert: &str, app: &App) -> Option<String> {
    let request = v1::ExplainRequest { subject: rollout_id.to_owned(), options: None };
    let call = app.client.call(request, async |channel, request| rollouts(channel).explain(request).await);
    let unknown = v1::AlertNames { names: Vec::new(), incomplete: true };
    let v1::AlertNames { names, incomplete } = call.await.ok().and_then(|response| response.alerts).unwrap_or(unknown);
    if names.iter().any(|name| name == alert) {
        return None;
    }
    let finding = if incomplete {
        format!("it is unknown whether {rollout_id} has an alert {alert} now")
    } else {
        format!("{rollout_id} has no alert {alert} now")
    };
    let known = if names.is_empty() {
        String::new()
    } else {
        format!(" (it has {})", some_of(app.output.page(), &names, ", "))
    };
    Some(format!("warning: {finding}{known}; check its spelling"))
}
