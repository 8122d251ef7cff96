//! Hides the versions that still wait for staging from the planner of a follower's upgrade.

use std::sync::atomic::{AtomicBool, Ordering};

use rollcall_ident::GroupName;
use rollcall_planning::upgrade::WAIVED_AGE;
use rollcall_proto::v1;
use rollcall_rollout::{GroupOutcome, Offer, Schedule, State, is_same_version};

/// What a follower's night has decided about the packages of one group.
pub(super) struct StagedOffers {
    schedule: Schedule,
    group: GroupName,
    has_hidden_one: AtomicBool,
}

impl StagedOffers {
    pub fn new(schedule: &Schedule, group: &GroupName) -> Self {
        Self { schedule: schedule.clone(), group: group.clone(), has_hidden_one: AtomicBool::new(false) }
    }

    /// Leaves each member only the offers that have passed.
    pub fn restrict(&self, state: &State, query: &v1::InventoryQuery, answers: &mut [v1::InspectResponse]) {
        for answer in answers.iter_mut().filter(|_| query.group == self.group.as_str()) {
            let node = answer.node_id.parse().ok().and_then(|id| state.nodes().get(&id));
            let Some(inventory) = &mut answer.inventory else { continue };
            for package in inventory.packages.iter_mut().chain(&mut inventory.unit_packages) {
                let has_passed = |name: &str, version: &str| {
                    let offers = [Some(&self.group), None].map(|group| self.schedule.offer_on(node?, name, group));
                    let passed = offers.into_iter().flatten().next().and_then(|offer| offer.passed.as_deref());
                    passed.is_some_and(|passed| is_same_version(passed, version))
                };
                let count_before = package.offered.len();
                package.offered.retain(|version| has_passed(&package.name, version));
                self.has_hidden_one.fetch_or(package.offered.len() < count_before, Ordering::Relaxed);
            }
        }
    }

    /// Why the group does not get its newest versions, if any was hidden.
    pub fn why_hidden(&self) -> Option<(GroupOutcome, String)> {
        self.has_hidden_one.load(Ordering::Relaxed).then(|| {
            match self.own_offers().find_map(|offer| offer.wait.as_ref()) {
                Some(wait) => (GroupOutcome::Waiting, format!("its updates wait, because {wait}")),
                None if self.own_offers().next().is_some() => (
                    GroupOutcome::Waiting,
                    "its members are not offered the versions that have passed staging".to_owned(),
                ),
                None if self.schedule.spec.patch.rules.is_security_only => {
                    (GroupOutcome::Withheld, "none of its packages has a security update".to_owned())
                }
                None => (
                    GroupOutcome::Withheld,
                    "its updates are excluded or held, or have appeared during the night".to_owned(),
                ),
            }
        })
    }

    /// What follows the versions in the night's result.
    pub fn remark(&self) -> &'static str {
        if self.own_offers().any(|offer| offer.is_untried) {
            " (untried)"
        } else if self.own_offers().any(|offer| offer.is_waived) {
            WAIVED_AGE
        } else {
            ""
        }
    }

    fn own_offers(&self) -> impl Iterator<Item = &Offer> {
        self.schedule.offers.iter().filter(|(key, _)| key.group.as_ref() == Some(&self.group)).map(|(_, offer)| offer)
    }
}
