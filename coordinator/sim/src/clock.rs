//! Stops the real clocks for the simulation's thread.
//!
//! h2 uses the real clock to decide how long it remembers a reset stream. Its reply to a late frame would then depend
//! on the machine's load. No code in the simulation may see real time.
//!
//! This is the only module that needs `unsafe`. It replaces the C library's `clock_gettime`, through which Rust's
//! standard library reads clocks. The linker prefers this definition.

#![allow(unsafe_code, reason = "a C function is replaced by one of the same signature; each use says why it is sound")]

use std::cell::Cell;

/// The time that stopped clocks show. It is large so that subtractions do not underflow.
const STOPPED_AT_S: i64 = 1_000_000_000;

thread_local! {
    static IS_STOPPED: Cell<bool> = const { Cell::new(false) };
}

/// Stops all real clocks for the calling thread.
pub fn stop_for_this_thread() {
    IS_STOPPED.set(true);
}

/// # Safety
/// As for the C function: `time` must be valid for writes.
#[unsafe(no_mangle)]
unsafe extern "C" fn clock_gettime(clock: libc::clockid_t, time: *mut libc::timespec) -> libc::c_int {
    // An exiting thread has no thread-local storage, and no longer simulates.
    if IS_STOPPED.try_with(Cell::get).unwrap_or(false) {
        // SAFETY: the caller gives a place for a time, and nothing else is written.
        unsafe { time.write(libc::timespec { tv_sec: STOPPED_AT_S, tv_nsec: 0 }) };
        return 0;
    }
    // SAFETY: the arguments are passed on to the kernel as they came, which checks them.
    let outcome = unsafe { libc::syscall(libc::SYS_clock_gettime, clock, time) };
    if outcome == 0 { 0 } else { -1 }
}

#[cfg(test)]
mod tests {
    use std::time::{Duration, Instant, SystemTime};

    #[test]
    fn clocks_stop_only_for_the_calling_thread() {
        let stopped = std::thread::spawn(|| {
            super::stop_for_this_thread();
            let (began, wall) = (Instant::now(), SystemTime::now());
            std::thread::sleep(Duration::from_millis(5));
            (began.elapsed(), wall.elapsed())
        });
        let began = Instant::now();
        let (elapsed, wall) = stopped.join().unwrap();
        assert_eq!((elapsed, wall.unwrap()), (Duration::ZERO, Duration::ZERO));
        assert!(began.elapsed() >= Duration::from_millis(5));
    }
}
