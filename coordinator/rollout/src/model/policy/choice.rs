//! The enumerated values of a policy, named as in the group file.

use std::fmt;
use std::str::FromStr;

use bincode::{Decode, Encode};

/// Which member goes first.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub enum Order {
    /// By name.
    Name,
    /// As `inventory` lists them.
    Inventory,
    /// By the value of this label, then by name.
    Label(String),
    /// What the suitability hook reports, lowest first.
    Priority,
}

impl fmt::Display for Order {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Name => f.write_str("name"),
            Self::Inventory => f.write_str("inventory"),
            Self::Label(key) => write!(f, "label:{key}"),
            Self::Priority => f.write_str("priority"),
        }
    }
}

impl FromStr for Order {
    type Err = String;

    fn from_str(text: &str) -> Result<Self, String> {
        match text {
            "name" => Ok(Self::Name),
            "inventory" => Ok(Self::Inventory),
            "priority" => Ok(Self::Priority),
            _ => match text.strip_prefix("label:") {
                Some(key) if !key.is_empty() => Ok(Self::Label(key.to_owned())),
                _ => Err(format!("{text:?} is none of name, inventory, priority, label:<key>")),
            },
        }
    }
}

/// Which head of the followed channel starts a rollout.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
#[strum(serialize_all = "kebab-case")]
pub enum UpdateCondition {
    /// Only a release that is newer than the group's target.
    Latest,
    /// Any change of the head, including a downgrade after a demotion.
    TrackChannel,
}

macro_rules! choices {
    ($($(#[$doc:meta])+ $name:ident { $($(#[$about:meta])+ $variant:ident = $text:literal,)+ })+) => {
        $($(#[$doc])+
        #[derive(Debug, Clone, Copy, PartialEq, Eq, Encode, Decode, strum::Display, strum::EnumString)]
        pub enum $name {
            $($(#[$about])+ #[strum(serialize = $text)] $variant,)+
        })+
    };
}

rollcall_ident::policy_choices!(choices);
