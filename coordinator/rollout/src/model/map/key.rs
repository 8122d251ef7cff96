//! How a map stores its keys.
//!
//! The compiler makes a copy of the whole tree for each stored type. Only the keys of the busiest maps are therefore stored as
//! they are. All others share one tree, at the price of an allocation for each key and an indirect call for each comparison.

use std::any::Any;
use std::borrow::Borrow;
use std::cmp::Ordering;
use std::sync::Arc;

use rollcall_ident::{
    ChannelName, ConfigId, Fence, FreezeId, GroupName, KeyId, NodeId, NodeName, PeerId, ReleaseIdent, RequestId,
    Revision, RolloutId, ScheduleName, SecretHash, UserName, WindowId,
};

const SAME_TYPE: &str = "a map stores keys of one type";

/// What a [`Map`](super::Map) can use as a key. A type of this crate becomes one with `boxed_keys!`.
pub trait MapKey: Ord + Clone + Send + Sync + 'static {
    /// The key in the tree. It has the order of `Self`.
    type Stored: Ord + Clone + Send + Sync + Borrow<Self::Borrowed>;
    /// The key in a search, which allocates nothing.
    type Borrowed: Ord + ?Sized;

    /// Prepares the key for an insertion.
    fn into_stored(self) -> Self::Stored;

    /// Reverses [`Self::into_stored`].
    fn from_stored(stored: &Self::Stored) -> &Self;

    /// Prepares the key for a search.
    fn borrowed(&self) -> &Self::Borrowed;
}

/// A key without its type. It can be compared only with keys of the same type.
pub trait AnyKey: Any + Send + Sync {
    /// [`Ord::cmp`] of the real type.
    fn compare(&self, other: &dyn Any) -> Ordering;
}

impl<K: MapKey> AnyKey for K {
    fn compare(&self, other: &dyn Any) -> Ordering {
        self.cmp(other.downcast_ref().expect(SAME_TYPE))
    }
}

impl Ord for dyn AnyKey {
    fn cmp(&self, other: &Self) -> Ordering {
        self.compare(other)
    }
}

impl PartialOrd for dyn AnyKey {
    fn partial_cmp(&self, other: &Self) -> Option<Ordering> {
        Some(self.cmp(other))
    }
}

impl PartialEq for dyn AnyKey {
    fn eq(&self, other: &Self) -> bool {
        self.cmp(other).is_eq()
    }
}

impl Eq for dyn AnyKey {}

/// Returns the key of type `K` behind `key`.
pub(crate) fn unbox<K: MapKey>(key: &dyn Any) -> &K {
    key.downcast_ref().expect(SAME_TYPE)
}

/// Gives each type a tree of its own.
macro_rules! inline_keys {
    ($($key:ty),+ $(,)?) => {
        $(impl $crate::model::map::MapKey for $key {
            type Stored = Self;
            type Borrowed = Self;

            fn into_stored(self) -> Self {
                self
            }

            fn from_stored(stored: &Self) -> &Self {
                stored
            }

            fn borrowed(&self) -> &Self {
                self
            }
        })+
    };
}

/// Puts each type into the shared tree.
macro_rules! boxed_keys {
    (for<$($part:ident),*> $key:ty) => {
        impl<$($part: Ord + Clone + Send + Sync + 'static),*> $crate::model::map::MapKey for $key {
            type Stored = std::sync::Arc<Self::Borrowed>;
            type Borrowed = dyn $crate::model::map::key::AnyKey;

            fn into_stored(self) -> Self::Stored {
                std::sync::Arc::new(self)
            }

            fn from_stored(stored: &Self::Stored) -> &Self {
                $crate::model::map::key::unbox(&**stored)
            }

            fn borrowed(&self) -> &Self::Borrowed {
                self
            }
        }
    };
    ($($key:ty),+ $(,)?) => {
        $($crate::model::map::boxed_keys!(for<> $key);)+
    };
}

pub(crate) use {boxed_keys, inline_keys};

inline_keys!(NodeId, GroupName, RolloutId, Arc<str>);

boxed_keys!(ChannelName, ConfigId, Fence, FreezeId, KeyId, NodeName, PeerId, ReleaseIdent, RequestId, Revision);
boxed_keys!(SecretHash, ScheduleName, String, UserName, WindowId);
boxed_keys!(for<A, B> (A, B));
boxed_keys!(for<A, B, C> (A, B, C));
boxed_keys!(for<A, B, C, D> (A, B, C, D));
