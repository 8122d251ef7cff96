//! `rollcall context`: the logins on this machine. No subcommand calls a peer.

use clap::Subcommand;

use crate::display::view::{ContextView, ContextsView};
use crate::input::contexts::{ContextName, Contexts};
use crate::input::failure::{Exit, Outcome};
use crate::remote::app::App;

/// The `context` subcommands.
#[derive(Debug, Subcommand)]
pub enum ContextCommand {
    /// Show the contexts
    #[command(after_help = "Example:\n  rollcall context list")]
    List,
    /// Make a context the current one
    #[command(after_help = "Example:\n  rollcall context use staging")]
    Use {
        /// Its name
        #[arg(value_name = "CONTEXT")]
        name: ContextName,
    },
    /// Delete a context and its private key; `rollcall key revoke` also voids copies of the key
    #[command(after_help = "Example:\n  rollcall context remove staging")]
    Remove {
        /// Its name
        #[arg(value_name = "CONTEXT")]
        name: ContextName,
    },
}

/// Runs a subcommand.
pub fn run(command: ContextCommand, app: &App) -> Outcome {
    let contexts = Contexts::locate()?;
    match command {
        ContextCommand::List => {
            let (all, current) = (contexts.all(), contexts.current());
            let items = all.iter().map(|context| ContextView::new(context, Some(&context.name) == current.as_ref()));
            app.output.show(&ContextsView { items: items.collect() })?;
        }
        ContextCommand::Use { name } => {
            let view = ContextView::new(&contexts.existing(&name)?, true);
            contexts.set_current(&name)?;
            app.output.show_change(&view, &format!("context {name} is current"))?;
        }
        ContextCommand::Remove { name } => {
            let context = contexts.existing(&name)?;
            let view = ContextView::new(&context, false);
            std::fs::remove_dir_all(context.folder.path())?;
            app.output.show_change(&view, &format!("context {name} removed"))?;
        }
    }
    Ok(Exit::Done)
}
