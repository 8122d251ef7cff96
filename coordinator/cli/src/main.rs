//! The operator's command: `rollcall`.

fn main() -> std::process::ExitCode {
    rollcall_cli::run()
}
