//! `rollcall pack`: writes a release from a pack. It needs no cluster.

mod argument;
mod new;
mod view;

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args, Subcommand};
use rollcall_ident::ReleaseIdent;
use rollcall_release::recipes::{Pack, Recipe, Release, parse_assignments, renewal};

pub use self::argument::parse_pack;
use self::view::{PackView, PacksView, WrittenView};
use crate::input::failure::{Exit, Failure, Outcome};
use crate::remote::app::App;

/// List the packs, write a release from one, or begin your own
#[derive(Debug, Args)]
#[command(after_help = "\
Examples:
  rollcall pack
  rollcall pack redis-cluster
  rollcall pack new zookeeper
  rollcall pack redis-cluster acme/redis/7.0.15 --depot /srv/depot --set version=5:7.0.15-1
  rollcall pack --renew acme/redis/7.0.15/20260101000000 --depot /srv/depot

It needs no cluster, and never changes an existing release. With a timestamp in the ident, the same
command and the same version of Rollcall write the same release everywhere.

--renew writes a release again with the current hooks, under the next free timestamp. It keeps the
settings, the manifest and the files that you have added. Repeat your edits of the pack's other
files.")]
#[command(group(ArgGroup::new("release").args(["ident", "renew"])))]
#[command(args_conflicts_with_subcommands = true, disable_help_subcommand = true)]
pub struct PackArgs {
    #[command(subcommand)]
    command: Option<PackCommand>,

    /// A built-in pack, or a folder like ./zookeeper; without it, list the packs
    #[arg(value_name = "PACK", value_parser = parse_pack)]
    pack: Option<Pack>,

    /// The release to write, with or without a timestamp; without it, list the pack's settings
    #[arg(value_name = "ORIGIN/NAME/VERSION", value_parser = parse_ident, requires = "depot")]
    ident: Option<ReleaseIdent>,

    /// Write this release again with today's pack and the next timestamp; its settings, manifest and added files stay
    #[arg(long, value_name = "IDENT", requires = "depot", conflicts_with = "pack")]
    renew: Option<ReleaseIdent>,

    /// The folder that holds the releases
    #[arg(long, value_name = "DIR", requires = "release")]
    depot: Option<PathBuf>,

    /// Change a setting; repeat it for more settings, or for more lines of `options`
    #[arg(long, value_name = "KEY=VALUE", requires = "release")]
    set: Vec<String>,
}

#[derive(Debug, Subcommand)]
enum PackCommand {
    New(new::NewArgs),
}

/// Runs the command.
pub fn run(args: &PackArgs, app: &App) -> Outcome {
    if let Some(PackCommand::New(args)) = &args.command {
        return new::run(args, app);
    }
    // An agent's `source` names the same folder with this prefix.
    let depot = args.depot.as_ref().map(|depot| match depot.to_str().and_then(|text| text.strip_prefix("dir:")) {
        Some(folder) => PathBuf::from(folder),
        None => depot.clone(),
    });
    let store = |release: Release, depot: &Path| {
        let view = WrittenView { ident: release.ident.to_string(), path: release.store(depot)?.display().to_string() };
        app.output.show_change(&view, &view.ident)
    };
    let with_options = |mut recipe: Recipe| {
        recipe.set(&parse_assignments(&args.set)?)?;
        Ok::<_, Failure>(recipe)
    };
    match (&args.pack, args.ident.as_ref().or(args.renew.as_ref()), &depot) {
        (Some(pack), Some(ident), Some(depot)) => {
            let recipe = with_options(Recipe::of(pack))?;
            store(recipe.release(ident, &ident.to_string())?, depot)?;
        }
        (None, Some(old), Some(depot)) => {
            let recipe = with_options(renewal::read(depot, &old.bare())?)?;
            store(renewal::renew(&recipe, depot, &old.bare())?, depot)?;
        }
        (Some(pack), ..) => app.output.show(&PackView::of(pack))?,
        (None, ..) => {
            let packs: Vec<Pack> = Pack::all().collect();
            app.output.show(&PacksView { items: packs.iter().map(PackView::of).collect() })?;
        }
    }
    Ok(Exit::Done)
}

/// Adds the current time to an ident without a timestamp.
fn parse_ident(text: &str) -> Result<ReleaseIdent, String> {
    let text = text.trim().trim_end_matches('/');
    let stamped = || format!("{text}/{}", jiff::Timestamp::now().strftime("%Y%m%d%H%M%S")).parse();
    let ident: Option<ReleaseIdent> = text.parse().or_else(|_| stamped()).ok();
    ident.filter(|ident| ident.config().is_none()).ok_or_else(|| {
        "expected origin/name/version, like acme/redis/7.0.15; a package's full version goes into --set version=…"
            .to_owned()
    })
}
