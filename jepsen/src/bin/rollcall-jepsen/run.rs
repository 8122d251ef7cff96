//! One run: starts hosts and clients, injects faults, waits for recovery, and checks the result.

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context, Result, anyhow};
use rollcall_jepsen::check::{Outcome, coverage};
use rollcall_jepsen::clock::Clock;
use rollcall_jepsen::hosts::layout::Layout;
use rollcall_jepsen::hosts::{Hosts, evidence};
use rollcall_jepsen::interrupt::interrupted;
use rollcall_jepsen::nemesis::conductor::Conductor;
use rollcall_jepsen::nemesis::schedule::{self, Planned};
use rollcall_jepsen::nemesis::{Fault, clock, replace};
use rollcall_jepsen::ops::book::Book;
use rollcall_jepsen::ops::{Kind, edn};
use rollcall_jepsen::page;
use rollcall_jepsen::power::{apart, network};
use rollcall_jepsen::report;
use rollcall_jepsen::screen::{Screen, Tone};
use rollcall_jepsen::stored::{Ending, Settings, Stored, store_json};
use rollcall_jepsen::workload::Workload;
use rollcall_jepsen::workload::crew::Crew;

use crate::args::Run;

/// BOUND: until there is traffic.
const TRAFFIC_WITHIN: Duration = Duration::from_secs(30);

/// BOUND: repeating the faults that had no effect, and repairing the hosts.
const HEALED_WITHIN: Duration = Duration::from_secs(600);

/// Runs in new namespaces, so that no process outlives the run.
pub fn run_apart(run: &Run) -> Result<Outcome> {
    let settings = settings(run)?;
    apart::live_apart()?;
    network::set_up()?;
    tokio::runtime::Runtime::new()?.block_on(run_and_check(run, settings))
}

/// Checks a stored run and prints the verdicts.
pub fn conclude(stored: &Stored, screen: &Screen) -> Result<Outcome> {
    let results = stored.judge()?;
    page::write(stored, &results)?;
    screen.heading("Promises");
    screen.raw(&report::verdicts_table(&results.verdicts, screen.is_terminal()));
    let seed = results.settings.seed;
    let last = match results.outcome {
        Outcome::Held => screen.tint(Tone::Green, "Every promise held."),
        Outcome::Unknown => screen.tint(Tone::Yellow, &format!("There is not enough evidence (seed {seed}).")),
        Outcome::Violated => screen.tint(Tone::Red, &format!("A promise was broken (seed {seed}).")),
    };
    screen.raw(&format!("\n{last} {}", page::place(&stored.folder)));
    Ok(results.outcome)
}

async fn run_and_check(run: &Run, settings: Settings) -> Result<Outcome> {
    let clock = Clock::start();
    let screen = Screen::new(clock);
    let drawn: Vec<Fault> = settings.faults.iter().copied().filter(|fault| *fault != Fault::Replace).collect();
    let schedule = match &run.schedule {
        Some(path) => schedule::load(path)?,
        None => schedule::draw(&drawn, Duration::from_secs(settings.time_limit_s), settings.seed),
    };
    let folder = new_folder(run.out.as_deref(), &settings)?;
    store_json(&folder.join("settings.json"), &settings)?;
    schedule::store(&folder.join("schedule.json"), &schedule)?;
    screen.heading(&format!("seed {}: {} faults in {} s", settings.seed, schedule.len(), settings.time_limit_s));
    let schedule = if settings.faults.contains(&Fault::Replace) { replace::weave_into(&schedule) } else { schedule };
    let played = tokio::select! {
        played = play(&settings, &schedule, &folder, clock, &screen) => played,
        () = interrupted() => Err(anyhow!("interrupted")),
    };
    played.with_context(|| format!("the incomplete run is in {}", folder.display()))?;
    conclude(&Stored::load(&folder)?, &screen)
}

