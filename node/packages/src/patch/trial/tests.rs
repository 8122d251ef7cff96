//! The menus in `tests/grub` are from `update-grub`.

use std::fs;
use std::net::Ipv4Addr;
use std::path::Path;

use rollcall_ident::TrialFailure;

use super::menu::FlagPlace;
use super::obstacle::{BootSetup, flag_place};
use super::record::Flag::{self, Missing, NoLink, Unused, Used};
use super::routes::routes_in;
use super::*;
use crate::tool::{read, tool};

const MENU: &str = include_str!("../../../tests/grub/debian-12.cfg");
const OLD: &str = "6.1.0-57-cloud-amd64";
const NEW: &str = "6.1.0-58-cloud-amd64";
const NEXT: &str = "6.1.0-100-cloud-amd64";
const UUID: &str = "0b007000-0000-4000-8000-000000000002";

fn stock_machine() -> BootSetup {
    BootSetup {
        running: OLD.to_owned(),
        has_systemd: true,
        command_line: format!("BOOT_IMAGE=/boot/vmlinuz-{OLD} ro quiet\n"),
        crypttab: "# <target name> <source device> tpm2\ndata /dev/vdb /etc/data.key luks\n".to_owned(),
        menu: MENU.to_owned(),
        environment: "# GRUB Environment Block\nnext_entry=\n####".to_owned(),
        ..BootSetup::default()
    }
}

/// A root folder in which `OLD` is pinned and `NEW` is armed.
fn armed_machine(root: &Path, place: &FlagPlace) -> KernelTrials {
    let files = BootFiles(root.to_owned());
    files.pin(OLD, &stock_machine().pin_script().unwrap(), NEW).unwrap();
    files.arm(&Menu::parse(MENU).trial_script(NEW, place).unwrap(), place, 240).unwrap();
    KernelTrials { records: root.join("records"), files }
}

/// Its files and links, outside the records.
fn files_in(root: &Path) -> Vec<String> {
    let found = read(tool("find", ["boot", "etc", "-not", "-type", "d", "-printf", "%f\n"]).current_dir(root)).unwrap();
    std::collections::BTreeSet::from_iter(found.lines().map(str::to_owned)).into_iter().collect()
}

/// A trial of `NEW` after these boots of the agent. Each has its kernel, and the flag that it finds.
fn after_boots(stage: TrialStage, boots: &[(&str, Flag)]) -> Trial {
    let mut trial = Trial { release: NEW.to_owned(), stage, armed_in: "first".to_owned(), ..Trial::default() };
    boots.iter().for_each(|&(kernel, flag)| trial.follow(Boot { id: "later", kernel, flag }));
    trial
}

#[test]
fn pin_names_the_running_kernel_by_its_ids_with_or_without_a_submenu() {
    let entry = format!("gnulinux-{OLD}-advanced-{UUID}");
    let script = Menu::parse(MENU).pin_script(OLD).unwrap();
    assert!(script.contains(&format!("set default='gnulinux-advanced-{UUID}>{entry}'\n")), "{script}");
    let flat = Vec::from_iter(MENU.lines().filter(|line| !line.starts_with("submenu "))).join("\n");
    let script = Menu::parse(&flat).pin_script(OLD).unwrap();
    assert!(script.contains(&format!("set default='{entry}'\n")), "{script}");
}

#[test]
fn trial_copies_the_ordinary_entry_of_the_kernel_that_grub_would_take() {
    let with_init_arguments = MENU.replace(" quiet\n", " quiet -- --log\n");
    for (menu, end) in [(MENU, ""), (&with_init_arguments, " -- --log")] {
        let script = Menu::parse(menu).trial_script(NEW, &FlagPlace::GrubFolder).unwrap();
        assert!(script.contains(&format!("quiet panic=10 rollcall.trial{end}\n")), "{script}");
        assert!(script.contains(&format!("/boot/initrd.img-{NEW}\n    boot\n    reboot\n}}")), "{script}");
    }
    let refusal = |release| Menu::parse(MENU).trial_script(release, &FlagPlace::GrubFolder).unwrap_err();
    assert_eq!(refusal(OLD), NoFallback::OwnDefault);
    assert_eq!(refusal(NEXT), NoFallback::NoEntry(NEXT.to_owned()));
}

