//! A schedule of keys, indexed both by time and by key.

use bincode::{Decode, Encode};

use crate::model::map::{Map, MapKey, MapValue};

/// Keys with the time at which each is due.
#[derive(Debug, Clone, PartialEq, Eq, Encode, Decode)]
pub(crate) struct Agenda<T: MapValue + Ord + Copy, K: MapKey> {
    by_time: Map<(T, K), ()>,
    by_key: Map<K, T>,
}

impl<T: MapValue + Ord + Copy, K: MapKey> Default for Agenda<T, K> {
    fn default() -> Self {
        Self { by_time: Map::default(), by_key: Map::default() }
    }
}

impl<T: MapValue + Ord + Copy, K: MapKey> Agenda<T, K> {
    /// Sets or changes the time of `key`.
    pub fn set(&mut self, key: K, at: T) {
        self.clear(&key);
        self.by_key.insert(key.clone(), at);
        self.by_time.insert((at, key), ());
    }

    /// Sets or clears the time of `key`. Writes nothing if it is unchanged.
    pub fn put(&mut self, key: K, at: Option<T>) {
        match at {
            at if self.get(&key) == at => {}
            Some(at) => self.set(key, at),
            None => self.clear(&key),
        }
    }

    /// Removes `key`.
    pub fn clear(&mut self, key: &K) {
        if let Some(at) = self.by_key.remove(key) {
            self.by_time.remove(&(at, key.clone()));
        }
    }

    /// The time of `key`.
    pub fn get(&self, key: &K) -> Option<T> {
        self.by_key.get(key).copied()
    }

    /// The number of keys.
    pub fn len(&self) -> usize {
        self.by_key.len()
    }

    /// The earliest entry.
    pub fn next(&self) -> Option<&(T, K)> {
        self.by_time.first().map(|(key, ())| key)
    }

    /// Removes and returns the earliest key that is due at `now`.
    pub fn pop_due(&mut self, now: T) -> Option<K> {
        let (at, key) = self.next()?.clone();
        (at <= now).then(|| {
            self.clear(&key);
            key
        })
    }

    /// The first key in `range`.
    pub fn first_in(&self, range: impl std::ops::RangeBounds<K>) -> Option<&K> {
        self.by_key.range(range).next().map(|(key, _)| key)
    }

    /// All entries, earliest first.
    pub fn iter(&self) -> impl Iterator<Item = &(T, K)> {
        self.by_time.keys()
    }

    /// The keys whose time differs in `newer`.
    pub fn changes<'a>(&'a self, newer: &'a Self) -> impl Iterator<Item = &'a K> {
        self.by_key.changes(&newer.by_key).map(|(key, ..)| key)
    }

    /// Whether both indexes agree.
    pub fn is_consistent(&self) -> bool {
        self.by_time.len() == self.by_key.len() && self.by_time.keys().all(|(at, key)| self.by_key.get(key) == Some(at))
    }
}
