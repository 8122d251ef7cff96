//! Converts a group's policy to and from the API. The fields come from [`rollcall_ident::policy_keys`].

use std::str::FromStr;

use rollcall_ident::Millis;
use rollcall_proto::v1;
use rollcall_rollout::{Amount, Mode, Order, Policy, PolicyPatch, Ratio, SetLimit};

use super::FieldError;
use super::agent::MAX_NAME_BYTES;
use crate::messages::matcher::{Purpose, check_lists};

macro_rules! conversions {
    ($(
        $(#[$doc:meta])+ $tag:literal $key:ident: $type:ty = $default:expr, $(since $feature:ident else $earlier:expr,)?
            file $file:ty, api $api:ident: $json:ty;
    )+) => {
        /// The keys that a request sets.
        ///
        /// # Errors
        /// The first invalid key, in the order of the group file.
        pub fn policy_patch(policy: v1::Policy) -> Result<PolicyPatch, FieldError> {
            let patch = PolicyPatch { $($key: field(stringify!($key), policy.$api)?,)+ };
            check_matchers(&patch).map(|()| patch)
        }

        /// A policy with every field set.
        pub fn policy(policy: &Policy) -> v1::Policy {
            v1::Policy { $($api: Some(policy.$key.to_api()),)+ }
        }
    };
}

rollcall_ident::policy_keys!(conversions);

fn check_matchers(patch: &PolicyPatch) -> Result<(), FieldError> {
    let lists = [
        ("silence_alerts", &patch.silence_alerts, Purpose::Silence),
        ("hold_on_alerts", &patch.hold_on_alerts, Purpose::Gate),
        ("fail_on_alerts", &patch.fail_on_alerts, Purpose::Gate),
    ];
    lists
        .into_iter()
        .try_for_each(|(key, texts, purpose)| check_lists(key, texts.as_deref().unwrap_or_default(), purpose))
}

fn field<A, T: ApiValue<A>>(key: &str, value: Option<A>) -> Result<Option<T>, FieldError> {
    value.map(T::from_api).transpose().map_err(|problem| FieldError::new(key, problem))
}

/// A policy value that the API carries as an `A`.
trait ApiValue<A>: Sized {
    fn to_api(&self) -> A;
    fn from_api(value: A) -> Result<Self, String>;
}

/// Implements [`ApiValue`] from rows of `Type as ApiType: to_api, from_api;`.
macro_rules! api_values {
    ($($type:ty as $api:ty: |$stored:ident| $to:expr, |$sent:ident| $from:expr;)+) => {
        $(impl ApiValue<$api> for $type {
            fn to_api(&self) -> $api {
                let $stored = self;
                $to
            }

            fn from_api($sent: $api) -> Result<Self, String> {
                $from
            }
        })+
    };
}

api_values! {
    bool as bool: |flag| *flag, |flag| Ok(flag);
    u32 as u32: |count| *count, |count| Ok(count);
    Millis as u64: |duration| duration.0, |ms| Ok(Millis(ms));
    Ratio as u32: |ratio| ratio.permille(), |permille| ratio(permille);
    Amount as String: |amount| amount.to_string(), |text| text.parse();
    Order as String: |order| order.to_string(), |text| text.parse();
    SetLimit as String: |limit| limit.to_string(), |text| text.parse();
    String as String: |label| label.clone(), |text| label_key(&text);
    // `catch_up` is stored as a flag.
    bool as String:
        |is_auto| if *is_auto { Mode::Auto } else { Mode::Manual }.to_api(),
        |text| Ok(Mode::from_api(text)? == Mode::Auto);
    Vec<String> as v1::StringList: |names| v1::StringList { values: names.clone() }, |list| Ok(list.values);
    Vec<Amount> as v1::StringList:
        |amounts| v1::StringList { values: amounts.iter().map(Amount::to_api).collect() },
        |list| list.values.into_iter().map(Amount::from_api).collect();
}

macro_rules! choices {
    ($($(#[$doc:meta])+ $name:ident { $($(#[$about:meta])+ $variant:ident = $text:literal,)+ })+) => {
        api_values! {
            $(rollcall_rollout::$name as String: |value| value.to_string(), |text| choice(&text, &[$($text),+].join(", "));)+
        }
    };
}

rollcall_ident::policy_choices!(choices);

fn label_key(text: &str) -> Result<String, String> {
    if text.len() > MAX_NAME_BYTES {
        return Err(format!("the name of a label has at most {MAX_NAME_BYTES} bytes"));
    }
    Ok(text.trim().to_owned())
}

fn ratio(permille: u32) -> Result<Ratio, String> {
    Ratio::from_permille(permille).ok_or_else(|| format!("{permille} thousandths are more than the maximum of 1000"))
}

fn choice<T: FromStr>(text: &str, names: &str) -> Result<T, String> {
    text.parse().map_err(|_| format!("{text:?} is none of {names}"))
}

/// Parses a field whose value is one of `names`.
pub(super) fn one_of<T: FromStr>(field: &str, text: Option<String>, names: &str) -> Result<Option<T>, FieldError> {
    text.map(|text| choice(&text, names)).transpose().map_err(|problem| FieldError::new(field, problem))
}

#[cfg(test)]
mod tests {
    use rollcall_rollout::{FailureAction, OfflinePolicy, OnDemote, TimeoutAction, WarningPolicy};

    use super::*;

    /// A policy that differs from the default in every field that has another value.
    fn unusual() -> Policy {
        Policy {
            mode: Mode::Manual,
            approval_required: true,
            max_parallel: Amount::Percent(20),
            max_unavailable: Amount::Count(3),
            batches: vec![Amount::Count(1), Amount::Percent(50)],
            order: Order::Label("zone".to_owned()),
            inventory: vec!["b".to_owned(), "a".to_owned()],
            primary_last: false,
            canary: 2,
            auto_promote: true,
            delay: Millis(1),
            on_warning: WarningPolicy::Pass,
            success_threshold: 2,
            failure_threshold: 3,
            min_healthy_time: Millis(2),
            healthy_deadline: Millis(3),
            progress_deadline: Millis(4),
            ready_timeout: Millis(5),
            ready_timeout_action: TimeoutAction::Force,
            drain_timeout: Millis(6),
            drain_timeout_action: TimeoutAction::Force,
            reboot_timeout: Millis(7),
            max_reboots: 4,
            stale_after: Millis(8),
            lost_after: Millis(9),
            offline_policy: OfflinePolicy::Skip,
            failure_action: FailureAction::Continue,
            max_failure_ratio: Ratio::from_permille(250).unwrap(),
            on_demote: OnDemote::Rollback,
            auto_start: false,
            catch_up: false,
            max_attempts: 5,
            revision_history_limit: 6,
            max_unavailable_per_set: SetLimit(Some(Amount::Percent(34))),
            set_label: "shard".to_owned(),
            failure_domain: "zone".to_owned(),
            batch_per_domain: true,
            silence_alerts: vec!["node={{node}}".to_owned()],
            hold_on_alerts: vec!["team=db".to_owned()],
            fail_on_alerts: vec!["job=redis".to_owned()],
            alert_watch_time: Millis(10),
            needed_units: vec!["app.service".to_owned()],
            upgrade_from: "redis.staging".to_owned(),
            upgrade_min_age: Millis(11),
            finalize_after: Millis(12),
            scheduled_upgrades: false,
            scheduled_rollbacks: true,
            ..Policy::default_at(1)
        }
    }

    #[test]
    fn policy_survives_a_round_trip() {
        for whole in [Policy::default(), unusual()] {
            let back = policy_patch(policy(&whole)).unwrap();
            assert_eq!(unusual().patched(&back), whole);
            assert_eq!(Policy::default().patched(&back), whole);
        }
    }

    #[test]
    fn bad_values_are_refused_by_their_key() {
        let none = v1::Policy::default();
        let text = || Some("?".to_owned());
        let list = |value: &str| Some(v1::StringList { values: vec![value.to_owned()] });
        let cases = [
            ("mode", v1::Policy { mode: text(), ..none.clone() }),
            ("max_parallel", v1::Policy { max_parallel: Some("0%".into()), ..none.clone() }),
            ("max_unavailable", v1::Policy { max_unavailable: Some("0".into()), ..none.clone() }),
            ("max_unavailable_per_set", v1::Policy { max_unavailable_per_set: Some("0".into()), ..none.clone() }),
            ("batches", v1::Policy { batches: list("101%"), ..none.clone() }),
            ("order", v1::Policy { order: text(), ..none.clone() }),
            ("on_warning", v1::Policy { on_warning: text(), ..none.clone() }),
            ("ready_timeout_action", v1::Policy { ready_timeout_action: text(), ..none.clone() }),
            ("drain_timeout_action", v1::Policy { drain_timeout_action: text(), ..none.clone() }),
            ("offline_policy", v1::Policy { offline_policy: text(), ..none.clone() }),
            ("failure_action", v1::Policy { failure_action: text(), ..none.clone() }),
            ("max_failure_ratio", v1::Policy { max_failure_permille: Some(1_001), ..none.clone() }),
            ("on_demote", v1::Policy { on_demote: text(), ..none.clone() }),
            ("catch_up", v1::Policy { catch_up: text(), ..none }),
        ];
        for (key, policy) in cases {
            assert_eq!(policy_patch(policy).unwrap_err().field, key);
        }
    }
}
