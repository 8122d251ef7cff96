//! Counts the operations on the state's maps for the scale test. Only this crate's unit tests count anything.

/// A kind of operation on a map.
#[derive(Clone, Copy)]
pub(crate) enum Operation {
    /// A look-up, or one item of an iteration.
    Read,
    /// A change, which copies the path to the key if a clone shares it.
    Write,
    /// A comparison with an earlier version of the map.
    Diff,
    /// A clone of the map, alone or as part of a record or of the state.
    Clone,
}

#[cfg(test)]
thread_local! {
    static COUNTS: [std::cell::Cell<u64>; 4] = Default::default();
}

#[cfg(not(test))]
#[inline(always)]
pub(crate) fn count(_: Operation) {}

#[cfg(test)]
pub(crate) fn count(operation: Operation) {
    COUNTS.with(|counts| counts[operation as usize].update(|count| count + 1));
}

/// How many operations of this kind the thread has made.
#[cfg(test)]
pub(crate) fn count_of(operation: Operation) -> u64 {
    COUNTS.with(|counts| counts[operation as usize].get())
}
