//! Sets the cluster's name and the URL of its page.

use crate::apply::Transition;
use crate::model::answer::{Rejection, Reply};
use crate::model::history::Event;
use crate::model::state::{Profile, ProfilePatch};

impl Transition<'_> {
    pub(in crate::apply) fn set_profile(&mut self, patch: &ProfilePatch) -> Result<Reply, Rejection> {
        let name = patch.name.as_ref().unwrap_or(&self.state.profile.name).clone();
        let page_url = patch.page_url.as_ref().unwrap_or(&self.state.profile.page_url).clone();
        self.state.profile = Profile { name: name.clone(), page_url: page_url.clone() };
        self.emit(Event::ProfileSet { name, page_url });
        Ok(Reply::Done)
    }
}