#[test]
fn each_unsafe_boot_has_its_cause() {
    let stock = stock_machine;
    let with_menu = |from: &str, to: &str| BootSetup { menu: MENU.replace(from, to), ..stock() };
    assert_eq!(stock().pin_script().err(), None);
    for (setup, cause) in [
        (BootSetup { has_systemd: false, ..stock() }, NoFallback::NoSystemd),
        (BootSetup { command_line: "root=/dev/vda".to_owned(), ..stock() }, NoFallback::NoGrub),
        (BootSetup { menu: String::new(), ..stock() }, NoFallback::NoGrub),
        (BootSetup { uses_kexec: true, ..stock() }, NoFallback::Kexec),
        (BootSetup { uses_dracut: true, ..stock() }, NoFallback::Dracut),
        (BootSetup { has_clevis: true, ..stock() }, NoFallback::MeasuredBoot),
        (
            BootSetup { crypttab: "root /dev/vda2 none tpm2-device=auto".to_owned(), ..stock() },
            NoFallback::MeasuredBoot,
        ),
        (BootSetup { has_own_default: true, ..stock() }, NoFallback::OwnDefault),
        (BootSetup { custom: "set default=2".to_owned(), ..stock() }, NoFallback::OwnDefault),
        (BootSetup { menu: format!("{MENU}set default=2"), ..stock() }, NoFallback::OwnDefault),
        (with_menu("'gnulinux-simple-", "'own-"), NoFallback::OwnDefault),
        (BootSetup { environment: "next_entry=1>2\n".to_owned(), ..stock() }, NoFallback::OwnNextBoot),
        (with_menu("export linux_gfx_mode", "set superusers=root"), NoFallback::Password),
        (with_menu("\tinsmod gzio", "\tsavedefault"), NoFallback::SavesDefault),
        (with_menu("/custom.cfg", "/other.cfg"), NoFallback::NoCustomFile),
        (with_menu("$menuentry_id_option 'gnulinux-advanced", "'"), NoFallback::NoEntry(OLD.to_owned())),
    ] {
        assert_eq!(setup.pin_script(), Err(cause));
    }
}

#[test]
fn flag_goes_to_the_efi_partition_where_grub_cannot_write_to_its_folder() {
    let on_efi = Ok(FlagPlace::EfiPartition("AB-CD".to_owned()));
    for (of_boot, of_efi, expected) in [
        (["ext2", ""], ["fat", ""], Ok(FlagPlace::GrubFolder)),
        (["btrfs", ""], ["fat", ""], on_efi.clone()),
        (["ext2", "lvm"], ["fat", ""], on_efi),
        (["ext2", "lvm"], ["ext2", "lvm"], Err(NoFallback::NoFlagPlace)),
        (["ext2", "diskfilter mdraid1x"], ["fat", "diskfilter mdraid1x"], Err(NoFallback::NoFlagPlace)),
    ] {
        let probe = |target: &str, folder: &str| {
            let [file_system, abstraction] = if folder == "/boot/efi" { of_efi } else { of_boot };
            let answer = match target {
                "fs" => file_system,
                "abstraction" => abstraction,
                _ => "AB-CD",
            };
            Some(answer.to_owned())
        };
        assert_eq!(flag_place(probe), expected, "{of_boot:?}");
    }
}

