//! Kills a process that uses the storage at random moments. The storage must reopen and keep every acknowledged entry.
//!
//! The child process is this test binary, running the otherwise ignored test `child_process`.

use std::io::{BufRead as _, BufReader};
use std::path::Path;
use std::process::{Command, Stdio};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use crate::storage_support::{child, verify};

const DIR: &str = "ROLLCALL_CRASH_DIR";
const SEED: &str = "ROLLCALL_CRASH_SEED";

/// BOUND: how long a child may take to acknowledge its first entry, on a machine that is busy with other tests.
const FIRST_ACK_TIMEOUT: Duration = Duration::from_secs(60);

/// BOUND: on a busy machine the children need extra rounds to reach their first purge.
const MAX_ROUNDS: u64 = 100;

#[test]
#[ignore = "the child of the crash test: it runs until it is killed"]
fn child_process() {
    let Some(dir) = std::env::var_os(DIR) else { return };
    let seed = std::env::var(SEED).unwrap().parse().unwrap();
    child::run(dir.as_ref(), seed).unwrap();
}

/// The highest indexes that a child has printed.
#[derive(Debug, Default, Clone, Copy)]
struct Progress {
    acked: u64,
    purged: u64,
}

/// Runs a child, kills it `life` after its first acknowledgement, and returns its progress.
fn run_and_kill(dir: &Path, seed: u64, life: Duration, mut progress: Progress) -> Progress {
    let mut child = Command::new(std::env::current_exe().unwrap())
        .args(["--exact", "storage_crash::child_process", "--ignored", "--nocapture", "--test-threads=1"])
        .env(DIR, dir)
        .env(SEED, seed.to_string())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let (lines, words) = channel();
    let output = BufReader::new(child.stdout.take().unwrap());
    let reader = std::thread::spawn(move || {
        for line in output.lines().map_while(Result::ok) {
            if lines.send(line).is_err() {
                break;
            }
        }
    });
    let (mut deadline, mut has_started) = (Instant::now() + FIRST_ACK_TIMEOUT, false);
    let parse_line = |line: &str, progress: &mut Progress| {
        // The test harness prefixes the first line, so parse from the end.
        let mut words = line.rsplit(' ');
        let (Some(number), Some(what)) = (words.next().and_then(|word| word.parse().ok()), words.next()) else {
            return false;
        };
        match what.chars().next_back() {
            Some('A') => progress.acked = progress.acked.max(number),
            Some('Q') => progress.purged = progress.purged.max(number),
            _ => return false,
        }
        true
    };
    loop {
        match words.recv_timeout(deadline.saturating_duration_since(Instant::now())) {
            Ok(line) if parse_line(&line, &mut progress) && !has_started => {
                (deadline, has_started) = (Instant::now() + life, true);
            }
            Ok(_) => {}
            Err(RecvTimeoutError::Timeout) => break,
            Err(RecvTimeoutError::Disconnected) => panic!("the child ended by itself: {:?}", child.wait()),
        }
    }
    child.kill().unwrap();
    child.wait().unwrap();
    reader.join().unwrap();
    for line in words {
        parse_line(&line, &mut progress);
    }
    assert!(has_started, "the child said nothing for {FIRST_ACK_TIMEOUT:?}");
    progress
}

#[test]
fn nothing_acknowledged_is_lost_when_the_process_is_killed() {
    let rounds = if std::env::var_os("ROLLCALL_FULL").is_some() { 50 } else { 6 };
    let mut rng = SmallRng::seed_from_u64(20);
    let folder = tempfile::tempdir().unwrap();
    let (dir, mut progress) = (folder.path().join("data"), Progress::default());
    for round in 0..MAX_ROUNDS {
        if round >= rounds && progress.purged > 0 {
            break;
        }
        let before = progress.acked;
        // Early kills hit start-up or the first snapshot. Late kills hit purges.
        let life = Duration::from_micros(1 << rng.random_range(6..21));
        progress = run_and_kill(&dir, round, life, progress);
        verify::run(&dir, progress.acked, progress.purged).unwrap_or_else(|error| panic!("round {round}: {error:?}"));
        assert!(progress.acked >= before);
    }
    assert!(progress.acked > 0 && progress.purged > 0, "too little happened: {progress:?}");
}
