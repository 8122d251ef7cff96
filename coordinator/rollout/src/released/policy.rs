//! The policy as level 1 stored it.

use bincode::{Decode, Encode};
use rollcall_ident::Millis;

use super::convert::Released;
use crate::{Amount, FailureAction, Mode, OfflinePolicy, OnDemote, Order, Ratio, TimeoutAction, WarningPolicy};

macro_rules! policy {
    (
        $($(#[$doc:meta])* $key:ident: $type:ty = $default:expr, file $file:ty, api $api:ident: $json:ty;)+
        --- $($stored_elsewhere:tt)*
    ) => {
        policy!(Policy { $($key: $type),+ } crate::Policy::default_at(1));
        policy!(PolicyPatch { $($key: Option<$type>),+ } crate::PolicyPatch::default());
    };
    ($name:ident { $($key:ident: $type:ty),+ } $other_keys:expr) => {
        #[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
        pub(super) struct $name {
            $($key: $type,)+
        }

        impl Released<crate::$name> for $name {
            fn from_current(current: &crate::$name) -> Self {
                Self { $($key: current.$key.clone(),)+ }
            }

            fn to_current(&self) -> crate::$name {
                crate::$name { $($key: self.$key.clone(),)+ ..$other_keys }
            }
        }
    };
}

rollcall_ident::policy_fields!(policy);
