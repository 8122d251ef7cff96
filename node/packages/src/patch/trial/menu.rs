//! Reads the menu that `update-grub` writes, and writes the scripts that GRUB runs after it.

use super::obstacle::NoFallback;

/// On the command line of a trial's boot, and of no other.
pub(super) const MARKER: &str = "rollcall.trial";

/// A panic reboots after this time. With it, the initramfs also reboots where it would open a shell.
pub(super) const PANIC_SECONDS: &str = "10";

/// The variable in which GRUB records that it starts the trial.
pub(super) const FLAG: &str = "rollcall_trial";

/// The trial's script, in GRUB's folder.
pub(super) const TRIAL_SCRIPT: &str = "rollcall-trial.cfg";

/// The file with the flag, in GRUB's folder or at the top of the EFI partition.
pub(super) const FLAG_FILE: &str = "rollcall-trial.env";

/// Where GRUB can save the flag.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum FlagPlace {
    GrubFolder,
    /// The EFI partition with this UUID.
    EfiPartition(String),
}

/// GRUB's `grub.cfg`.
#[derive(Debug)]
pub(super) struct Menu<'a> {
    text: &'a str,
    entries: Vec<Entry<'a>>,
}

#[derive(Debug)]
struct Entry<'a> {
    /// The ids of its submenus, and its own. A missing one is empty.
    path: Vec<&'a str>,
    commands: Vec<&'a str>,
}

impl<'a> Menu<'a> {
    pub fn parse(text: &'a str) -> Self {
        let mut entries = Vec::new();
        let mut submenus = Vec::new();
        let mut lines = text.lines().map(str::trim);
        while let Some(line) = lines.next() {
            if line.starts_with("submenu ") {
                submenus.push(id_in(line));
            } else if line.starts_with("menuentry ") {
                let commands = lines.by_ref().take_while(|command| *command != "}").collect();
                entries.push(Entry { path: [&submenus[..], &[id_in(line)]].concat(), commands });
            } else if line == "}" {
                submenus.pop();
            }
        }
        Self { text, entries }
    }

    /// Whether the first entry loads this release.
    pub fn begins_with(&self, release: &str) -> bool {
        self.entries.first().is_some_and(|entry| entry.loads(release))
    }

    /// The release's ordinary entry.
    fn entry_of(&self, release: &str) -> Result<&Entry<'a>, NoFallback> {
        let prefix = format!("gnulinux-{release}-advanced-");
        let is_its = |entry: &&Entry<'a>| entry.path.last().is_some_and(|id| id.starts_with(&prefix));
        let entry = self.entries.iter().find(is_its).filter(|entry| !entry.path.contains(&"") && entry.loads(release));
        entry.ok_or_else(|| NoFallback::NoEntry(release.to_owned()))
    }

    /// The script that makes this release the default. It yields to `grub-reboot`, and to any default but the first entry.
    pub fn pin_script(&self, release: &str) -> Result<String, NoFallback> {
        let entry = self.entry_of(release)?;
        let (_, later_scripts) = self.text.rsplit_once("/custom.cfg").ok_or(NoFallback::NoCustomFile)?;
        let first = self.entries[0].path[0];
        if later_scripts.contains("set default=") || !first.starts_with("gnulinux-") {
            return Err(NoFallback::OwnDefault);
        }
        if entry.commands.contains(&"savedefault") {
            return Err(NoFallback::SavesDefault);
        }
        let path = entry.path.join(">");
        Ok(format!(
            r#"# Written by rollcall-node. Keeps kernel {release} the default while a newer one has not passed its trial.
if [ -z "$boot_once" ]; then
    if [ "x$default" = x -o "x$default" = x0 -o "x$default" = 'x{first}' ]; then
        set default='{path}'
        if [ -f $prefix/{TRIAL_SCRIPT} ]; then source $prefix/{TRIAL_SCRIPT}; fi
    fi
fi
"#
        ))
    }

    /// The script that boots this release once. GRUB takes it only after it has saved that it does.
    pub fn trial_script(&self, release: &str, place: &FlagPlace) -> Result<String, NoFallback> {
        let entry = self.entry_of(release)?;
        if !self.begins_with(release) {
            return Err(NoFallback::OwnDefault);
        }
        let commands = String::from_iter(entry.commands.iter().map(|command| format!("    {}\n", on_trial(command))));
        let (search, file) = match place {
            FlagPlace::GrubFolder => (String::new(), format!("$prefix/{FLAG_FILE}")),
            FlagPlace::EfiPartition(uuid) => (
                format!("insmod fat\nsearch --no-floppy --fs-uuid --set=rollcall_disk {uuid}\n"),
                format!("($rollcall_disk)/{FLAG_FILE}"),
            ),
        };
        // `reboot` runs if GRUB can't load the kernel.
        Ok(format!(
            r#"# Written by rollcall-node. Boots kernel {release} once.
menuentry 'One trial of Linux {release}' --id rollcall-trial {{
{commands}    boot
    reboot
}}
{search}load_env --file {file} {FLAG}
if [ "${FLAG}" = armed ]; then
    set {FLAG}=used
    if save_env --file {file} {FLAG}; then set default=rollcall-trial; fi
fi
"#
        ))
    }
}

impl Entry<'_> {
    fn loads(&self, release: &str) -> bool {
        let image = format!("/vmlinuz-{release}");
        self.commands.iter().filter_map(|command| image_in(command)).any(|path| path.ends_with(&image))
    }
}

fn id_in(line: &str) -> &str {
    let id = line.split_once("$menuentry_id_option '").and_then(|(_, rest)| rest.split_once('\''));
    id.map_or("", |(id, _)| id)
}

fn image_in(command: &str) -> Option<&str> {
    let mut words = command.split_whitespace();
    words.next().filter(|name| *name == "linux").and(words.next())
}

/// Adds the trial's parameters to the command that loads the kernel. Those after `--` would go to init.
fn on_trial(command: &str) -> String {
    if image_in(command).is_none() {
        return command.to_owned();
    }
    let (of_kernel, of_init) = command.split_at(command.find(" -- ").unwrap_or(command.len()));
    format!("{of_kernel} panic={PANIC_SECONDS} {MARKER}{of_init}")
}