#[test]
#[ignore = "needs GRUB's tools"]
fn grub_reads_the_scripts_and_the_flag() {
    for (place, folder) in [(FlagPlace::GrubFolder, "boot/grub"), (FlagPlace::EfiPartition("AB-CD".into()), "boot/efi")]
    {
        let root = tempfile::tempdir().unwrap();
        let files = armed_machine(root.path(), &place).files;
        for script in ["custom.cfg", "rollcall-pin.cfg", "rollcall-trial.cfg"] {
            read(&mut tool("grub-script-check", [files.in_grub_folder(script)])).unwrap();
        }
        let flag = root.path().join(folder).join("rollcall-trial.env");
        let edit = |words: &[&str]| read(tool("grub-editenv", [&flag]).args(words)).unwrap();
        assert_eq!(edit(&["list"]), "rollcall_trial=armed\n");
        assert_eq!(files.read_flag().unwrap(), Unused);
        edit(&["set", "rollcall_trial=used"]);
        assert_eq!(files.read_flag().unwrap(), Used);
        edit(&["set", "rollcall_trial=no_link"]);
        assert_eq!(files.read_flag().unwrap(), NoLink);
    }
}

#[test]
#[ignore = "needs dpkg"]
fn next_kernel_ends_the_pin_without_the_agent() {
    let root = tempfile::tempdir().unwrap();
    let files = armed_machine(root.path(), &FlagPlace::GrubFolder).files;
    let install = |release: &str| read(std::process::Command::new("sh").arg(files.hook()).arg(release)).unwrap();
    for release in [OLD, NEW] {
        install(release);
        assert!(files.is_pinned(), "{release}");
    }
    install(NEXT);
    assert_eq!(files_in(root.path()), [""; 0]);
}

#[test]
fn only_a_fallback_leaves_a_pin_and_a_persons_entries_stay() {
    let fallen_back = after_boots(TrialStage::Armed, &[(OLD, Used)]);
    let retried = Trial { stage: TrialStage::Armed, ..fallen_back.clone() };
    let awaiting_next = Trial { release: NEXT.to_owned(), stage: TrialStage::Waiting, ..fallen_back.clone() };
    let mut failed_twice = Trial { stage: TrialStage::Armed, ..awaiting_next.clone() };
    failed_twice.follow(Boot { id: "third", kernel: OLD, flag: Used });
    // Each row has the newest kernel in /boot, the one in the menu's first entry, and whether the former has its initramfs.
    for (trial, (newer, first, has_initrd), stays_pinned) in [
        (after_boots(TrialStage::Armed, &[]), (NEW, NEW, true), false),
        (after_boots(TrialStage::Armed, &[(OLD, Unused)]), (NEW, NEW, true), false),
        (fallen_back, (NEW, NEW, true), true),
        (retried, (NEW, NEW, true), true),
        // The installation of the next kernel has failed: before it was unpacked, or in one of its hooks.
        (awaiting_next.clone(), (NEW, NEW, true), true),
        (awaiting_next.clone(), (NEXT, NEW, true), true),
        (awaiting_next.clone(), (NEXT, NEXT, false), true),
        (awaiting_next, (NEXT, NEXT, true), false),
        // A person has removed the second of two failed kernels.
        (failed_twice, (NEW, NEW, true), true),
    ] {
        let root = tempfile::tempdir().unwrap();
        let custom = root.path().join("boot/grub/custom.cfg");
        crate::store::store_text(&custom, "menuentry 'Own' { true; }").unwrap();
        let trials = armed_machine(root.path(), &FlagPlace::GrubFolder);
        fs::write(trials.files.in_grub_folder("grub.cfg"), MENU.replace(NEW, first)).unwrap();
        trials.settle_for(&trial, newer, has_initrd, || None).unwrap();
        if stays_pinned {
            assert_eq!(
                files_in(root.path()),
                ["01rollcall-pin", "custom.cfg", "grub.cfg", "rollcall-pin.cfg", "zzz-rollcall"],
                "{trial:?}"
            );
        } else {
            assert_eq!(files_in(root.path()), ["custom.cfg", "grub.cfg"], "{trial:?}");
            assert_eq!(fs::read_to_string(custom).unwrap(), "menuentry 'Own' { true; }\n");
        }
        assert_eq!(trials.load().unwrap().map(|trial| trial.release).as_deref(), Some(newer));
    }
}

