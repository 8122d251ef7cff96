//! Benchmarks real Rollcall processes against their goals and guards, and against etcd in the same run.
//!
//! The report includes the machine and its load. Compared systems are measured alternately on the same disk. Exit
//! codes: 0 if no guard is broken, 1 if one is, 3 if a benchmark failed. A missed goal is only reported.
//!
//! Every acknowledged write is read back and verified.

mod ansible;
mod args;
mod builds;
mod client;
mod comparison;
mod conditions;
mod connection;
mod costs;
mod drive;
mod drivers;
mod etcd;
mod failover;
mod fleet;
mod handover;
mod helper;
mod idle;
mod limit;
mod machine_info;
mod reads;
mod report;
mod rollcall;
mod rollout;
mod rounds;
mod row;
mod schedule;
mod sessions;
mod shards;
mod start;
mod store;
mod summary;
mod system;
mod times;
mod turns;
mod updates;
mod web;
mod writes;

use std::process::ExitCode;
use std::time::Instant;

use anyhow::Result;
use clap::{Parser, ValueEnum};
use rollcall_harness::interrupt::interrupted;

use args::{Args, Part};
use builds::Builds;
use conditions::Conditions;
use machine_info::MachineInfo;
use report::Findings;
use summary::{NOT_MEASURED, Summary};

/// The load generator shares the processors with the servers, and glibc's allocator takes a tenth of its time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

#[tokio::main]
async fn main() -> ExitCode {
    let (args, began) = (Args::parse(), Instant::now());
    let builds = match Builds::find(args.beside.as_deref(), args.quick) {
        Ok(builds) => builds,
        Err(error) => {
            eprintln!("{error:#}");
            return ExitCode::from(NOT_MEASURED);
        }
    };
    let conditions = Conditions::of(args.quick, &builds.ours.folder);
    let mut machine = MachineInfo::detect();
    println!("{}", machine.line());
    let (mut found, mut failed) = (Findings::default(), Vec::new());
    let mut left_out = Vec::new();
    for part in args.chosen() {
        let name = part.to_possible_value().map(|value| value.get_name().to_owned()).unwrap_or_default();
        if matches!(part, Part::Drivers | Part::Ansible) && args.parts.is_empty() && !nix::unistd::geteuid().is_root() {
            left_out.push(name);
            continue;
        }
        eprintln!("{:5.0} s  {name}", began.elapsed().as_secs_f64());
        let measured = tokio::select! {
            measured = measure(part, conditions, &builds) => measured,
            // Dropping the running benchmark stops its processes.
            () = interrupted() => return ExitCode::from(NOT_MEASURED),
        };
        match measured {
            Ok(more) => found.add(more),
            Err(error) => {
                eprintln!("{name} couldn't be measured: {error:#}");
                failed.push(format!("{name}: {error:#}"));
            }
        }
    }
    eprintln!("{:5.0} s  done", began.elapsed().as_secs_f64());
    machine.record_final_load();
    println!("{}\n\n{}", report::table(&found.rows, conditions), machine.line());
    if let Err(error) = report::write(&args.out, &machine, conditions, &found.rows, &failed) {
        eprintln!("the report can't be written: {error:#}");
        return ExitCode::from(NOT_MEASURED);
    }
    println!("{}", args.out.join("report.json").display());
    for failure in &failed {
        println!("not measured: {failure}");
    }
    for name in &left_out {
        println!("not measured: {name} needs root");
    }
    if !conditions.is_standard() {
        println!("not judged: speed and size need the profile release, without --quick");
    }
    let summary = Summary::of(&found.rows, conditions);
    println!("{}", summary.line());
    ExitCode::from(summary.exit_code(&failed))
}

async fn measure(part: Part, conditions: Conditions, builds: &Builds) -> Result<Findings> {
    let quick = conditions.quick;
    match part {
        Part::Writes => writes::measure(quick).await,
        Part::Reads => reads::measure(quick).await,
        Part::HandOver => handover::measure(builds, quick).await,
        Part::Failover => failover::measure(quick).await,
        Part::Sessions => sessions::measure(builds, quick).await,
        Part::Rollout => rollout::measure(builds, quick).await,
        Part::Start => start::measure(quick).await,
        Part::Drivers => drivers::measure(builds, quick).await,
        Part::Ansible => ansible::measure(quick).await,
        Part::Idle => idle::measure(builds, quick).await,
        Part::Store => store::measure(builds, quick).await,
        Part::Shards => shards::measure(conditions).await,
        Part::Updates => updates::measure(builds).await,
        Part::Schedule => schedule::measure(quick).await,
        Part::Commands => costs::of_commands(builds, quick).await,
        Part::Watchers => costs::of_watchers(builds, quick).await,
        Part::Web => web::measure(builds, quick).await,
    }
}
