//! `Hash` for the messages that need it and have a map, for which it can't be derived.
//!
//! Equal messages have equal hashes. That stays true if a message gains a field that is not listed here.

use std::collections::BTreeMap;
use std::hash::{Hash, Hasher};

use crate::v1::{Cause, InstalledPackage, PackagePin, ReleaseOffer, StoredRelease, VersionSet};

macro_rules! hash_with_map {
    ($($message:ident { $($field:ident),+; $map:ident })+) => {
        $(impl Hash for $message {
            fn hash<H: Hasher>(&self, state: &mut H) {
                $(self.$field.hash(state);)+
                // Equal hash maps may iterate in different orders.
                BTreeMap::from_iter(&self.$map).hash(state);
            }
        })+
    };
}

hash_with_map! {
    Cause { code; values }
    InstalledPackage { name, version, offered, available, manager, source_problem, phased; epochs }
    PackagePin { names, version; platforms }
    ReleaseOffer { ident, digest, size_bytes, format, contents, any_timestamp; settings }
    StoredRelease { ident, digest, size_bytes, format, contents, uploader, uploaded_at, needed_by; settings }
    VersionSet { platform; versions }
}

#[cfg(test)]
mod tests {
    use std::hash::{BuildHasher, RandomState};

    use super::*;

    fn release_with(settings: impl Iterator<Item = u32>) -> StoredRelease {
        let settings = settings.map(|number| (format!("key-{number}"), number.to_string())).collect();
        StoredRelease { settings, ..Default::default() }
    }

    #[test]
    fn hash_depends_on_the_entries_of_a_map_but_not_on_their_order() {
        let hasher = RandomState::new();
        let release = release_with(0..100);
        let same = release_with((0..100).rev());
        assert_eq!(release, same);
        assert_eq!(hasher.hash_one(&release), hasher.hash_one(&same));
        assert_ne!(hasher.hash_one(&release), hasher.hash_one(release_with(1..101)));
    }
}