#[test]
fn boots_tell_how_the_trial_has_ended() {
    use TrialStage::{Armed, FellBack, NotServing, Reachable, Skipped, Started, Waiting};
    for (stage, boots, expected) in [
        (Waiting, &[(OLD, Unused)][..], (Waiting, None)),
        (Armed, &[(OLD, Unused)], (Skipped, None)),
        (Armed, &[(NEW, Used), (NEW, Used)], (Started, None)),
        (Armed, &[(OLD, Used), (OLD, Unused)], (FellBack, Some(TrialFailure::NoBoot))),
        (Armed, &[(NEW, Used), (OLD, Used)], (FellBack, Some(TrialFailure::NoPeer))),
        (Waiting, &[(OLD, Missing)], (Waiting, None)),
        (Armed, &[(OLD, Missing)], (FellBack, Some(TrialFailure::NoBoot))),
        (Armed, &[(OLD, NoLink)], (FellBack, Some(TrialFailure::NoNetwork))),
        (Armed, &[(NEW, Used), (OLD, NoLink)], (FellBack, Some(TrialFailure::NoNetwork))),
        (Reachable, &[(NEW, Used), (OLD, Used)], (FellBack, Some(TrialFailure::WentDown))),
        (NotServing, &[(NEW, Used), (OLD, Used)], (FellBack, Some(TrialFailure::NotServing))),
    ] {
        let trial = after_boots(stage, boots);
        assert_eq!((trial.stage, trial.failure_of(NEW)), expected, "{stage:?} {boots:?}");
        assert_eq!(trial.failure_of(NEXT), None);
    }
    let mut trial = after_boots(Armed, &[]);
    trial.follow(Boot { id: "first", kernel: OLD, flag: Unused });
    assert_eq!(trial.stage, Armed, "only the agent has restarted");
}

#[test]
fn slow_old_kernel_clears_the_new_one_and_earns_it_a_longer_deadline() {
    let minutes = Duration::from_mins;
    for (taken, is_alike, next_deadline) in [(1, false, 4), (5, true, 10), (600, true, 60)] {
        let mut trial = after_boots(TrialStage::Armed, &[(OLD, Used)]);
        trial.terms.deadline = minutes(4);
        trial.fallbacks[0].time_to_network = Some(minutes(taken));
        assert_eq!((trial.is_old_kernel_as_slow(), trial.deadline_for(minutes(4))), (is_alike, minutes(next_deadline)));
    }
    assert_eq!(Trial::default().deadline_for(Duration::from_secs(5)), minutes(1));
}

#[test]
#[cfg(target_endian = "little")]
fn only_the_default_and_direct_routes_of_cards_count() {
    let ipv4 = "Iface Destination Gateway Flags RefCnt Use Metric Mask MTU Window IRTT
                eth0 00000000 FE00000A 0003 0 0 0 00000000 0 0 0
                eth0 0000000A 00000000 0001 0 0 0 00FFFFFF 0 0 0
                eth0 0000090A 0700000A 0003 0 0 0 00FFFFFF 0 0 0
                docker0 000011AC 00000000 0001 0 0 0 0000FFFF 0 0 0";
    let route = |network: &str, length: &str, flags: &str| format!("{network} {length} 0 00 0 0 0 0 {flags} eth0\n");
    let ipv6 =
        [route("2001", "40", "00040001"), route("fe80", "40", "00000001"), route("2001", "80", "80200001")].concat();
    let routes = routes_in(ipv4, &ipv6, |interface| interface == "eth0", |_| Some(Ipv4Addr::new(10, 0, 0, 2).into()));
    assert_eq!(
        Vec::from_iter(routes),
        ["0.0.0.0/0 via 10.0.0.254 from 10.0.0.2", "10.0.0.0/24 via 0.0.0.0 from 10.0.0.2", "2001/40"]
    );
}
