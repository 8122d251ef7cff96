//! The policy as level 1 stored it.

use bincode::{Decode, Encode};
use rollcall_ident::Millis;

use super::convert::Released;
use crate::model::policy::{
    Amount, FailureAction, Mode, OfflinePolicy, OnDemote, Order, Ratio, TimeoutAction, WarningPolicy,
};

macro_rules! policy {
    (
        $($(#[$doc:meta])* $key:ident: $type:ty = $default:expr, file $file:ty, api $api:ident: $json:ty;)+
        --- $($stored_elsewhere:tt)*
    ) => {
        policy!(Policy { $($key: $type),+ } crate::model::policy::Policy::default_at(1));
        policy!(PolicyPatch { $($key: Option<$type>),+ } crate::model::policy::PolicyPatch::default());
    };
    ($name:ident { $($key:ident: $type:ty),+ } $other_keys:expr) => {
        #[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
        pub(super) struct $name {
            $($key: $type,)+
        }

        impl Released<crate::model::policy::$name> for $name {
            fn from_current(current: &crate::model::policy::$name) -> Self {
                Self { $($key: current.$key.clone(),)+ }
            }

            fn to_current(&self) -> crate::model::policy::$name {
                crate::model::policy::$name { $($key: self.$key.clone(),)+ ..$other_keys }
            }
        }
    };
}

rollcall_ident::policy_fields!(policy);
