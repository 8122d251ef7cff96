//! The worker's process.

use std::fs::File;
use std::os::fd::AsFd as _;
use std::os::unix::process::CommandExt as _;
use std::path::Path;
use std::process::{ExitCode, Stdio};
use std::time::Duration;

use rollcall_packages::{
    Error, Folders, GuardedUnits, PatchPlan, PatchWish, Plan, Requester, Transactions, find_stale, retry_while_busy,
    run_guarded_systemctl, survey,
};
use rustix::process::Signal;
use serde::Serialize;
use serde::de::DeserializeOwned;

use super::{Job, Question, Task};
use crate::host::process::Process;
use crate::tools::releases::hook_command;

/// This program, even after an upgrade has replaced its file.
pub(crate) const PROGRAM: &str = "/proc/self/exe";

/// The worker's first argument. The second is its job, as JSON.
const NAME: &str = "package-worker";

/// `EX_TEMPFAIL`, with which a hook asks to be called again.
const NOT_YET: u8 = 75;

/// BOUND: how long a drained service waits for another program to release the package manager.
pub(crate) const LOCK_PATIENCE: Duration = Duration::from_secs(600);

/// Acts as the worker, or as the `systemctl` of a package's script, if this process was started as one.
#[must_use]
pub fn run_worker_if_called() -> Option<ExitCode> {
    let arguments: Vec<String> = std::env::args_os().skip(1).map(|it| it.to_string_lossy().into_owned()).collect();
    let job = match &arguments[..] {
        [name, guard, rest @ ..] if name == "guarded-systemctl" => return Some(run_guarded_systemctl(guard, rest)),
        [name] if name == NAME => serde_json::from_reader(std::io::stdin().lock()),
        [name, job] if name == NAME => serde_json::from_str(job),
        _ => return None,
    };
    let Err(error) = job.map_err(|error| Error::Failed(error.to_string())).and_then(run) else {
        return Some(ExitCode::SUCCESS);
    };
    // The agent shows the last line.
    println!("{}", error.to_string().replace('\n', " "));
    Some(if matches!(error, Error::Busy(_)) { NOT_YET.into() } else { ExitCode::FAILURE })
}

impl Job {
    pub(crate) fn to_arguments(&self) -> Vec<String> {
        vec![NAME.to_owned(), serde_json::to_string(self).expect("the agent's paths are text")]
    }
}

fn run(job: Job) -> Result<(), Error> {
    match job {
        Job::Answer(Question::Survey(request)) => print_json(&survey(&request)?),
        Job::Answer(Question::Plan(folders, wish)) => print_json(&Transactions::open(folders)?.plan(&wish)?),
        Job::Answer(Question::Stale(packages, pid)) => print_json(&find_stale(&packages, pid)?),
        Job::Answer(Question::RunningServices(spared)) => print_json(&rollcall_packages::running_services(&spared)?),
        Job::Answer(Question::OwnerOf(path)) => print_json(&rollcall_packages::owner_of_unit_file(&path)?),
        Job::Answer(Question::PlanPatch(folders, wish)) => print_json(&Transactions::open(folders)?.plan_patch(&wish)?),
        Job::Answer(Question::PreparePatch(folders, wish)) => print_json(&prepare_patch(folders, &wish)?),
        Job::Answer(Question::RestartAfterPatch(folders, rules)) => {
            print_json(&Transactions::open(folders)?.restart_after_patch(&rules)?)
        }
        Job::Answer(Question::CheckPatch(folders, rules)) => {
            print_json(&Transactions::open(folders)?.check_patch(&rules)?)
        }
        Job::Answer(Question::CheckUnits { folders, time, of_groups, may_wait }) => {
            print_json(&folders.check_running_units(time, &of_groups, may_wait)?)
        }
        Job::Answer(Question::MissingVersions(folders, pins)) => {
            print_json(&Transactions::open(folders)?.missing_among(&pins)?)
        }
        Job::Answer(Question::Workload) => print_json(&rollcall_packages::workload()?),
        Job::Answer(Question::Containers) => print_json(&rollcall_packages::running_containers()?),
        Job::Answer(Question::Jobs) => print_json(&rollcall_packages::running_jobs()?),
        Job::Answer(Question::CheckContainers(noted, time)) => {
            print_json(&rollcall_packages::container_problems(&noted, time))
        }
        Job::Answer(Question::TimeUntilHealthIsKnown(noted)) => {
            print_json(&rollcall_packages::time_until_health_is_known(&noted))
        }
        Job::Answer(Question::BootObstacles) => print_json(&rollcall_packages::boot_obstacles()),
        Job::Answer(Question::DiscardPatch(folders)) => print_json(&Transactions::open(folders)?.discard_patch()?),
        Job::Patch { folders, occasion, units } => install_patch(folders, &occasion, &units),
        Job::Answer(Question::Pending(folders, spared)) => {
            // The priority only protects others.
            let _ = rustix::process::nice(19);
            let mut pending = rollcall_packages::pending(&folders, &spared)?;
            pending.note_offers(&folders);
            print_json(&pending)
        }
        Job::Answer(Question::Refresh(folders)) => print_json(&Transactions::open(folders)?.refresh_lists()?),
        Job::Answer(Question::Cve(folders, id)) => print_json(&rollcall_packages::look_up_cve(&folders, &id)?),
        Job::Answer(Question::PendingInputs) => print_json(&rollcall_packages::pending_inputs()?),
        Job::Answer(Question::ScanContext(folders)) => print_json(&rollcall_packages::scan_context(&folders)?),
        Job::Work { folders, task, hook } => {
            let plan = work(folders, task)?;
            hook.map_or(Ok(()), |hook| Err(become_hook(&hook, &plan)))
        }
    }
}

