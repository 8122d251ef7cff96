//! Captures panics, so that a failed assertion in the product is reported as a violation.

use std::sync::{Arc, Mutex, PoisonError};

/// The message and location of a captured panic.
pub struct Panics(Arc<Mutex<String>>);

/// Captures the first panic in this process. Later panics usually result from it.
#[must_use]
pub fn catch() -> Panics {
    let last = Arc::new(Mutex::new(String::new()));
    let noted = last.clone();
    std::panic::set_hook(Box::new(move |info| {
        let mut last = noted.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_empty() {
            let place = info.location().map(|at| format!("{}:{}", at.file(), at.line())).unwrap_or_default();
            *last = format!("{} ({place})", info.payload_as_str().unwrap_or("a panic without words"));
            // Print it now, in case the process aborts before the verdict.
            eprintln!("panicked: {last}");
        }
    }));
    Panics(last)
}

impl Panics {
    /// The captured message.
    #[must_use]
    pub fn last(&self) -> String {
        self.0.lock().unwrap_or_else(PoisonError::into_inner).clone()
    }
}
