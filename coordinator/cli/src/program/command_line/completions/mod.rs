//! `rollcall completions`: shell completion.
//!
//! clap generates the script for commands and options. In bash, zsh and fish the script first calls
//! `rollcall completions SHELL -- WORDS`, which prints names from the cluster, or exits with 1 if the word is no such name.

mod cursor;
mod names;

use std::io::Write as _;

use clap::Args;
use clap_complete::Shell;

use crate::input::failure::{Exit, Outcome};
use crate::program::command_line;
use cursor::Cursor;

/// The start of the generated function in bash and zsh.
const ENTRY: &str = "_rollcall() {\n";

const BASH: &str = r#"    local names name
    if names=$("${COMP_WORDS[0]/#\~/$HOME}" completions bash -- "${COMP_WORDS[@]:1:COMP_CWORD}" 2>/dev/null); then
        compopt +o default +o bashdefault 2>/dev/null
        COMPREPLY=()
        while read -r name; do [[ -z $name ]] || COMPREPLY+=("$name"); done <<<"$names"
        return 0
    fi
"#;

const ZSH: &str = r#"    local names
    if names=$(${~words[1]} completions zsh -- "${(@)words[2,CURRENT]}" 2>/dev/null); then
        compset -P '--*='
        compadd -- ${(f)names}
        return
    fi
"#;

const FISH: &str = r#"function __fish_rollcall_names
    set -l words (commandline -opc)
    set -l current (commandline -ct)
    set -g __fish_rollcall_found ($words[1] completions fish -- $words[2..] "$current" 2>/dev/null)
end
complete -c rollcall -f -n __fish_rollcall_names -a '$__fish_rollcall_found'
complete -c rollcall -x -n __fish_rollcall_names -a '$__fish_rollcall_found' -l to -l to-revision -l node -l group -l groups -l context
"#;

/// Print the completion script for a shell; bash, zsh and fish also complete names from the cluster
#[derive(Debug, Args)]
#[command(after_help = "\
Example:
  rollcall completions bash > /etc/bash_completion.d/rollcall")]
pub struct CompletionsArgs {
    /// The shell
    #[arg(value_name = "SHELL")]
    shell: Shell,

    /// The words after `rollcall`, up to the cursor
    #[arg(last = true, hide = true)]
    words: Vec<String>,
}

/// Runs the command.
pub async fn run(args: &CompletionsArgs) -> Outcome {
    let text = if args.words.is_empty() {
        script(args.shell)
    } else {
        let Some(cursor) = Cursor::locate(&args.words) else { return Ok(Exit::ProblemFound) };
        names::matching(&cursor).await.into_iter().map(|name| name + "\n").collect()
    };
    std::io::stdout().write_all(text.as_bytes())?;
    Ok(Exit::Done)
}

fn script(shell: Shell) -> String {
    let mut generated = Vec::new();
    clap_complete::generate(shell, &mut command_line::command(), "rollcall", &mut generated);
    let generated = String::from_utf8_lossy(&generated).into_owned();
    match shell {
        Shell::Bash => generated.replacen(ENTRY, &format!("{ENTRY}{BASH}"), 1),
        Shell::Zsh => generated.replacen(ENTRY, &format!("{ENTRY}{ZSH}"), 1),
        Shell::Fish => generated + FISH,
        _ => generated,
    }
}
