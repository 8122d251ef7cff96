//! Shows a transfer on stderr: a bar on a terminal, and a line now and then in a log.

use std::io::IsTerminal as _;
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressFinish, ProgressStyle};
use rollcall_release::format_size;

use crate::display::output::print_note;

/// The time between two lines in a log. A shorter transfer prints none.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// The progress of one transfer. The bar is cleared when the last clone is dropped.
#[derive(Clone)]
pub(super) struct Progress {
    bar: ProgressBar,
    /// When the last line was printed. `None` on a terminal.
    printed_at: Option<Arc<Mutex<Instant>>>,
}

impl Progress {
    pub fn new(title: String, total: u64) -> Self {
        let style = ProgressStyle::with_template("{prefix}  {wide_bar}  {bytes}/{total_bytes}  {bytes_per_sec}");
        let bar = ProgressBar::new(total).with_style(style.expect("the template is well-formed")).with_prefix(title);
        let printed_at = (!std::io::stderr().is_terminal()).then(|| Arc::new(Mutex::new(Instant::now())));
        Self { bar: bar.with_finish(ProgressFinish::AndClear), printed_at }
    }

    pub fn set(&self, bytes: u64) {
        self.bar.set_position(bytes);
        let Some(printed_at) = &self.printed_at else { return };
        let mut printed_at = printed_at.lock().expect("no holder of this lock panics");
        if printed_at.elapsed() >= LINE_INTERVAL {
            *printed_at = Instant::now();
            let total = format_size(self.bar.length().unwrap_or_default());
            print_note(&format!("{}: {} of {total}", self.bar.prefix(), format_size(bytes)));
        }
    }

    pub fn note(&self, text: &str) {
        self.bar.suspend(|| print_note(text));
    }
}
