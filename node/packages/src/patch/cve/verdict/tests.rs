use super::*;

/// A changelog with an entry for each of these versions, newest first. One with a `!` names the id.
fn changelog(versions: &str) -> Changelog {
    let entry = |version: &str| {
        let line = if version.ends_with('!') { "- CVE-2026-1234" } else { "* Fix CVE-2026-12345" };
        let version = version.trim_end_matches('!');
        format!(
            "ssl ({version}) stable; urgency=high\n\n  {line}\n\n -- A <a@example.org>  Fri, 03 Apr 2026 14:29:32 +0200\n\n"
        )
    };
    let mut changelog = Changelog::default();
    changelog.read(&"CVE-2026-1234".parse().unwrap(), &versions.split(' ').map(entry).collect::<String>());
    changelog
}

fn first_version(versions: &str) -> String {
    versions.split([' ', '!']).next().unwrap().to_owned()
}

fn build(source: &str, versions: &str) -> Build {
    let changelog = Some(changelog(versions));
    Build { source: source.to_owned(), version: first_version(versions), changelog, ..Build::default() }
}

fn offer(versions: &str) -> Offer {
    Offer { version: first_version(versions), is_new_kernel: false, changelog: Ok(changelog(versions)) }
}

fn offered(build: Build, versions: &str) -> Build {
    Build { offers: vec![offer(versions)], ..build }
}

fn kernel(versions: &str) -> Build {
    Build { is_of_kernel: true, release: Some(first_version(versions)), ..build("linux", versions) }
}

fn booted(release: &str) -> RunningKernel {
    RunningKernel { release: release.to_owned(), is_from_host: false, is_replaced: false }
}

fn verdict_with(kernel: &RunningKernel, builds: &[Build]) -> Verdict {
    judge(builds, kernel, &[], &|left, right| left < right).verdict
}

fn verdict(builds: &[Build]) -> Verdict {
    verdict_with(&booted("1"), builds)
}

#[test]
fn only_a_mention_that_the_installed_version_lacks_is_lacking() {
    assert_eq!(verdict(&[offered(build("ssl", "1"), "3 2! 1")]), Verdict::Lacking);
    assert_eq!(verdict(&[offered(build("ssl", "2! 1"), "3 2! 1")]), Verdict::Fixed);
    assert_eq!(verdict(&[offered(build("ssl", "2! 1"), "3! 2! 1")]), Verdict::Lacking, "the first fix was incomplete");
    assert_eq!(verdict(&[offered(build("ssl", "2! 1"), "9 8")]), Verdict::Fixed, "the update's changelog is trimmed");
    assert_eq!(verdict(&[build("ssl", "2!"), offered(build("curl", "1"), "2! 1")]), Verdict::Lacking);
    assert_eq!(verdict(&[Build { is_unfinished: true, ..build("ssl", "2!") }]), Verdict::Lacking);
}

#[test]
fn upstream_names_a_fix_only_if_no_backport_has() {
    let with_new_release = |build: Build, versions: &str| {
        let mut changelog = changelog(versions);
        changelog.read(
            &"CVE-2026-1234".parse().unwrap(),
            "### Changes in 3\n\n * Fixed an overflow.\n\n   ([CVE-2026-1234])\n",
        );
        Build { offers: vec![Offer { changelog: Ok(changelog), ..offer(versions) }], ..build }
    };
    assert_eq!(verdict(&[with_new_release(build("ssl", "1"), "3 1")]), Verdict::Lacking);
    assert_eq!(verdict(&[with_new_release(build("ssl", "2! 1"), "3 2! 1")]), Verdict::Fixed);
}

#[test]
fn silence_and_an_unread_update_are_unknown() {
    assert_eq!(verdict(&[]), Verdict::Unknown);
    assert_eq!(verdict(&[offered(build("ssl", "1"), "2 1")]), Verdict::Unknown);
    let unread =
        || Build { offers: vec![Offer { changelog: Err("404".to_owned()), ..offer("2") }], ..build("curl", "1") };
    assert_eq!(verdict(&[build("ssl", "2!"), unread()]), Verdict::Unknown);
    assert_eq!(verdict(&[offered(build("ssl", "1"), "2!"), unread()]), Verdict::Lacking);
    let answer = judge(&[build("ssl", "2!")], &booted("1"), &["/usr/lib/jvm-1/java".to_owned()], &|_, _| false);
    assert_eq!(answer.cause.as_deref(), Some("a unit still runs /usr/lib/jvm-1/java, which no package has any more"));
}

