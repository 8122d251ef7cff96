//! The `man` and `completions` subcommands.

use std::io::{self, Write as _};
use std::path::{Path, PathBuf};

use clap::{Command, Subcommand};
use clap_complete::Shell;
use clap_mangen::Man;

/// System services. In section 1, `rollcall-node` is the page of the CLI's `rollcall node`.
const SECTION: &str = "8";

/// Commands that describe the program. They need no config.
#[derive(Debug, Subcommand)]
pub enum HelpCommand {
    /// Print the manual page, or write those of all commands
    #[command(after_help = "Example:\n  rollcall-node man | man -l -")]
    Man {
        /// Write the pages of all commands into this folder
        #[arg(long, value_name = "DIR")]
        dir: Option<PathBuf>,
    },
    /// Print the completion script for a shell
    #[command(after_help = "Example:\n  source <(rollcall-node completions bash)")]
    Completions {
        /// The shell
        #[arg(ignore_case = true)]
        shell: Shell,
    },
}

impl HelpCommand {
    /// Describes `program`.
    ///
    /// # Errors
    /// The output can't be written.
    pub fn run(&self, program: Command) -> io::Result<()> {
        let mut program = program.disable_help_subcommand(true);
        program.build();
        let mut text = Vec::new();
        match self {
            Self::Man { dir: Some(dir) } => std::fs::create_dir_all(dir)
                .and_then(|()| write_pages(program, dir))
                .map_err(|error| io::Error::other(format!("can't write to {}: {error}", dir.display())))?,
            Self::Man { dir: None } => Man::new(program).section(SECTION).render(&mut text)?,
            Self::Completions { shell } => {
                let name = program.get_name().to_owned();
                clap_complete::generate(*shell, &mut program, name, &mut text);
            }
        }
        match io::stdout().write_all(&text) {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
            outcome => outcome,
        }
    }
}

fn write_pages(command: Command, dir: &Path) -> io::Result<()> {
    for subcommand in command.get_subcommands().filter(|subcommand| !subcommand.is_hide_set()) {
        write_pages(subcommand.clone(), dir)?;
    }
    Man::new(command).section(SECTION).generate_to(dir).map(drop)
}
