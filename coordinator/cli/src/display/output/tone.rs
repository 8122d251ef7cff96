//! The meaning of colours.

/// The severity of a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Tone {
    /// Healthy or successful.
    Good,
    /// Under way.
    Busy,
    /// Needs attention.
    Warning,
    /// Broken.
    Bad,
    /// Of no interest now.
    Dim,
    /// No colour.
    Plain,
}

impl Tone {
    /// Colours the text if colours are enabled.
    pub fn paint(self, text: &str) -> String {
        let style = console::Style::new();
        let style = match self {
            Self::Good => style.green(),
            Self::Busy => style.cyan(),
            Self::Warning => style.yellow(),
            Self::Bad => style.red(),
            Self::Dim => style.dim(),
            Self::Plain => return text.to_owned(),
        };
        style.apply_to(text).to_string()
    }

    /// Returns the tone of a status, phase, health or presence.
    pub fn of(name: &str) -> Self {
        match name {
            "succeeded" | "healthy" | "present" | "serving" | "reachable" => Self::Good,
            "running" | "granted" | "preparing" | "draining" | "stopping" | "installing" | "rebooting" | "starting"
            | "verifying" => Self::Busy,
            "paused" | "blocked" | "incomplete" | "warning" | "unknown" | "away" | "rolling_back"
            | "awaiting_approval" | "awaiting_promotion" | "rolled_back" | "stopped" | "uninitialized" => Self::Warning,
            "failed" | "critical" | "unhealthy" | "departed" | "no_leader" | "upgrading" | "denied" | "unreachable" => {
                Self::Bad
            }
            "queued" | "skipped" | "superseded" | "unprovisioned" => Self::Dim,
            _ => Self::Plain,
        }
    }
}
