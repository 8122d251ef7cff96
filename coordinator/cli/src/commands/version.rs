//! `rollcall version`. It needs no cluster.

use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;

/// Runs the command.
pub fn run(app: &App) -> Outcome {
    let view =
        serde_json::json!({ "version": env!("CARGO_PKG_VERSION"), "feature_level": rollcall_ident::FEATURE_LEVEL });
    app.output.show_change(&view, &format!("rollcall {}", rollcall_ident::version_text()))?;
    Ok(Exit::Done)
}
