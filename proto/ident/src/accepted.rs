//! What a person accepts with `--accept`, so that a guard of the turn does not stop the work for it.

use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

use bincode::{Decode, Encode};

use crate::Risk;

const SUSPECT_VERSIONS: &str = "suspect-versions";
const LOSS: &str = "loss";

/// BOUND: the bytes of the name after `loss:`. systemd has the same limit for a unit.
const MAX_NAME_BYTES: usize = 255;

/// One value of `--accept`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Acceptance {
    /// The turn restarts or reboots in spite of this risk.
    Risk(Risk),
    /// A patch installs suspect versions.
    SuspectVersions,
    /// What this unit, container or group has served need not come back. Without a name, nothing need.
    Loss(Option<String>),
}

impl fmt::Display for Acceptance {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Risk(risk) => risk.fmt(formatter),
            Self::SuspectVersions => formatter.write_str(SUSPECT_VERSIONS),
            Self::Loss(None) => formatter.write_str(LOSS),
            Self::Loss(Some(name)) => write!(formatter, "{LOSS}:{name}"),
        }
    }
}

impl FromStr for Acceptance {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        let (kind, name) = text.split_once(':').map_or((text, None), |(kind, name)| (kind, Some(name.trim())));
        let is_name = |name: &str| {
            (1..=MAX_NAME_BYTES).contains(&name.len()) && name.chars().all(|character| character.is_ascii_graphic())
        };
        match (kind.trim().to_ascii_lowercase().replace('_', "-").as_str(), name) {
            (LOSS, name) if name.is_none_or(is_name) => Ok(Self::Loss(name.map(str::to_owned))),
            (LOSS, _) => Err("expected the name of a unit, a container or a group after `loss:`".to_owned()),
            (SUSPECT_VERSIONS, None) => Ok(Self::SuspectVersions),
            _ => text.parse().map(Self::Risk).map_err(|risks| format!("{risks}, {SUSPECT_VERSIONS}, loss, loss:NAME")),
        }
    }
}

/// All that is accepted for one piece of work. It keeps the names, so that an agent ignores a kind that it does not know.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Encode, Decode)]
pub struct Accepted(BTreeSet<String>);

impl Accepted {
    /// Accepts the losses of these units, containers or groups.
    #[must_use]
    pub fn losses_of<'a>(names: impl IntoIterator<Item = &'a String>) -> Self {
        names.into_iter().map(|name| Acceptance::Loss(Some(name.clone()))).collect()
    }

    /// The option for a shell, such as `--accept loss:a.service,loss:b`. The name of a unit may have a backslash.
    #[must_use]
    pub fn as_option(&self) -> String {
        let values = self.names().join(",");
        if values.contains('\\') { format!("--accept '{values}'") } else { format!("--accept {values}") }
    }

    /// Whether nothing is accepted.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Its values, as `--accept` takes them.
    #[must_use]
    pub fn names(&self) -> Vec<String> {
        self.0.iter().cloned().collect()
    }

    /// Adds what `other` accepts.
    pub fn add(&mut self, other: &Self) {
        self.0.extend(other.0.iter().cloned());
    }

    /// Whether it has the [`Risk`] with this name.
    #[must_use]
    pub fn has_risk(&self, name: &str) -> bool {
        self.0.contains(name)
    }

    /// Whether it has [`Acceptance::SuspectVersions`].
    #[must_use]
    pub fn has_suspect_versions(&self) -> bool {
        self.0.contains(SUSPECT_VERSIONS)
    }

    /// Whether it has `loss` without a name.
    #[must_use]
    pub fn has_any_loss(&self) -> bool {
        self.0.contains(LOSS)
    }

    /// The names after `loss:`. Each also stands for the unit and the group that it abbreviates.
    #[must_use]
    pub fn named_losses(&self) -> Vec<String> {
        let names = self.0.iter().filter_map(|value| value.strip_prefix(LOSS)?.strip_prefix(':'));
        names.flat_map(|name| ["", ".service", ".default"].map(|ending| format!("{name}{ending}"))).collect()
    }

    /// Whether the loss of this unit, container or group is accepted.
    #[must_use]
    pub fn has_loss(&self, name: &str) -> bool {
        self.has_any_loss() || self.named_losses().iter().any(|accepted| accepted == name)
    }
}

impl<Value: ToString> FromIterator<Value> for Accepted {
    fn from_iter<Values: IntoIterator<Item = Value>>(values: Values) -> Self {
        Self(values.into_iter().map(|value| value.to_string()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn kinds_are_read_as_people_type_them() {
        for (typed, expected) in [
            (" No_Autostart", "no-autostart"),
            ("SUSPECT_VERSIONS", "suspect-versions"),
            ("Loss", "loss"),
            ("loss: Shop@1.service", "loss:Shop@1.service"),
        ] {
            assert_eq!(typed.parse::<Acceptance>().unwrap().to_string(), expected);
        }
        for wrong in ["", "all", "loss:", "loss:a b", "no-autostart:shop", "suspect-versions:curl"] {
            assert!(wrong.parse::<Acceptance>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn named_loss_accepts_no_other() {
        let accepted = Accepted::from_iter(["loss:shop", "no-autostart"]);
        let names = ["shop", "shop.service", "shop.default", "shop-api.service", "db.service"];
        assert_eq!(names.map(|name| accepted.has_loss(name)), [true, true, true, false, false]);
        assert!(Accepted::from_iter(["loss"]).has_loss("db.service"));
    }
}
