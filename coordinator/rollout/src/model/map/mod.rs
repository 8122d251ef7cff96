//! The state's ordered map. It is persistent, so a copy for a snapshot or a reader is cheap.
//!
//! The state has over a hundred types of maps, and imbl's tree is large. [`key`] and [`value`] hide most types from the tree, so
//! that it is compiled only a few times. They also keep the compiler from visiting the whole state in each proof of `Send`.

pub(crate) mod key;
mod value;

use std::fmt;
use std::marker::PhantomData;
use std::ops::{Index, RangeBounds};
use std::sync::Arc;

use bincode::de::{BorrowDecode, BorrowDecoder, Decode, Decoder};
use bincode::enc::{Encode, Encoder};
use bincode::error::{DecodeError, EncodeError};
use imbl::OrdMap;
use imbl::ordmap::DiffItem;

use crate::model::testing::counter::{Operation, count};
pub use key::MapKey;
pub(crate) use key::{boxed_keys, inline_keys};
pub use value::MapValue;
use value::SharedValue;

/// A key, its earlier value and its newer one.
type Change<'a, K, V> = (&'a K, Option<&'a V>, Option<&'a V>);

/// An ordered map whose clone shares everything; a change copies the path to it and the value, nothing else.
///
/// DETERMINISM: iteration is in the order of the keys.
pub struct Map<K: MapKey, V> {
    tree: OrdMap<K::Stored, SharedValue>,
    value_type: PhantomData<fn() -> V>,
}

impl<K: MapKey, V> Clone for Map<K, V> {
    #[inline]
    fn clone(&self) -> Self {
        count(Operation::Clone);
        Self { tree: self.tree.clone(), value_type: PhantomData }
    }
}

impl<K: MapKey, V> Default for Map<K, V> {
    fn default() -> Self {
        Self { tree: OrdMap::new(), value_type: PhantomData }
    }
}

impl<K: MapKey, V: MapValue> Map<K, V> {
    /// The value at `key`.
    pub fn get(&self, key: &K) -> Option<&V> {
        count(Operation::Read);
        Some(self.tree.get(key.borrowed())?.get())
    }

    /// The value at `key`, copied first if a clone of the map shares it.
    pub fn get_mut(&mut self, key: &K) -> Option<&mut V> {
        count(Operation::Write);
        Some(self.tree.get_mut(key.borrowed())?.get_mut())
    }

    /// Whether `key` is in it.
    pub fn contains_key(&self, key: &K) -> bool {
        count(Operation::Read);
        self.tree.contains_key(key.borrowed())
    }

    /// Inserts or replaces the value at `key`.
    pub fn insert(&mut self, key: K, value: V) {
        count(Operation::Write);
        // The members of a set share one empty value. Copying a leaf then counts one reference, not one for each key.
        let value = match size_of::<V>() {
            0 if let Some((_, any)) = self.tree.get_min() => any.clone(),
            _ => SharedValue::new(value),
        };
        self.tree.insert(key.into_stored(), value);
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
        Some(self.tree.remove(key.borrowed())?.into_inner())
    }

    /// The number of entries.
    pub fn len(&self) -> usize {
        self.tree.len()
    }

    /// Whether the map is empty.
    pub fn is_empty(&self) -> bool {
        self.tree.is_empty()
    }

    /// The entry with the lowest key. Cheaper than starting an iterator.
    pub fn first(&self) -> Option<(&K, &V)> {
        count(Operation::Read);
        let (key, value) = self.tree.get_min()?;
        Some((K::from_stored(key), value.get()))
    }

    /// All entries, in key order.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        self.tree.iter().map(read_entry)
    }

    /// The keys, in order.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &K> {
        self.tree.keys().map(read_key)
    }

    /// The values, in the order of their keys.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &V> {
        self.tree.values().map(read_value)
    }

    /// The keys whose values differ in `newer`, with both values. Shared subtrees are skipped.
    pub fn changes<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = Change<'a, K, V>> + use<'a, K, V>
    where
        V: PartialEq,
    {
        count(Operation::Diff);
        let mut differences = self.tree.diff(&newer.tree);
        std::iter::from_fn(move || next_change(&mut differences))
    }

    /// The entries in `range`, in key order.
    pub fn range(&self, range: impl RangeBounds<K>) -> impl DoubleEndedIterator<Item = (&K, &V)> {
        let bounds = (range.start_bound().map(K::borrowed), range.end_bound().map(K::borrowed));
        self.tree.range::<_, K::Borrowed>(bounds).map(read_entry)
    }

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

