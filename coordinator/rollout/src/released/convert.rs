//! Field-by-field conversion between a released struct and today's.

use std::sync::Arc;

use crate::model::map::{Map, MapKey, MapValue};

/// The released form of `T`.
pub(super) trait Released<T> {
    /// Leaves out the fields that the released form lacks.
    fn from_current(current: &T) -> Self;
    /// Gives those fields their defaults.
    fn to_current(&self) -> T;
}

impl<K: MapKey, T: MapValue, R: MapValue + Released<T>> Released<Map<K, T>> for Map<K, R> {
    fn from_current(current: &Map<K, T>) -> Self {
        current.iter().map(|(key, value)| (key.clone(), R::from_current(value))).collect()
    }

    fn to_current(&self) -> Map<K, T> {
        self.iter().map(|(key, value)| (key.clone(), value.to_current())).collect()
    }
}

impl<T, R: Released<T>> Released<Arc<T>> for Arc<R> {
    fn from_current(current: &Arc<T>) -> Self {
        Self::new(R::from_current(current))
    }

    fn to_current(&self) -> Arc<T> {
        Arc::new(R::to_current(self))
    }
}

/// Defines the released form of the crate's struct of the same name. A field is copied, unless it is marked `[converted]`.
/// `lacks` lists today's other fields.
macro_rules! released {
    ($(#[$doc:meta])* $name:ident { $($field:ident $([$how:ident])?: $type:ty,)+ } lacks [$($lacking:ident),*]) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, bincode::Encode, bincode::Decode)]
        pub struct $name {
            $($field: $type,)+
        }

        impl Released<crate::model::state::$name> for $name {
            fn from_current(current: &crate::model::state::$name) -> Self {
                Self { $($field: released!(@field from_current $($how)?, current.$field),)+ }
            }

            fn to_current(&self) -> crate::model::state::$name {
                crate::model::state::$name { $($field: released!(@field to_current $($how)?, self.$field),)+ $($lacking: Default::default(),)* }
            }
        }
    };
    (@field $convert:ident converted, $value:expr) => { Released::$convert(&$value) };
    (@field $convert:ident, $value:expr) => { $value.clone() };
}

pub(super) use released;