#[test]
fn update_has_the_entries_of_a_missing_changelog() {
    let bare = |version: &str| Build { changelog: None, version: version.to_owned(), ..build("ssl", "0") };
    assert_eq!(verdict(&[bare("2")]), Verdict::Unknown);
    assert_eq!(verdict(&[offered(bare("1:2+b1"), "3 2! 1")]), Verdict::Fixed);
    assert_eq!(verdict(&[offered(bare("1"), "3 2! 1")]), Verdict::Lacking);
    assert_eq!(verdict(&[offered(bare("2.1"), "3 2! 1")]), Verdict::Lacking, "it is of another branch");
}

#[test]
fn installed_fix_needs_its_restarts() {
    let stale = |build: Build| Build { stale_units: ["ssh.service".to_owned()].into(), ..build };
    assert_eq!(verdict(&[stale(build("ssl", "2!"))]), Verdict::OldRunning);
    assert_eq!(verdict(&[build("ssl", "2!"), stale(build("vim", "2"))]), Verdict::Fixed);
    assert_eq!(verdict(&[Build { awaits_reboot: true, ..build("microcode", "2!") }]), Verdict::OldRunning);
}

#[test]
fn only_the_running_kernel_is_fixed() {
    let both = [kernel("1"), kernel("2! 1")];
    assert_eq!(verdict_with(&booted("1"), &both), Verdict::OldRunning);
    assert_eq!(verdict_with(&booted("2"), &both), Verdict::Fixed);
    assert_eq!(verdict_with(&RunningKernel { is_replaced: true, ..booted("2") }, &both), Verdict::OldRunning);
    assert_eq!(verdict_with(&RunningKernel { is_from_host: true, ..booted("2") }, &both), Verdict::Unknown);
    assert_eq!(verdict_with(&booted("2"), &[kernel("2! 1"), kernel("3 2! 1")]), Verdict::Fixed);
    let headers = Build { release: None, ..kernel("2! 1") };
    assert_eq!(verdict(&[kernel("1"), headers]), Verdict::Unknown);
}

#[test]
fn new_kernel_is_compared_with_the_installed_ones() {
    let meta = || Build { offers: vec![Offer { is_new_kernel: true, ..offer("3 2! 1") }], ..build("linux-meta", "9") };
    assert_eq!(verdict(&[kernel("1"), meta()]), Verdict::Lacking);
    assert_eq!(verdict(&[kernel("1"), kernel("2! 1"), meta()]), Verdict::OldRunning);
    assert_eq!(verdict_with(&booted("2"), &[kernel("1"), kernel("2! 1"), meta()]), Verdict::Fixed);
}

#[test]
fn older_build_of_a_fixed_source_package_is_not_fixed() {
    let linked = || Build { changelog: Some(changelog("2! 1").without_entries_after("1")), ..build("ssl", "1") };
    assert_eq!(verdict(&[build("ssl", "2! 1"), linked()]), Verdict::Unknown);
    let offers = vec![Offer { changelog: Ok(Changelog::default()), ..offer("2") }];
    assert_eq!(verdict(&[build("ssl", "2! 1"), Build { offers, ..linked() }]), Verdict::Lacking);
    assert_eq!(verdict(&[build("ssl", "2! 1"), build("curl", "1")]), Verdict::Fixed);
}

#[test]
fn fix_that_the_changelog_takes_back_is_unknown() {
    let mut reverted = Changelog::default();
    reverted.add("- debian/patches/CVE-2026-1234.patch: Removed.".to_owned());
    assert_eq!(verdict(&[Build { changelog: Some(reverted), ..build("ssl", "3") }]), Verdict::Unknown);
}