fn print_json(answer: &impl Serialize) -> Result<(), Error> {
    println!("{}", serde_json::to_string(answer).map_err(|error| Error::Failed(error.to_string()))?);
    Ok(())
}

fn work(folders: Folders, task: Task) -> Result<Plan, Error> {
    let transactions = Transactions::open(folders.clone())?;
    let lock = || transactions.lock(held_lock());
    let (plan, units) = match task {
        Task::Resolve(packages) => return transactions.resolve(&packages),
        Task::Prepare(wish) => {
            let plan = transactions.prepare(&wish)?;
            print_changes("downloaded", &plan);
            return Ok(plan);
        }
        Task::Install(units) => {
            (folders.prepared_plan()?.ok_or(Error::Failed("the plan of the installation is lost".to_owned()))?, units)
        }
        Task::Reinstall(wish, units) => (transactions.prepare(&wish)?, units),
        Task::GoBack(occasion, units) => {
            let lock = lock()?;
            let outcome = transactions.go_back(&occasion, &units, &lock);
            transactions.manager().unlock(lock);
            transactions.start_owed_units()?;
            return outcome.map(|()| Plan::default());
        }
        Task::StartOwedUnits => return transactions.start_owed_units().map(|()| Plan::default()),
    };
    if plan.changes.is_empty() {
        return transactions.note_unchanged(&plan).map(|()| plan);
    }
    // After a failure the agent keeps the lock, for the way back.
    let lock = lock().map_err(|busy| Error::Failed(busy.to_string()))?;
    let outcome = transactions.install(&plan, &units, &lock);
    print!("{}", folders.end_of_log());
    outcome?;
    transactions.manager().unlock(lock);
    print_changes("installed", &plan);
    Ok(plan)
}

fn held_lock() -> Option<File> {
    std::io::stdin().as_fd().try_clone_to_owned().ok().map(File::from)
}

fn prepare_patch(folders: Folders, wish: &PatchWish) -> Result<PatchPlan, Error> {
    let earlier = folders.prepared_patch().unwrap_or_default().filter(|patch| patch.plan.occasion == wish.occasion);
    let transactions = Transactions::open(folders)?;
    retry_while_busy(LOCK_PATIENCE, || {
        // A rollback needs no refresh, and only a refresh tells which sources are dead.
        if wish.rollback.is_some() || (wish.skips_dead_sources && earlier.is_none()) {
            return transactions.prepare_patch(wish);
        }
        match transactions.prepare_patch(&PatchWish { keeps_lists: true, ..wish.clone() }) {
            Ok(patch) if patch.has_fresh_lists => Ok(patch),
            Ok(patch) if patch.lacks_a_version() => transactions.prepare_patch(wish),
            // It has the patch's versions, but old lists would hide its other updates.
            Ok(patch) if patch.is_empty() => transactions.prepare_patch(wish).or(Ok(patch)),
            Err(Error::Failed(_)) => transactions.prepare_patch(wish),
            prepared => prepared,
        }
    })
}

