//! The `[policy]` table. Its keys come from [`rollcall_ident::policy_keys`].

use std::collections::BTreeSet;
use std::num::NonZeroU32;
use std::ops::Range;

use rollcall_ident::Millis;
use rollcall_proto::v1;
use rollcall_toml::TomlSource;
use serde::Deserialize;
use toml::Spanned;

use super::values::{LabelKey, Order, Ratio, SetLimit, Share, Span};
use crate::input::config::FromText;
use crate::input::failure::Failure;

type Duration = FromText<Millis>;
type PositiveDuration = FromText<Span>;

/// Where something is wrong, and what.
type Problem = (Range<usize>, String);

macro_rules! policy_table {
    ($(
        $(#[$doc:meta])+ $tag:literal $key:ident: $type:ty = $default:expr, $(since $feature:ident else $earlier:expr,)?
            file $file:ty, api $api:ident: $json:ty;
    )+) => {
        /// The table `[policy]` of a group file. A missing key keeps its value. A duration is a string such as `"90s"` or
        /// `"1h30m"`. A percentage of the members is rounded down, but never below 1.
        #[derive(Debug, Default, Deserialize)]
        #[serde(deny_unknown_fields, default)]
        pub struct PolicyTable {
            $($key: Option<Spanned<$file>>,)+
        }

        impl PolicyTable {
            /// The policy as a request carries it.
            pub fn into_wire(self) -> v1::Policy {
                v1::Policy { $($api: self.$key.map(|value| IntoWire::into_wire(value.into_inner())),)+ }
            }
        }
    };
}

rollcall_ident::policy_keys!(policy_table);

/// Converts a value of the file to its type in the API.
trait IntoWire<T> {
    fn into_wire(self) -> T;
}

macro_rules! into_wire {
    ($($type:ty as $wire:ty: |$value:ident| $convert:expr;)+) => {
        $(impl IntoWire<$wire> for $type {
            fn into_wire(self) -> $wire {
                let $value = self;
                $convert
            }
        })+
    };
}

into_wire! {
    bool as bool: |flag| flag;
    u32 as u32: |count| count;
    String as String: |text| text;
    NonZeroU32 as u32: |count| count.get();
    Duration as u64: |duration| duration.0.0;
    PositiveDuration as u64: |duration| duration.0.0.0;
    Ratio as u32: |ratio| ratio.into_permille();
    Share as String: |share| share.into_wire();
    SetLimit as String: |limit| limit.into_wire();
    LabelKey as String: |key| key.into_wire();
    FromText<Order> as String: |order| order.0.into_wire();
    Vec<String> as v1::StringList: |values| v1::StringList { values };
    Vec<Share> as v1::StringList: |shares| v1::StringList { values: shares.into_iter().map(Share::into_wire).collect() };
}

macro_rules! choices {
    ($($(#[$doc:meta])+ $name:ident { $($(#[$about:meta])+ $variant:ident = $text:literal,)+ })+) => {
        $(#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
        enum $name {
            $(#[serde(rename = $text)] $variant),+
        }

        impl IntoWire<String> for $name {
            fn into_wire(self) -> String {
                match self { $(Self::$variant => $text),+ }.to_owned()
            }
        })+
    };
}

rollcall_ident::policy_choices!(choices);

impl PolicyTable {
    /// Rejects keys of this file that contradict each other.
    pub fn check(&self, source: &TomlSource<'_>) -> Result<(), Failure> {
        let problem = self.deadline_problem().or_else(|| self.inventory_problem()).or_else(|| self.ratio_problem());
        let problem = problem.or_else(|| self.domain_problem());
        problem.map_or(Ok(()), |(at, problem)| Err(source.error_at(&at, &problem).into()))
    }

    /// min_healthy_time < healthy_deadline < progress_deadline, and stale_after < lost_after.
    fn deadline_problem(&self) -> Option<Problem> {
        let ascending = [
            ("min_healthy_time", &self.min_healthy_time),
            ("healthy_deadline", &self.healthy_deadline),
            ("progress_deadline", &self.progress_deadline),
        ];
        let named: Vec<_> = ascending.iter().filter_map(|(key, value)| Some((key, value.as_ref()?))).collect();
        for pair in named.windows(2) {
            let [(shorter_key, shorter), (_, longer)] = pair else { continue };
            let (short, long) = (shorter.get_ref().0, longer.get_ref().0);
            if short >= long {
                let rule = "expected min_healthy_time < healthy_deadline < progress_deadline";
                return Some((longer.span(), format!("{long} is not longer than {shorter_key}, {short}; {rule}")));
            }
        }
        let (stale, lost) = (self.stale_after.as_ref()?.get_ref().0.0, self.lost_after.as_ref()?);
        let long = lost.get_ref().0;
        (stale >= long).then(|| (lost.span(), format!("{long} is not longer than stale_after, {stale}")))
    }

    fn inventory_problem(&self) -> Option<Problem> {
        let inventory = self.inventory.as_ref()?;
        let names = inventory.get_ref();
        if names.is_empty() && self.order.as_ref().is_some_and(|order| order.get_ref().0.is_inventory()) {
            let problem = "order = \"inventory\" needs the names of the members here";
            return Some((inventory.span(), problem.to_owned()));
        }
        let mut seen = BTreeSet::new();
        let twice = names.iter().find(|name| !seen.insert(*name));
        twice.map(|name| (inventory.span(), format!("{name:?} is listed twice")))
    }

    /// A file without `failure_domain` keeps the group's, which only the peer knows.
    fn domain_problem(&self) -> Option<Problem> {
        let (batches, domain) = (self.batch_per_domain.as_ref()?, self.failure_domain.as_ref()?);
        let problem = "needs a label in failure_domain, like failure_domain = \"zone\"";
        (*batches.get_ref() && domain.get_ref().is_empty()).then(|| (batches.span(), problem.to_owned()))
    }

    fn ratio_problem(&self) -> Option<Problem> {
        let (ratio, action) = (self.max_failure_ratio.as_ref()?, *self.failure_action.as_ref()?.get_ref());
        let is_idle = ratio.get_ref().into_permille() > 0 && action != FailureAction::Continue;
        is_idle.then(|| {
            let action = action.into_wire();
            (ratio.span(), format!("has a meaning with failure_action = \"continue\" only, not {action:?}"))
        })
    }
}
