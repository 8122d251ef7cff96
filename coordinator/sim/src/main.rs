//! `rollcall-sim`: runs seeds, and prints the command that reproduces each failure.
//!
//! Exits with 0 if nothing was violated, 1 if something was, 3 if the simulator itself failed.

use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::path::PathBuf;
use std::process::ExitCode;

use anyhow::Context as _;
use clap::{Parser, ValueEnum};
use rollcall_sim::campaign::{self, Children, list};
use rollcall_sim::run::{Report, run};
use rollcall_sim::schedule::Kind;
use rollcall_sim::setup::{Setup, Size};
use rollcall_sim::shrink::shrink;

/// The same allocator as the coordinator's.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

/// BOUND: wide runs in one process. Their summaries must fit into a pipe, which nobody reads until the end.
const WIDE_SEEDS_PER_PROCESS: u64 = 40;

/// The stack of a run's thread, as large as that of a main thread.
const STACK_BYTES: usize = 8 << 20;

/// Simulates the whole system from one seed: peers, nodes, network, disks, clocks, operators and faults.
#[derive(Debug, Parser)]
#[command(name = "rollcall-sim", version)]
struct Args {
    /// The seed; with --iterations, the first one.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many seeds, in child processes.
    #[arg(long)]
    iterations: Option<u64>,
    /// Runs all seeds up to this one in this process. A campaign starts its children with it.
    #[arg(long, hide = true, conflicts_with_all = ["iterations", "reproduce", "trace", "without"])]
    last_seed: Option<u64>,
    /// Runs this seed and prints its schedule and trace.
    #[arg(long, value_name = "SEED", conflicts_with = "iterations")]
    reproduce: Option<u64>,
    /// Writes the trace into this file.
    #[arg(long, value_name = "FILE", conflicts_with = "iterations")]
    trace: Option<PathBuf>,
    /// Leaves these events of the schedule out.
    #[arg(long, value_name = "NUMBERS", value_delimiter = ',', conflicts_with = "iterations")]
    without: Vec<usize>,
    /// Enables exactly these kinds of faults, instead of the kinds that the seed chooses.
    #[arg(long, value_name = "KINDS", value_delimiter = ',')]
    faults: Vec<Kind>,
    /// How many peers and nodes each run has.
    #[arg(long, value_enum, default_value_t = Size::Full)]
    size: Size,
    /// How many seeds are run at once.
    #[arg(long, default_value_t = 2)]
    jobs: usize,
    /// Does not shrink the schedule of a failing seed.
    #[arg(long)]
    no_shrink: bool,
    /// Prints the system's log, with this filter.
    #[arg(long, value_name = "FILTER", default_value = "off")]
    log: String,
    /// Plants a fault that the simulator must find.
    #[cfg(debug_assertions)]
    #[arg(long, value_name = "FAULT")]
    plant: Option<String>,
}

fn main() -> ExitCode {
    match work(&Args::parse()) {
        Ok(true) => ExitCode::SUCCESS,
        Ok(false) => ExitCode::from(1),
        Err(error) => {
            eprintln!("rollcall-sim: {error:#}");
            ExitCode::from(3)
        }
    }
}

/// Runs the command. Returns true if no rule was violated.
fn work(args: &Args) -> anyhow::Result<bool> {
    // Install a subscriber even if logging is off. Otherwise libraries fall back to the `log` crate for every span.
    tracing_subscriber::fmt().with_env_filter(&args.log).with_writer(std::io::stderr).without_time().init();
    #[cfg(debug_assertions)]
    if let Some(fault) = &args.plant {
        rollcall_sim::planted::plant(fault)?;
    }
    match (args.iterations, args.last_seed) {
        (Some(count), _) => run_campaign(args, count),
        (None, Some(last)) => {
            (args.seed..=last).try_fold(true, |is_ok, seed| Ok(run_on_new_thread(args, seed)? && is_ok))
        }
        (None, None) => run_seed(args, args.reproduce.unwrap_or(args.seed)),
    }
}

