//! How people know the cluster.

use bincode::{Decode, Encode};

use super::State;

/// The cluster's name and the address of its page. Each is empty until an admin sets it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Profile {
    /// One line of text.
    pub name: String,
    /// It ends with a slash.
    pub page_url: String,
}

/// A change of the [`Profile`]. `None` keeps a value.
#[derive(Debug, Clone, PartialEq, Eq, Default, Encode, Decode)]
pub struct ProfilePatch {
    /// The new name.
    pub name: Option<String>,
    /// The new address.
    pub page_url: Option<String>,
}

impl State {
    /// The cluster's name and the address of its page.
    #[must_use]
    pub fn profile(&self) -> &Profile {
        &self.profile
    }
}
