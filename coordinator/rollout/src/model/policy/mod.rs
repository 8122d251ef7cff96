//! A group's update policy. Its keys and defaults are in [`rollcall_ident::policy_keys`].

mod amount;
mod choice;
mod validate;
mod windows;

pub use amount::{Amount, Ratio, SetLimit};
pub use choice::{
    FailureAction, KillAction, Mode, OfflinePolicy, OnDemote, Order, TimeoutAction, UpdateCondition, WarningPolicy,
};
pub use windows::{Closed, Freeze, Openness, Window, day_of, openness};
pub(crate) use windows::{covering, in_words};

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};
use rollcall_ident::{Feature, Millis};

/// A policy key that the cluster's feature level does not have.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KeyTooNew {
    /// The key's name.
    pub key: &'static str,
    /// The feature that it needs.
    pub feature: Feature,
}

/// Derives the stored policy, its defaults and its patch from the table of keys.
macro_rules! policy {
    ($(
        $(#[$doc:meta])+ $tag:literal $key:ident: $type:ty = $default:expr, $(since $feature:ident else $earlier:expr,)?
            file $file:ty, api $api:ident: $json:ty;
    )+) => {
        /// How a group may be updated.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub struct Policy {
            $($(#[$doc])+ pub $key: $type,)+
        }

        /// A change of some keys of a [`Policy`].
        #[derive(Debug, Clone, PartialEq, Eq, Default)]
        pub struct PolicyPatch {
            $($(#[$doc])+ pub $key: Option<$type>,)+
        }

        bincode::record!(PolicyPatch { required: [], optional: [$($tag $key),+] });

        impl Default for Policy {
            fn default() -> Self {
                Self { $($key: $default,)+ }
            }
        }

        impl Policy {
            /// The policy of a group that is created at this feature level.
            #[must_use]
            pub fn default_at(level: u32) -> Self {
                let mut policy = Self::default();
                $($(if !Feature::$feature.is_in(level) {
                    policy.$key = $earlier;
                })?)+
                policy
            }

            /// This policy with the keys that `patch` sets.
            #[must_use]
            pub fn patched(&self, patch: &PolicyPatch) -> Self {
                Self { $($key: patch.$key.clone().unwrap_or_else(|| self.$key.clone()),)+ }
            }

            fn changes_from(&self, other: &Self) -> PolicyPatch {
                PolicyPatch { $($key: (self.$key != other.$key).then(|| self.$key.clone()),)+ }
            }
        }

        impl PolicyPatch {
            /// Removes the keys that this feature level lacks. Each may only ask for what the cluster does anyway.
            pub(crate) fn limit_to(&mut self, level: u32) -> Result<(), KeyTooNew> {
                $($(if !Feature::$feature.is_in(level) && self.$key.take().is_some_and(|value| value != $earlier) {
                    return Err(KeyTooNew { key: stringify!($key), feature: Feature::$feature });
                })?)+
                Ok(())
            }
        }
    };
}

rollcall_ident::policy_keys!(policy);

impl Policy {
    /// Whether each replica set has a budget.
    #[must_use]
    pub fn limits_sets(&self) -> bool {
        self.max_unavailable_per_set.0.is_some()
    }

    /// Whether `needed_units` has one of these units. A name may leave out `.service`.
    #[must_use]
    pub fn needs_any_of(&self, units: &[String]) -> bool {
        let names = |needed: &String, unit: &String| unit == needed || unit.strip_suffix(".service") == Some(needed);
        self.needed_units.iter().any(|needed| units.iter().any(|unit| names(needed, unit)))
    }
}

/// A policy is stored as its changes from the first level's defaults, so a new key changes no stored group.
impl Encode for Policy {
    fn encode<E: Encoder>(&self, to: &mut E) -> Result<(), EncodeError> {
        self.changes_from(&Self::default_at(1)).encode(to)
    }
}

impl<C> Decode<C> for Policy {
    fn decode<D: Decoder<Context = C>>(from: &mut D) -> Result<Self, DecodeError> {
        Ok(Self::default_at(1).patched(&PolicyPatch::decode(from)?))
    }
}
