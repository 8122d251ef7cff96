//! A mount that never answers, like a network mount with a dead server. A process that accesses it hangs in the kernel
//! and cannot be killed.

use std::fs::{self, File};
use std::io::{Read, Write};
use std::os::fd::AsFd;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread::JoinHandle;

use nix::poll::{PollFd, PollFlags, PollTimeout, poll};

/// fuse(4): the first request, which asks for the version.
const INIT: u32 = 26;

/// The buffer size that the kernel requires for a read.
const REQUEST_BYTES: usize = 1 << 17;

/// The mount. Dropping it makes all blocked calls fail.
pub struct DeadMount {
    path: PathBuf,
    is_over: Arc<AtomicBool>,
    server: Option<JoinHandle<()>>,
}

impl DeadMount {
    /// Mounts it at a new folder.
    pub fn new(path: &Path) -> Self {
        assert!(rustix::process::geteuid().is_root(), "this test mounts something: run it as root");
        fs::create_dir(path).unwrap();
        let device = File::options().read(true).write(true).open("/dev/fuse").expect("there is no FUSE: modprobe fuse");
        let options = "fd=0,rootmode=40000,user_id=0,group_id=0";
        let mut mount = Command::new("mount");
        mount.args(["-i", "-t", "fuse", "-o", options, "dead"]).arg(path).stdin(device.try_clone().unwrap());
        assert!(mount.status().unwrap().success());
        drop(mount);
        let is_over = Arc::new(AtomicBool::new(false));
        let seen = Arc::clone(&is_over);
        let server = std::thread::spawn(move || serve(device, &seen));
        Self { path: path.to_owned(), is_over, server: Some(server) }
    }
}

/// Reads every request and answers only the first. A caller can no longer abandon a request that was read.
fn serve(mut device: File, is_over: &AtomicBool) {
    let mut request = vec![0; REQUEST_BYTES];
    while !is_over.load(Ordering::Relaxed) {
        let ready = poll(&mut [PollFd::new(device.as_fd(), PollFlags::POLLIN)], PollTimeout::from(20u8)).unwrap();
        if ready == 0 {
            continue;
        }
        let Ok(_) = device.read(&mut request) else { return };
        if request[4..8] == INIT.to_le_bytes() {
            device.write_all(&init_reply(&request[8..16])).unwrap();
        }
    }
}

/// The answer to the first request: length, no error, the request's number; then version 7.31 and no features.
fn init_reply(number: &[u8]) -> Vec<u8> {
    let mut answer = [80u32.to_le_bytes(), 0u32.to_le_bytes()].concat();
    answer.extend_from_slice(number);
    for field in [7u32, 31, 0, 0, 0, 4096, 1] {
        answer.extend_from_slice(&field.to_le_bytes());
    }
    answer.resize(80, 0);
    answer
}

impl Drop for DeadMount {
    fn drop(&mut self) {
        self.is_over.store(true, Ordering::Relaxed);
        let _ = self.server.take().unwrap().join();
        let _ = Command::new("umount").arg("--lazy").arg(&self.path).status();
    }
}
