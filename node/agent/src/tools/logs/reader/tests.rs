//! Reads real files in this process. The agent's tests cover the wait for changes and the change of user.

use std::fs::{self, File};

use proptest::prelude::*;

use super::*;

fn collect(read: impl FnOnce(Emit) -> io::Result<()>) -> Vec<String> {
    let mut texts = Vec::new();
    let mut emit = |entry| {
        match entry {
            Entry::Line { text, .. } => texts.push(text),
            Entry::Note(text) | Entry::Problem(text) => texts.push(format!("({text})")),
            Entry::WrittenAt(_) => {}
        }
        Ok(())
    };
    read(&mut emit).unwrap();
    texts
}

fn backlog(rotated: &str, current: &str, extent: Extent) -> Vec<String> {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("app.log");
    fs::write(dir.path().join("app.log.1"), rotated).unwrap();
    fs::write(&path, current).unwrap();
    collect(|emit| Files::open(&path, Links::Follow)?.read_backlog(extent, emit))
}

fn since(time: &str) -> Extent {
    Extent { since: Some(time.parse().unwrap()), ..Extent::default() }
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(32))]

    #[test]
    fn the_backlog_is_the_last_lines_of_both_files(
        lengths in prop::collection::vec(prop_oneof![0..3_usize, 8_190..8_193_usize], 0..40),
        rotated_count in 0..40_usize,
        line_count in 0..50_u32,
    ) {
        let lines: Vec<String> = lengths.iter().zip('A'..).map(|(length, letter)| letter.to_string().repeat(*length)).collect();
        let (rotated, current) = lines.split_at(rotated_count.min(lines.len()));
        let text = |lines: &[String]| lines.iter().map(|line| format!("{line}\n")).collect::<String>();
        let read = backlog(&text(rotated), &text(current), Extent { line_count: Some(line_count), ..Extent::default() });
        prop_assert!(read == lines[lines.len().saturating_sub(line_count as usize)..]);
    }
}

#[tokio::test]
async fn start_mark_hides_earlier_lines_through_a_rotation_and_a_truncation() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("app.log");
    let rotated = dir.path().join("app.log.1");
    fs::write(&rotated, "oldest\n").unwrap();
    fs::write(&path, "old process\n").unwrap();
    let start = crate::tools::logs::StartMark::take([Some(path.clone()), None]).await;
    let extent = Extent { line_count: Some(20), start: Some(start), ..Extent::default() };
    let read = || collect(|emit| Files::open(&path, Links::Follow)?.read_backlog(extent, emit));
    assert_eq!(read(), [""; 0]);
    fs::write(&path, "anew\n").unwrap();
    assert_eq!(read(), ["anew"]);
    fs::write(&path, "old process\nfirst\n").unwrap();
    assert_eq!(read(), ["first"]);
    fs::rename(&path, &rotated).unwrap();
    fs::write(&path, "second\n").unwrap();
    assert_eq!(read(), ["first", "second"]);
}

#[test]
fn since_keeps_a_line_without_a_time_with_the_one_above_it() {
    let rotated = "2020-01-01T00:00:00Z old\n  old trace\n2020-01-03T00:00:00Z new\n";
    let expected = ["2020-01-03T00:00:00Z new", "  new trace", "unfinished"];
    assert_eq!(backlog(rotated, "  new trace\nunfinished", since("2020-01-02T00:00:00Z")), expected);
}

#[test]
fn since_passes_an_old_date_between_new_lines() {
    let new = ["2020-01-03T00:00:00Z one", "expired: 2019-01-01T00:00:00Z", "2020-01-03T00:00:01Z two"];
    let current = format!("2020-01-01T00:00:00Z old\n2020-01-01T00:00:01Z old\n{}\n", new.join("\n"));
    assert_eq!(backlog("", &current, since("2020-01-02T00:00:00Z")), new);
}

#[test]
fn since_judges_a_file_without_times_by_its_last_change() {
    let expected = ["(its lines carry no time, so some may be older)", "one"];
    assert_eq!(backlog("", "one\n", since("2020-01-01T00:00:00Z")), expected);
    assert!(backlog("", "one\n", since("9000-01-01T00:00:00Z")).is_empty());
}

#[test]
fn an_endless_line_is_cut() {
    let read = backlog("", &format!("{}\nnext\n", "x".repeat(1 << 20)), Extent::default());
    assert_eq!(read.iter().map(String::len).collect::<Vec<_>>(), [16 << 10, 4]);
}

#[test]
fn following_survives_each_kind_of_rotation() {
    let dir = tempfile::tempdir().unwrap();
    let path = dir.path().join("app.log");
    let mut files = Files::open(&path, Links::Follow).unwrap();
    let mut news = || collect(|emit| files.read_news(emit));
    let mut first = File::create(&path).unwrap();
    write!(first, "created\nhalf").unwrap();
    assert_eq!(news(), ["created"]);

    writeln!(first, " a line").unwrap();
    fs::rename(&path, dir.path().join("app.log.1")).unwrap();
    fs::write(&path, "in the new file\n").unwrap();
    assert_eq!(news(), ["half a line", "in the new file"]);

    writeln!(first, "not reopened yet").unwrap();
    fs::write(&path, "truncated\n").unwrap();
    assert_eq!(news(), ["not reopened yet", "truncated"]);
}

#[test]
fn pipes_devices_and_links_for_root_are_refused() {
    let dir = tempfile::tempdir().unwrap();
    let path = |name| dir.path().canonicalize().unwrap().join(name);
    let refusal = |path: &Path, links| OpenFile::open(path, links).err().map(|error| error.to_string());
    nix::unistd::mkfifo(&path("pipe"), nix::sys::stat::Mode::S_IRWXU).unwrap();
    for other in [path("pipe"), "/dev/zero".into()] {
        assert_eq!(refusal(&other, Links::Follow).unwrap(), "it is no regular file");
    }
    fs::write(path("file"), "").unwrap();
    assert_eq!(refusal(&path("file"), Links::Refuse), None);
    std::os::unix::fs::symlink(path("file"), path("link")).unwrap();
    std::os::unix::fs::symlink(dir.path(), path("folder")).unwrap();
    for linked in [path("link"), path("folder/file")] {
        assert_eq!(refusal(&linked, Links::Follow), None);
        assert!(refusal(&linked, Links::Refuse).unwrap().contains("follows no link"));
    }
}
