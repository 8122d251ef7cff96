//! A map's value without its type, so that all maps with one kind of key share the code of their tree.

use std::any::Any;
use std::sync::Arc;

const SAME_TYPE: &str = "a map stores values of one type";

/// What a [`Map`](super::Map) can store as a value.
pub trait MapValue: Clone + Send + Sync + 'static {}

impl<V: Clone + Send + Sync + 'static> MapValue for V {}

/// A value that the clones of a map share until one of them changes it.
#[derive(Clone)]
pub(super) struct SharedValue(Arc<dyn Any + Send + Sync>);

impl SharedValue {
    pub fn new<V: MapValue>(value: V) -> Self {
        Self(Arc::new(value))
    }

    pub fn get<V: MapValue>(&self) -> &V {
        self.0.downcast_ref().expect(SAME_TYPE)
    }

    /// Copies the value first if another map shares it.
    pub fn get_mut<V: MapValue>(&mut self) -> &mut V {
        if Arc::strong_count(&self.0) > 1 {
            *self = Self::new(self.get::<V>().clone());
        }
        Arc::get_mut(&mut self.0).expect("no other map shares it").downcast_mut().expect(SAME_TYPE)
    }

    pub fn into_inner<V: MapValue>(self) -> V {
        Arc::unwrap_or_clone(self.0.downcast().expect(SAME_TYPE))
    }
}

/// Compares identities. The map compares the contents of values that differ in this sense.
impl PartialEq for SharedValue {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}
