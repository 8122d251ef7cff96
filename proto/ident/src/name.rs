//! Names that users choose.

use std::fmt;
use std::str::FromStr;

use bincode::{Decode, Encode};

use crate::text::Text;
use crate::{Millis, ParseError, WallTime};

/// BOUND: names appear in tables, paths and metrics.
const MAX_NAME_BYTES: usize = 100;

fn is_name(text: &str, allowed: impl Fn(char) -> bool) -> bool {
    !text.is_empty()
        && text.len() <= MAX_NAME_BYTES
        && text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text.chars().all(allowed)
}

fn is_word(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '-' | '_')
}

macro_rules! name {
    ($(#[$doc:meta])* $name:ident, $what:literal, $is_valid:expr, $expected:literal) => {
        $(#[$doc])*
        #[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Encode, Decode)]
        pub struct $name(Text);

        impl $name {
            /// The name as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl FromStr for $name {
            type Err = ParseError;

            fn from_str(text: &str) -> Result<Self, ParseError> {
                let is_valid: fn(&str) -> bool = $is_valid;
                if is_valid(text) {
                    Ok(Self(text.into()))
                } else {
                    Err(ParseError::new($what, text, $expected))
                }
            }
        }
    };
}

name! {
    /// A node's display name. Its identity is a [`NodeId`](crate::NodeId).
    NodeName, "node name",
    |text| is_name(text, |c| is_word(c) || c == '.'),
    "letters, digits, '-', '_' and '.', at most 100, beginning with a letter or digit"
}
name! {
    /// A channel, `stable`: a named set of releases.
    ChannelName, "channel name",
    |text| is_name(text, is_word),
    "letters, digits, '-' and '_', at most 100, beginning with a letter or digit"
}
name! {
    /// A service group, `redis.default`: service and group.
    GroupName, "group name",
    |text| text.split_once('.').is_some_and(|(service, group)| is_name(service, is_word) && is_name(group, is_word)),
    "service.group, like redis.default"
}
name! {
    /// A client's id of one request: a retry with the same id is answered with the first outcome.
    RequestId, "request id",
    |text| is_name(text, |c| is_word(c) || matches!(c, '.' | ':')),
    "letters, digits, '-', '_', '.' and ':', at most 100, beginning with a letter or digit"
}

impl RequestId {
    /// How long the cluster keeps the outcome of a request.
    pub const RETENTION: Millis = Millis::from_secs(600);

    /// Makes an id that carries its time: `rc:<Unix time in ms>:<32 hex digits>`.
    ///
    /// Once the outcome has expired, the cluster refuses such an id as too old instead of applying the request again.
    #[must_use]
    pub fn timed(made_at: WallTime, random: u128) -> Self {
        Self(format!("rc:{}:{random:032x}", made_at.0).as_str().into())
    }

    /// The time in an id of the form that [`Self::timed`] makes.
    #[must_use]
    pub fn made_at(&self) -> Option<WallTime> {
        let (ms, random) = self.0.strip_prefix("rc:")?.split_once(':')?;
        let is_random = random.len() == 32 && random.bytes().all(|byte| byte.is_ascii_hexdigit());
        ms.parse().ok().filter(|_| is_random).map(WallTime)
    }
}

impl GroupName {
    /// The service before the dot.
    #[must_use]
    pub fn service(&self) -> &str {
        self.0.split_once('.').expect("parsing saw the dot").0
    }

    /// The group after the dot.
    #[must_use]
    pub fn group(&self) -> &str {
        self.0.split_once('.').expect("parsing saw the dot").1
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_timed_request_ids_have_a_time() {
        let text = RequestId::timed(WallTime(1_795_996_800_000), 0xab).to_string();
        assert_eq!(text, "rc:1795996800000:000000000000000000000000000000ab");
        assert_eq!(text.parse::<RequestId>().unwrap().made_at(), Some(WallTime(1_795_996_800_000)));
        for plain in ["deploy-7", "rc:1:2", "rc:", "0193a1b2-7c3d-7e4f-8a5b-6c7d8e9f0a1b"] {
            assert_eq!(plain.parse::<RequestId>().unwrap().made_at(), None, "{plain}");
        }
    }

    #[test]
    fn names_are_checked() {
        assert_eq!("redis.default".parse::<GroupName>().unwrap().service(), "redis");
        for bad in ["redis", "redis.", ".default", "a.b.c", "a b.c", ""] {
            assert!(bad.parse::<GroupName>().is_err(), "{bad}");
        }
        assert!("redis-1.example".parse::<NodeName>().is_ok());
        assert!("../x".parse::<NodeName>().is_err());
        assert!("x".repeat(101).parse::<ChannelName>().is_err());
    }
}
