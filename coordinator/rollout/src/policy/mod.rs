//! A group's update policy. Its fields and defaults are in [`rollcall_ident::policy_fields`].

mod amount;
mod choice;
mod validate;

pub use amount::{Amount, Ratio};
pub use choice::{
    FailureAction, KillAction, Mode, OfflinePolicy, OnDemote, Order, TimeoutAction, UpdateCondition, WarningPolicy,
};

use bincode::{Decode, Encode};
use rollcall_ident::Millis;

/// Derives the stored policy, its defaults and its patch from the table of fields.
macro_rules! policy {
    (
        $($(#[$doc:meta])* $field:ident: $type:ty = $default:expr, file $file:ty, api $api:ident: $json:ty;)+
        --- $($stored_elsewhere:tt)*
    ) => {
        /// How a group may be updated.
        #[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
        pub struct Policy {
            $($(#[$doc])* pub $field: $type,)+
        }

        /// A change of some fields of a [`Policy`].
        #[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
        pub struct PolicyPatch {
            $($(#[$doc])* pub $field: Option<$type>,)+
        }

        impl Default for Policy {
            fn default() -> Self {
                Self { $($field: $default,)+ }
            }
        }

        impl Policy {
            /// This policy with the fields that `patch` sets.
            #[must_use]
            pub fn patched(&self, patch: &PolicyPatch) -> Self {
                Self { $($field: patch.$field.clone().unwrap_or_else(|| self.$field.clone()),)+ }
            }
        }
    };
}

rollcall_ident::policy_fields!(policy);
