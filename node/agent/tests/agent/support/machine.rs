//! A machine: a depot, a data folder, an agent that can be killed.

use std::fs::{self, File, Permissions};
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus};

use rollcall_node::host::process::{find_by_environment, kill_by_environment};
use tempfile::TempDir;

use super::{Coordinator, GROUP, Package, eventually};

/// A machine's disk.
pub struct Machine {
    dir: TempDir,
    extra: String,
    /// Shell commands that run in the agent's mount namespace before it starts.
    setup: Vec<String>,
}

/// A running agent.
pub struct Agent {
    child: Child,
}

impl Machine {
    /// An empty machine.
    pub fn new() -> Self {
        let dir = tempfile::tempdir().unwrap();
        for name in ["depot", "gates"] {
            fs::create_dir(dir.path().join(name)).unwrap();
        }
        File::create(dir.path().join("witness")).unwrap();
        // Each service adds its pid after its set-up, whichever user it runs as.
        File::create(dir.path().join("ready")).unwrap().set_permissions(Permissions::from_mode(0o666)).unwrap();
        Self { dir, extra: String::new(), setup: Vec::new() }
    }

    /// A machine with these releases in its depot.
    pub fn with(packages: &[Package]) -> Self {
        let machine = Self::new();
        packages.iter().for_each(|package| package.write(&machine.depot()));
        machine
    }

    /// Appends to the agent's config.
    pub fn config(mut self, text: &str) -> Self {
        self.extra.push_str(text);
        self
    }

    /// Gives the machine its own boot id, which [`Self::cut_power`] changes.
    pub fn own_boot(mut self) -> Self {
        let boot_id = self.dir.path().join("boot_id");
        self.setup.push(format!("mount --bind {} /proc/sys/kernel/random/boot_id", boot_id.display()));
        self.boot();
        self
    }

    /// Puts the data folder on a separate disk of this size.
    pub fn small_disk(mut self, size: &str) -> Self {
        fs::create_dir(self.data()).unwrap();
        self.setup.push(format!("mount -t tmpfs -o size={size} tmpfs {}", self.data().display()));
        self
    }

    /// Starts the agent with these limits of open files.
    pub fn open_files(mut self, soft: u32, hard: u32) -> Self {
        self.setup.push(format!("ulimit -Sn {soft} && ulimit -Hn {hard}"));
        self
    }

    /// Starts the agent with this umask.
    pub fn umask(mut self, mask: &str) -> Self {
        self.setup.push(format!("umask {mask}"));
        self
    }

    /// Starts the agent with this stack limit, a quarter of which is the limit of an environment.
    pub fn stack_kib(mut self, size: u32) -> Self {
        self.setup.push(format!("ulimit -s {size}"));
        self
    }

    /// Gives the agent an `/etc/hosts` that knows this name.
    pub fn resolves_to_loopback(mut self, name: &str) -> Self {
        let hosts = self.dir.path().join("hosts");
        fs::write(&hosts, format!("127.0.0.1 {name}\n")).unwrap();
        self.setup.push(format!("mount --bind {} /etc/hosts", hosts.display()));
        self
    }

    /// Hides a folder's content from the agent.
    pub fn hide(mut self, folder: &str) -> Self {
        self.setup.push(format!("if [ -d {folder} ]; then mount -t tmpfs tmpfs {folder}; fi"));
        self
    }

    fn boot(&self) {
        fs::write(self.dir.path().join("boot_id"), format!("{}\n", uuid::Uuid::new_v4())).unwrap();
    }

    /// The boot id that the agent sees.
    pub fn boot_id(&self) -> String {
        fs::read_to_string(self.dir.path().join("boot_id")).unwrap().trim().to_owned()
    }

    /// Kills all of the machine's processes and changes its boot id.
    pub fn cut_power(&self, agent: Agent) {
        agent.kill();
        self.kill_everything();
        self.boot();
    }

    /// Changes the boot id.
    pub fn reboot(&self) {
        self.boot();
    }

    /// Copies the data folder as a file backup does, with new inodes.
    pub fn back_up(&self, name: &str) -> PathBuf {
        let backup = self.dir.path().join(name);
        copy(&self.data(), &backup);
        backup
    }

    /// Puts a backup in the place of the data folder.
    pub fn restore(&self, backup: &Path) {
        // ORDER: copy first, or the file system may give the restored files their old inodes.
        let restored = self.dir.path().join("restored");
        copy(backup, &restored);
        fs::remove_dir_all(self.data()).unwrap();
        fs::rename(restored, self.data()).unwrap();
    }

    /// Kills hooks and the service. The agent must be dead already.
    pub fn kill_everything(&self) {
        let witness = self.dir.path().join("witness").display().to_string();
        while !find_by_environment("WITNESS", &witness).is_empty() {
            kill_by_environment("WITNESS", |found| found == witness);
        }
    }

    pub fn path(&self) -> &Path {
        self.dir.path()
    }

    pub fn depot(&self) -> PathBuf {
        self.dir.path().join("depot")
    }

    pub fn data(&self) -> PathBuf {
        self.dir.path().join("data")
    }

    pub fn service(&self) -> PathBuf {
        self.data().join("svc").join(GROUP)
    }