async fn play(settings: &Settings, schedule: &[Planned], folder: &Path, clock: Clock, screen: &Screen) -> Result<()> {
    let moves_clocks =
        settings.faults.contains(&Fault::Clock) || schedule.iter().any(|planned| planned.fault == Fault::Clock);
    let layout = Layout {
        folder: folder.to_path_buf(),
        peer_count: settings.peers,
        replaces_peers: settings.faults.contains(&Fault::Replace),
        node_count: settings.nodes,
        has_zones: settings.workloads.contains(&Workload::Budgets),
        has_redis: settings.workloads.contains(&Workload::Redis),
        strict: settings.strict,
        secure: settings.secure,
        faketime: moves_clocks.then(clock::library).flatten(),
        planted: settings.plant_in_peers.clone(),
    };
    let (mut hosts, service) = layout.switch_on(clock).await?;
    screen.say(&format!("{} peers and {} nodes, each on its own machine", hosts.peers.len(), settings.nodes));
    let book = Book::create(&folder.join("history.jsonl"), clock)?;
    let recorder = evidence::Recorder::start(&hosts.doors);
    let crew = Crew::start(settings, &mut hosts, &book, service).await?;
    let floor = coverage::TRAFFIC_FLOOR * 2;
    wait_for_traffic(&book, floor).await?;
    screen.say(&format!("{} clients are running; {floor} operations succeeded", settings.clients));

    let mut ending = Ending { faults_from: nanos(clock), ..Ending::default() };
    let mut conductor = Conductor::new(&mut hosts, book.clone(), clock, screen);
    let played = tokio::time::timeout(
        // BOUND: faults that take longer than planned, each at most some tens of seconds.
        Duration::from_secs(settings.time_limit_s * 2 + 120),
        conductor.play(schedule),
    );
    played.await.context("the fault schedule did not finish")??;
    let healed = async {
        conductor.make_up_for(&settings.faults, settings.seed).await?;
        conductor.heal().await
    };
    match tokio::time::timeout(HEALED_WITHIN, healed).await {
        Ok(healed) => healed?,
        Err(_) => ending.failed = Some(format!("the hosts did not recover within {HEALED_WITHIN:?}")),
    }
    store_json(&folder.join("faults.json"), &conductor.done)?;
    ending.turnover = hosts.turnover.clone();
    ending.failed = ending.failed.or(hosts.turnover.failed.clone());
    ending.faults_to = nanos(clock);
    screen.say("all faults are over");
    if ending.failed.is_none() {
        end(&mut hosts, crew, folder, &mut ending, screen).await?;
    } else {
        crew.give_up().await?;
    }
    let evidence::Collected { log, notes } = recorder.end(&hosts).await?;
    for note in &notes {
        screen.say(&screen.tint(Tone::Red, note));
    }
    ending.notes = notes;
    ending.peers_with_snapshot = hosts.peers.iter().filter(|peer| has_snapshot(peer.data())).count();
    store_json(&folder.join("ending.json"), &ending)?;
    let lines: Vec<String> = log.iter().map(serde_json::to_string).collect::<Result<_, serde_json::Error>>()?;
    std::fs::write(folder.join("log.jsonl"), lines.join("\n"))?;
    edn::write(&folder.join("history.edn"), &book.ops())?;
    Ok(())
}

/// Waits for recovery and stops the clients.
async fn end(hosts: &mut Hosts, crew: Crew, folder: &Path, ending: &mut Ending, screen: &Screen) -> Result<()> {
    match hosts.await_recovery().await {
        Ok(took) => {
            ending.recovered_in_ms = u64::try_from(took.as_millis()).ok();
            screen.say(&format!("all peers serve again after {}", report::seconds(took)));
        }
        Err(error) => ending.failed = Some(format!("{error:#}")),
    }
    let (runs, failed) = crew.end(hosts, folder).await?;
    ending.runs = runs;
    ending.failed = ending.failed.take().or(failed);
    Ok(())
}

fn has_snapshot(data_dir: &Path) -> bool {
    let mut files = std::fs::read_dir(data_dir.join("snapshots")).into_iter().flatten().flatten();
    files.any(|file| file.path().extension().is_some_and(|extension| extension == "snap"))
}

async fn wait_for_traffic(book: &Book, floor: usize) -> Result<()> {
    let enough = async {
        while book.count(None, Kind::Ok) < floor {
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    };
    tokio::time::timeout(TRAFFIC_WITHIN, enough).await.context("there is too little traffic")
}

fn settings(run: &Run) -> Result<Settings> {
    // Every run includes the register workload, which shows whether the peers serve.
    let mut workloads = [&[Workload::Register], &run.workload[..]].concat();
    workloads.sort();
    workloads.dedup();
    Ok(Settings {
        workloads,
        faults: run.faults()?,
        time_limit_s: run.time_limit,
        seed: run.seed.unwrap_or_else(|| u64::from(rand::random::<u16>())),
        peers: run.peers,
        nodes: run.node_count()?,
        clients: run.clients,
        keys: run.keys,
        rate: run.rate,
        strict: run.strict,
        secure: run.secure,
        plant: run.plant,
        plant_in_peers: run.plant_in_peers.clone(),
    })
}

/// Creates a folder for the run and points the `latest` link at it.
fn new_folder(out: Option<&Path>, settings: &Settings) -> Result<PathBuf> {
    let target = std::env::var_os("CARGO_TARGET_DIR").map_or_else(|| PathBuf::from("target"), PathBuf::from);
    let all = out.map_or_else(|| target.join("jepsen"), Path::to_path_buf);
    std::fs::create_dir_all(&all)?;
    let all = all.canonicalize()?;
    let names: Vec<&str> = settings.workloads.iter().map(|workload| workload.name()).collect();
    let name = format!("{}-seed-{}", names.join("-"), settings.seed);
    let folder = (1..)
        .map(|number| all.join(if number == 1 { name.clone() } else { format!("{name}-{number}") }))
        .find(|folder| !folder.exists())
        .context("no name is left")?;
    std::fs::create_dir(&folder).with_context(|| format!("can't make {}", folder.display()))?;
    let latest = all.join("latest");
    let _ = std::fs::remove_file(&latest);
    std::os::unix::fs::symlink(&folder, latest)?;
    Ok(folder)
}

fn nanos(clock: Clock) -> u64 {
    u64::try_from(clock.now().as_nanos()).unwrap_or(u64::MAX)
}
