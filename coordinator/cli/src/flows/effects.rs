//! Names the rollouts that a write has started, ended or turned back, and the releases that it has quarantined.

use serde::Serialize;

use crate::display::view::{EffectsView, WithEffects};
use crate::input::args::Format;
use crate::input::failure::Failure;
use crate::remote::app::App;

/// Prints the result of a write with its effects. `line` has `named` some rollouts already.
pub fn show_with_effects(
    view: &impl Serialize,
    line: &str,
    effects: &EffectsView,
    named: &[&str],
    app: &App,
) -> Result<(), Failure> {
    app.output.show_change(&WithEffects { view, effects }, line)?;
    if app.output.format() == Format::Table {
        note_effects(effects, named, app);
    }
    Ok(())
}

/// Prints a line for each effect that is not about a `named` rollout. They go to stderr, because scripts read stdout.
pub fn note_effects(effects: &EffectsView, named: &[&str], app: &App) {
    effects.beside(named).for_each(|effect| app.output.note(&effect.line()));
}