    /// The agent's command, not started yet.
    pub fn command(&self, endpoints: &[String]) -> Command {
        let config = self.dir.path().join("node.toml");
        let text = format!(
            "name = \"node-1\"\nendpoints = {endpoints:?}\ndata_dir = {:?}\n{}\n\
             [[service]]\ngroup = \"{GROUP}\"\nsource = \"dir:{}\"\nhealth_check_interval = \"1s\"\n",
            self.data(),
            self.extra,
            self.depot().display(),
        );
        fs::write(&config, text).unwrap();
        let log = File::options().create(true).append(true).open(self.dir.path().join("agent.log")).unwrap();
        let mut command = self.program();
        command
            .arg("--config")
            .arg(&config)
            .env("WITNESS", self.dir.path().join("witness"))
            .env("READY", self.dir.path().join("ready"))
            .env("GATES", self.dir.path().join("gates"))
            .env("ROLLCALL_LOG", "rollcall_node=debug")
            .stderr(log);
        command
    }

    /// The agent itself, or a shell that prepares its limits and mounts.
    fn program(&self) -> Command {
        let program = env!("CARGO_BIN_EXE_rollcall-node");
        if self.setup.is_empty() {
            return Command::new(program);
        }
        let mounts = self.setup.iter().any(|line| line.contains("mount "));
        let mut command = Command::new(if mounts { "unshare" } else { "sh" });
        if mounts {
            command.args((!rustix::process::geteuid().is_root()).then_some("--map-root-user")).args(["--mount", "sh"]);
        }
        let script = format!("{} && exec \"$0\" \"$@\"", self.setup.join(" && "));
        command.args(["-c", &script]).arg(program);
        command
    }

    /// Starts the agent with these endpoints.
    pub fn start_with(&self, endpoints: &[String]) -> Agent {
        Agent::spawn(&mut self.command(endpoints))
    }

    /// Starts the agent.
    pub fn start(&self, coordinator: &Coordinator) -> Agent {
        self.start_with(&[coordinator.address()])
    }

    /// What the agent has logged.
    pub fn log(&self) -> String {
        fs::read_to_string(self.dir.path().join("agent.log")).unwrap_or_default()
    }

    /// The lines that hooks have recorded: `begin|end HOOK PHASE ATTEMPT FENCE VERSION`.
    pub fn witness(&self) -> Vec<String> {
        fs::read_to_string(self.dir.path().join("witness")).unwrap().lines().map(str::to_owned).collect()
    }

    /// How often a hook of a version was started.
    pub fn starts(&self, hook: &str, version: u32) -> usize {
        let is_start =
            |line: &&String| line.starts_with(&format!("begin {hook} ")) && line.ends_with(&format!(" {version}"));
        self.witness().iter().filter(is_start).count()
    }

    /// Waits until a hook of a version has started `times` times.
    pub async fn until_started(&self, hook: &str, version: u32, times: usize) {
        let what = format!("start {times} of {hook} in version {version}");
        eventually(&what, || (self.starts(hook, version) >= times).then_some(())).await;
    }

    /// Lets a gated hook go on.
    pub fn open(&self, hook: &str) {
        File::create(self.dir.path().join("gates").join(hook)).unwrap();
    }

    /// The pid that the agent has recorded for the service.
    pub fn recorded_pid(&self) -> Option<u32> {
        let record = fs::read_to_string(self.service().join("instance")).ok()?;
        let line = record.lines().find_map(|line| line.strip_prefix("pid = "))?;
        line.parse().ok()
    }
}

fn copy(from: &Path, to: &Path) {
    assert!(Command::new("cp").arg("-a").arg(from).arg(to).status().unwrap().success());
}

impl Drop for Machine {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("--- agent\n{}\n--- witness\n{}", self.log(), self.witness().join("\n"));
        }
        self.kill_everything();
        // Redis overwrites the variable that `kill_everything` looks for.
        let redis = self.path().join("gates/redis");
        if redis.exists() {
            let _ = Command::new("redis-cli").arg("-s").arg(redis).args(["shutdown", "nosave"]).output();
        }
        rollcall_node::tools::contain::remove_empty_cgroups();
    }
}

impl Agent {
    /// Starts a command from [`Machine::command`].
    pub fn spawn(command: &mut Command) -> Self {
        Self { child: command.spawn().unwrap() }
    }

    pub fn pid(&self) -> u32 {
        self.child.id()
    }

    /// Whether the agent has exited.
    pub fn is_gone(&mut self) -> bool {
        self.child.try_wait().unwrap().is_some()
    }

    /// A path as the agent sees it.
    pub fn sees(&self, path: &Path) -> PathBuf {
        Path::new("/proc").join(self.pid().to_string()).join("root").join(path.strip_prefix("/").unwrap())
    }

    /// Kills only the agent.
    pub fn kill(mut self) {
        let _ = self.child.kill();
        self.child.wait().unwrap();
    }

    /// Sends SIGTERM and waits for the exit.
    #[allow(clippy::disallowed_methods, reason = "our own child, not reaped yet")]
    pub async fn terminate(mut self) -> ExitStatus {
        let pid = rustix::process::Pid::from_child(&self.child);
        rustix::process::kill_process(pid, rustix::process::Signal::TERM).unwrap();
        eventually("the agent's end", || self.child.try_wait().unwrap()).await
    }
}

impl Drop for Agent {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
