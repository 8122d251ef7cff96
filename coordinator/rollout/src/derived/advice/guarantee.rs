//! The guarantees that an operator can give up.

/// What a piece of advice `gives_up`. A program should leave such advice to a person. The names are part of the API.
#[derive(Debug, Clone, Copy, PartialEq, Eq, strum::IntoStaticStr, strum::VariantNames)]
#[strum(serialize_all = "snake_case")]
pub enum Guarantee {
    /// A service is ready and drained before it stops.
    Drain,
    /// A service gets the time to save its data.
    UnsavedData,
    /// The budgets count every member that may be down.
    Budget,
    /// A majority of the members stays up.
    Majority,
    /// The service stays up.
    Availability,
    /// An updated member can be rolled back.
    WayBack,
    /// A quarantined release does not start.
    Quarantine,
    /// No member goes to a lower version.
    NoDowngrade,
    /// No step begins while an alert of its groups fires.
    NoAlerts,
    /// A drained member does a rollback or a restart that it has missed before it serves again.
    MissedWork,
    /// A member takes only the hops that its pack allows.
    AllowedHops,
}

impl Guarantee {
    /// The guarantee's name, in snake_case.
    #[must_use]
    pub fn name(self) -> &'static str {
        self.into()
    }

    /// What its loss means. It completes "run this command, which …".
    pub(super) fn risk(self) -> &'static str {
        match self {
            Self::Drain => "stops the service without draining it",
            Self::UnsavedData => "loses unsaved data",
            Self::Budget => "lets other members go down even if this one is down",
            Self::Majority => "gives up the majority",
            Self::Availability => "may take the whole service down",
            Self::WayBack => "goes ahead without a way back",
            Self::Quarantine => "lets the quarantined release start",
            Self::NoDowngrade => "is a downgrade",
            Self::NoAlerts => "takes members down although the alert fires",
            Self::AllowedHops => "takes a hop that the pack forbids",
            Self::MissedWork => "lets it serve without that work",
        }
    }
}