fn read_key<K: MapKey>(key: &K::Stored) -> &K {
    count(Operation::Read);
    K::from_stored(key)
}

fn read_value<V: MapValue>(value: &SharedValue) -> &V {
    count(Operation::Read);
    value.get()
}

fn read_entry<'a, K: MapKey, V: MapValue>((key, value): (&'a K::Stored, &'a SharedValue)) -> (&'a K, &'a V) {
    (K::from_stored(key), read_value(value))
}

/// Skips the values that were copied and are still equal.
fn next_change<'a, K: MapKey, V: MapValue + PartialEq>(
    differences: &mut impl Iterator<Item = DiffItem<'a, 'a, K::Stored, SharedValue>>,
) -> Option<Change<'a, K, V>> {
    loop {
        let (key, earlier, newer) = match differences.next()? {
            DiffItem::Add(key, new) => (key, None, Some(new.get())),
            DiffItem::Update { old: (_, old), new: (key, new) } => (key, Some(old.get()), Some(new.get())),
            DiffItem::Remove(key, old) => (key, Some(old.get()), None),
        };
        if earlier != newer {
            return Some((K::from_stored(key), earlier, newer));
        }
    }
}

impl<V: MapValue> Map<Arc<str>, V> {
    /// [`Self::get`] without allocating a key.
    pub(crate) fn named(&self, name: &str) -> Option<&V> {
        count(Operation::Read);
        Some(self.tree.get(name)?.get())
    }

    /// [`Self::get_mut`] without allocating a key.
    pub(crate) fn named_mut(&mut self, name: &str) -> Option<&mut V> {
        count(Operation::Write);
        Some(self.tree.get_mut(name)?.get_mut())
    }
}

impl<K: MapKey, V: MapValue + PartialEq> PartialEq for Map<K, V> {
    fn eq(&self, other: &Self) -> bool {
        self.len() == other.len() && next_change::<K, V>(&mut self.tree.diff(&other.tree)).is_none()
    }
}

impl<K: MapKey, V: MapValue + Eq> Eq for Map<K, V> {}

impl<K: MapKey + fmt::Debug, V: MapValue + fmt::Debug> fmt::Debug for Map<K, V> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_map().entries(self.iter()).finish()
    }
}

/// Panics if the key is absent.
impl<K: MapKey, V: MapValue> Index<&K> for Map<K, V> {
    type Output = V;

    fn index(&self, key: &K) -> &V {
        self.get(key).expect("the map has the key")
    }
}

impl<K: MapKey, V: MapValue> FromIterator<(K, V)> for Map<K, V> {
    fn from_iter<I: IntoIterator<Item = (K, V)>>(entries: I) -> Self {
        let mut map = Self::default();
        for (key, value) in entries {
            map.insert(key, value);
        }
        map
    }
}

/// Length, then keys and values in order.
impl<K: MapKey + Encode, V: MapValue + Encode> Encode for Map<K, V> {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        (self.len() as u64).encode(encoder)?;
        for (key, value) in self.iter() {
            key.encode(encoder)?;
            value.encode(encoder)?;
        }
        Ok(())
    }
}

impl<C, K: MapKey + Decode<C>, V: MapValue + Decode<C>> Decode<C> for Map<K, V> {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let len = u64::decode(decoder)?;
        Self::from_decoded(len, || Ok((K::decode(decoder)?, V::decode(decoder)?)))
    }
}

impl<'de, C, K: MapKey + BorrowDecode<'de, C>, V: MapValue + BorrowDecode<'de, C>> BorrowDecode<'de, C> for Map<K, V> {
    fn borrow_decode<D: BorrowDecoder<'de, Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        let len = u64::decode(decoder)?;
        Self::from_decoded(len, || Ok((K::borrow_decode(decoder)?, V::borrow_decode(decoder)?)))
    }
}
