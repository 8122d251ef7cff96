//! The script commands for what agents find out about their services and releases.

use rollcall_ident::{Digest, SetNames};
use rollcall_rollout::{Cause, DownloadReport, Rejection, Report, SetReport};

use super::fleet::Fleet;
use crate::support::Service;

impl Fleet {
    /// Performs `says NODES KEY [VALUE]`, `fetches NODES KEY [VALUE]` or `downloads NODES MEBIBYTES`. Each letter of
    /// `NODES` is a node.
    pub fn perform_fact(&mut self, words: &[&str]) -> Result<(), Rejection> {
        let (key, value) = (words[2], words[3..].join(" "));
        words[1].split_inclusive(char::is_alphabetic).try_for_each(|name| match words[0] {
            "says" => self.says(name, key, value.clone()),
            "fetches" => {
                self.fetches(name, key, value.clone());
                Ok(())
            }
            _ => self.downloads(name, key.parse().unwrap()),
        })
    }

    fn says(&mut self, name: &str, key: &str, value: String) -> Result<(), Rejection> {
        let Service { facts, primary, hook_says, .. } = self.world.service(name);
        match key {
            "primary" => *primary = value.parse().unwrap(),
            "sets" if value.is_empty() => facts.sets = SetReport::Missing,
            "sets" => facts.sets = SetReport::Named(SetNames::from_list(&value).unwrap()),
            "unreadable" => facts.sets = SetReport::Unreadable(value),
            "cannot_drain" => facts.cannot_drain = value,
            "stale" => facts.stale_units = value.split_whitespace().map(str::to_owned).collect(),
            "staying" => facts.staying_versions = vec![value],
            "borrowed_hooks" => facts.has_borrowed_hooks = true,
            "can_finalize" => facts.can_finalize = true,
            "progress" => facts.progress = value,
            "outage" => facts.outage = value,
            "cannot_serve" => facts.cannot_serve = value,
            "degraded" => facts.degraded = value,
            "hook" => *hook_says = value,
            "drift" => facts.drift = value,
            "sole_primary_of" => facts.sole_primary_of = value,
            "voters" => facts.voters = value.parse().ok(),
            "pack" => facts.pack_revision = value.parse().ok(),
            "pacemaker" => facts.is_left_to_pacemaker = value == "yes",
            "pack_name" => facts.pack = value,
            "dependent" => {
                (facts.dependent_groups, facts.dependents) = (vec![value.parse().unwrap()], vec!["etcd.service".into()])
            }
            _ => panic!("unknown fact {key}"),
        }
        self.world.report_status(name)
    }

    fn fetches(&mut self, name: &str, key: &str, value: String) {
        let service = self.world.service(name);
        (service.prefetch_failure, service.is_downloading) = (None, false);
        match key {
            "contents" => service.fetches.contents = Some(Digest([value.parse().unwrap(); 32])),
            "no_way_back" => service.fetches.no_way_back = value,
            "plan" => return self.world.plan_packages(name, &Vec::from_iter(value.split(' '))),
            "swap" => service.fetches.is_swap = true,
            "well" => {}
            failure => service.prefetch_failure = Some((failure.to_owned(), value)),
        }
        self.world.report_prefetch(name);
    }

    fn downloads(&mut self, name: &str, mebibytes: u64) -> Result<(), Rejection> {
        self.world.service(name).is_downloading = true;
        let group = self.world.group.clone();
        let rollout = self.world.state.latest_rollout(&group).unwrap().id;
        let progress = Cause::ReceivedOf { bytes: mebibytes << 20, total: 100 << 20 }.into();
        self.world.report(name, Report::Downloading(Box::new(DownloadReport { group, rollout, progress })))
    }
}