/// The arguments with which [`PROGRAM`] installs a prepared patch.
pub(crate) fn patch_arguments(folders: Folders, occasion: Requester, units: GuardedUnits) -> Vec<String> {
    Job::Patch { folders, occasion, units }.to_arguments()
}

fn install_patch(folders: Folders, occasion: &Requester, units: &GuardedUnits) -> Result<(), Error> {
    let patch = folders.prepared_patch()?.filter(|patch| patch.plan.occasion == *occasion);
    let patch = patch.ok_or(Error::Failed("the plan of the installation is lost".to_owned()))?;
    let transactions = Transactions::open(folders)?;
    // After a power cut nobody holds the lock for the worker, and the boot may have started another updater.
    let lock = retry_while_busy(LOCK_PATIENCE, || transactions.lock(held_lock()))?;
    let outcome = transactions.install_patch(&patch, units, &lock);
    transactions.manager().unlock(lock);
    outcome.map(|()| print_changes("installed", &patch.plan))
}

fn print_changes(verb: &str, plan: &Plan) {
    if !plan.changes.is_empty() {
        println!("{verb} {}", plan.changes.iter().map(ToString::to_string).collect::<Vec<_>>().join(" "));
    }
}

/// Returns only if the hook can't start.
fn become_hook(hook: &Path, plan: &Plan) -> Error {
    let pins: Vec<String> = plan.pins.iter().map(ToString::to_string).collect();
    let files: Vec<String> = plan.own_files.iter().map(|file| file.display().to_string()).collect();
    let mut command = hook_command(hook);
    command
        .stdin(Stdio::null())
        .env("ROLLCALL_PACKAGES", pins.join(" "))
        .env("ROLLCALL_PACKAGE_FILES", files.join("\n"));
    Error::Failed(format!("can't start {}: {}", hook.display(), command.exec()))
}

/// Ends a worker with its package manager when nobody waits for its answer any more.
struct Asked(Option<Process>);

impl Drop for Asked {
    fn drop(&mut self) {
        let Some(mut worker) = self.0.take().filter(|worker| worker.signal_group(Signal::KILL)) else { return };
        // Without a runtime, the agent is shutting down.
        if let Ok(runtime) = tokio::runtime::Handle::try_current() {
            runtime.spawn(async move {
                worker.exited().await;
                worker.reap();
            });
        }
    }
}

/// Has a worker answer within `limit`.
///
/// # Errors
/// The cause, for an operator.
pub async fn ask<T: DeserializeOwned>(question: Question, limit: Duration) -> Result<T, String> {
    let failed = |error: std::io::Error| format!("can't ask the package manager: {error}");
    let in_memory = |name| rustix::fs::memfd_create(name, rustix::fs::MemfdFlags::CLOEXEC).map(File::from);
    let mut output = in_memory("answer").map_err(|error| failed(error.into()))?;
    // The versions of a patch can exceed the size of one argument.
    let input = in_memory("question").map_err(|error| failed(error.into()))?;
    let job = serde_json::to_vec(&Job::Answer(question)).map_err(|error| failed(error.into()))?;
    std::os::unix::fs::FileExt::write_all_at(&input, &job, 0).map_err(failed)?;
    let mut command = std::process::Command::new(PROGRAM);
    command.arg(NAME).stdin(input).stdout(output.try_clone().map_err(failed)?);
    let mut asked = Asked(None);
    let worker = asked.0.insert(Process::spawn(&mut command).await.map_err(|error| error.to_string())?);
    let exited = tokio::time::timeout(limit, worker.exited()).await;
    exited.map_err(|_| format!("its package manager did not answer within {} s", limit.as_secs()))?;
    let is_ok = worker.reap().is_some_and(|status| status.success());
    std::io::Seek::rewind(&mut output).map_err(failed)?;
    let text = std::io::read_to_string(output).map_err(failed)?;
    if is_ok { serde_json::from_str(&text).map_err(|error| failed(error.into())) } else { Err(text.trim().to_owned()) }
}
