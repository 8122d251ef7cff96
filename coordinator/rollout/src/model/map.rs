//! The state's ordered map. It is persistent, so a copy for a snapshot or a reader is cheap.

use std::ops::{Index, RangeBounds};
use std::sync::Arc;

use bincode::de::{BorrowDecode, BorrowDecoder, Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use crate::model::testing::counter::{Operation, count};

/// An ordered map whose clone shares everything; a change copies the path to it and the value, nothing else.
///
/// DETERMINISM: iteration is in the order of the keys.
#[derive(Debug, PartialEq, Eq)]
pub struct Map<K: Ord + Clone, V: Clone>(OrdMap<K, Arc<V>>);

impl<K: Ord + Clone, V: Clone> Clone for Map<K, V> {
    #[inline]
    fn clone(&self) -> Self {
        count(Operation::Clone);
        Self(self.0.clone())
    }
}

impl<K: Ord + Clone, V: Clone> Default for Map<K, V> {
    fn default() -> Self {
        Self(OrdMap::new())
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// The value at `key`.
    pub fn get(&self, key: &K) -> Option<&V> {
        count(Operation::Read);
        self.0.get(key).map(|value| &**value)
    }

    /// The value at `key`, copied first if a clone of the map shares it.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        count(Operation::Write);
        self.0.get_mut(key).map(Arc::make_mut)
    }

    /// Whether `key` is in it.
    pub fn contains_key(&self, key: &K) -> bool {
        count(Operation::Read);
        self.0.contains_key(key)
    }

    /// Inserts or replaces the value at `key`.
    pub fn insert(&mut self, key: K, value: V) {
        count(Operation::Write);
        // The members of a set share one empty value. Copying a leaf then counts one reference, not one for each key.
        let shared = (size_of::<V>() == 0).then(|| self.0.get_min()).flatten().map(|(_, any)| Arc::clone(any));
        self.0.insert(key, shared.unwrap_or_else(|| Arc::new(value)));
    }

    /// Sets or removes `key`. Writes nothing if the value is unchanged.
    pub fn put(&mut self, key: K, value: Option<V>)
    where
        V: PartialEq,
    {
        match value {
            Some(value) if self.get(&key) == Some(&value) => {}
            Some(value) => self.insert(key, value),
            None => {
                self.remove(&key);
            }
        }
    }

    /// Removes `key`. Writes nothing if it is absent.
    pub fn remove(&mut self, key: &K) -> Option<V> {
        // `OrdMap::remove` copies the search path even for an absent key.
        if !self.contains_key(key) {
            return None;
        }
        count(Operation::Write);
        self.0.remove(key).map(Arc::unwrap_or_clone)
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.0.len()
    }

    /// Whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The entry with the lowest key. Cheaper than starting an iterator.
    pub fn first(&self) -> Option<(&K, &V)> {
        count(Operation::Read);
        self.0.get_min().map(|(key, value)| (key, &**value))
    }

    /// All entries, in key order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.0.iter().inspect(|_| count(Operation::Read)).map(|(key, value)| (key, &**value))
    }

    /// The keys, in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> {
        self.iter().map(|(key, _)| key)
    }

    /// The values, in the order of their keys.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> {
        self.iter().map(|(_, value)| value)
    }

    /// The keys whose values differ in `newer`, with both values. Shared subtrees are skipped.
    pub fn changes<'a>(
        &'a self,
        newer: &'a Self,
    ) -> impl Iterator<Item = (&'a K, Option<&'a V>, Option<&'a V>)> + use<'a, K, V>
    where
        V: PartialEq,
    {
        count(Operation::Diff);
        self.0.diff(&newer.0).map(|change| match change {
            DiffItem::Add(key, new) => (key, None, Some(&**new)),
            DiffItem::Update { old: (_, old), new: (key, new) } => (key, Some(&**old), Some(&**new)),
            DiffItem::Remove(key, old) => (key, Some(&**old), None),
        })
    }

    /// The entries in `range`, in key order.
    pub fn range(&self, range: impl RangeBounds<K>) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.0.range(range).inspect(|_| count(Operation::Read)).map(|(key, value)| (key, &**value))
    }
}

impl<V: Clone> Map<Arc<str>, V> {
    /// [`Self::get`] without allocating a key.
    pub(crate) fn named(&self, name: &str) -> Option<&V> {
        count(Operation::Read);
        self.0.get(name).map(|value| &**value)
    }

    /// [`Self::get_mut`] without allocating a key.
    pub(crate) fn named_mut(&mut self, name: &str) -> Option<&mut V> {
        count(Operation::Write);
        self.0.get_mut(name).map(Arc::make_mut)
    }
}

/// Panics if the key is absent.
impl<K: Ord + Clone, V: Clone> Index<&K> for Map<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        count(Operation::Read);
        &self.0[key]
    }
}

impl<K: Ord + Clone, V: Clone> FromIterator<(K, V)> for Map<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        Self(entries.into_iter().map(|(key, value)| (key, Arc::new(value))).collect())
    }
}

/// Length, then keys and values in order.
impl<K: Ord + Clone + Encode, V: Clone + Encode> Encode for Map<K, V> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        (self.len() as u64).encode(encoder)?;
        self.iter().try_for_each(|(key, value)| {
            key.encode(encoder)?;
            value.encode(encoder)
        })
    }
}

impl<C, K: Ord + Clone + Decode<C>, V: Clone + Decode<C>> Decode<C> for Map<K, V> {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let len = u64::decode(decoder)?;
        Self::from_decoded(len, || Ok((K::decode(decoder)?, V::decode(decoder)?)))
    }
}

impl<'de, C, K: Ord + Clone + BorrowDecode<'de, C>, V: Clone + BorrowDecode<'de, C>> BorrowDecode<'de, C>
    for Map<K, V>
{
    fn borrow_decode<D: BorrowDecoder<'de, Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let len = u64::decode(decoder)?;
        Self::from_decoded(len, || Ok((K::borrow_decode(decoder)?, V::borrow_decode(decoder)?)))
    }
}

impl<K: Ord + Clone, V: Clone> Map<K, V> {
    /// Does not preallocate, so a corrupt length fails at the end of the input.
    fn from_decoded(len: u64, mut next: impl FnMut() -> Result<(K, V), DecodeError>) -> Result<Self, DecodeError> {
        let mut map = Self::default();
        for _ in 0..len {
            let (key, value) = next()?;
            map.insert(key, value);
        }
        if map.len() as u64 == len { Ok(map) } else { Err(DecodeError::Other("a key stands twice in a map")) }
    }
}