/// Runs a seed without the thread-local state that earlier seeds have left.
fn run_on_new_thread(args: &Args, seed: u64) -> anyhow::Result<bool> {
    std::thread::scope(|scope| {
        let thread =
            std::thread::Builder::new().stack_size(STACK_BYTES).spawn_scoped(scope, || run_seed(args, seed))?;
        thread.join().expect("a run catches its panics")
    })
}

fn run_seed(args: &Args, seed: u64) -> anyhow::Result<bool> {
    let without: BTreeSet<usize> = args.without.iter().copied().collect();
    let setup = Setup::draw_with(seed, &args.faults, args.size);
    let mut sinks: Vec<Box<dyn Write + Send>> = Vec::new();
    if args.reproduce.is_some() {
        println!("{}", describe(&setup, &without));
        sinks.push(Box::new(std::io::stdout()));
    }
    if let Some(path) = &args.trace {
        let file = File::create(path).with_context(|| format!("can't write {}", path.display()))?;
        sinks.push(Box::new(std::io::BufWriter::new(file)));
    }
    let report = run(setup, &without, sinks)?;
    println!("{}", summary(seed, &report));
    Ok(report.violation.is_none())
}

fn describe(setup: &Setup, without: &BTreeSet<usize>) -> String {
    let Setup { schedule, .. } = setup;
    let left = schedule.iter().filter(|event| !without.contains(&event.number));
    let events: Vec<_> = left.map(ToString::to_string).collect();
    format!("{:#?}\n{}", Setup { schedule: Vec::new(), ..setup.clone() }, events.join("\n"))
}

fn summary(seed: u64, report: &Report) -> String {
    let counts: Vec<_> = report.counts.iter().map(|(what, count)| format!("{what} {count}")).collect();
    let verdict = report
        .violation
        .as_ref()
        .map_or_else(|| "ok".to_owned(), |violation| format!("VIOLATED {}", violation.to_string().replace('\n', " ")));
    let Report { took_ms, lines, digest, .. } = report;
    format!("seed {seed}: {} s, trace {digest} of {lines} lines, {}; {verdict}", took_ms / 1000, counts.join(", "))
}

fn run_campaign(args: &Args, count: u64) -> anyhow::Result<bool> {
    let arguments = child_arguments(args);
    let children = Children { program: std::env::current_exe()?, arguments };
    let per_process = if args.size == Size::Wide { WIDE_SEEDS_PER_PROCESS } else { 1 };
    let failed = campaign::run(&children, args.seed..args.seed + count, args.jobs, per_process)?;
    for (seed, result) in &failed {
        let all = Setup::draw_with(*seed, &args.faults, args.size).schedule.len();
        let without = match args.no_shrink {
            true => BTreeSet::new(),
            false => shrink(all, |without| Ok(children.run(*seed, without)?.rule == result.rule))?,
        };
        println!("\n{}", result.line);
        println!("needs {} of {all} events; to reproduce it with a trace, run:", all - without.len());
        let option = if without.is_empty() { String::new() } else { format!(" --without {}", list(&without)) };
        println!("  rollcall-sim --reproduce {seed}{option}{}", extra(args));
    }
    Ok(failed.is_empty())
}

fn child_arguments(args: &Args) -> Vec<String> {
    let kinds = args.faults.iter().filter_map(ValueEnum::to_possible_value);
    let arguments = kinds.map(|kind| format!("--faults={}", kind.get_name()));
    let size = args.size.to_possible_value().filter(|_| args.size != Size::Full);
    let arguments = arguments.chain(size.map(|size| format!("--size={}", size.get_name())));
    #[cfg(debug_assertions)]
    let arguments = arguments.chain(args.plant.iter().map(|fault| format!("--plant={fault}")));
    arguments.collect()
}

fn extra(args: &Args) -> String {
    child_arguments(args).iter().map(|argument| format!(" {argument}")).collect()
}
