//! Kernels that boot under QEMU, or fall back.

use std::process::Command;

use rollcall_harness::machines::Suite;

use super::systemd_machines::SystemdMachines;
use crate::tree;

/// The newest releases that the suite offers in this series, the oldest first.
fn newest_kernels(suite: &str, series: &str, count: usize) -> Vec<String> {
    let mut list = Command::new(tree::root().join("jepsen/tests/machines/download"));
    let prefix = format!("linux-image-{series}");
    let names = list.args(["--names", &prefix]).env("ROLLCALL_SUITE", suite).output().unwrap().stdout;
    let names = String::from_utf8(names).unwrap();
    let releases = names.lines().filter_map(|name| name.strip_prefix("linux-image-"));
    let mut releases = Vec::from_iter(releases.filter(|release| release.ends_with("-cloud-amd64")).map(str::to_owned));
    releases.sort_by_key(|release| numbers_in(release));
    releases.split_off(releases.len().checked_sub(count).expect("apt offers enough kernels"))
}

fn numbers_in(release: &str) -> Vec<u32> {
    release.split(['.', '-', '+']).filter_map(|part| part.parse().ok()).collect()
}

fn run_guest(suite: Suite, releases: &[String], boot_packages: &[&str], function: &str) {
    let images = Vec::from_iter(releases.iter().map(|release| format!("linux-image-{release}")));
    let mut packages = vec!["udev", "initramfs-tools", "zstd", "grub2-common"];
    packages.extend(boot_packages.iter().copied().chain(images.iter().map(String::as_str)));
    SystemdMachines::offering(suite, &packages).run(&format!(". kernels.sh; {function} {}", releases.join(" ")));
}

fn run_with_bios(release_count: usize, function: &str) {
    run_guest(Suite::Debian12, &newest_kernels("bookworm", "6.1.0-", release_count), &["grub-pc-bin"], function);
}

#[test]
#[ignore = "needs QEMU, which only --slow and --full install"]
fn bad_kernels_fall_back_and_a_good_one_outlasts_power_cuts_with_bios() {
    run_with_bios(4, "with_bad_kernels");
}

#[test]
#[ignore = "needs QEMU, which only --slow and --full install"]
fn pinned_machine_gets_updates_and_misses_its_kernel() {
    run_with_bios(2, "with_pinned_machine");
}

#[test]
#[ignore = "needs QEMU, which only --slow and --full install"]
fn machine_boots_after_a_persons_changes() {
    run_with_bios(4, "with_a_persons_changes");
}

#[test]
#[ignore = "needs QEMU, which only --slow and --full install"]
fn only_peer_falls_back_and_keeps_a_good_kernel_with_secure_boot() {
    let signed = ["shim-signed", "grub-efi-amd64-signed"];
    run_guest(Suite::Default, &newest_kernels("trixie", "6.12.", 2), &signed, "with_secure_boot");
}
