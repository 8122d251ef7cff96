//! Why a patch or a rollback leaves a package out. Agents, peers and their stored records share this type.

use std::fmt;

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};

macro_rules! reasons {
    ($($(#[$doc:meta])+ $variant:ident = $name:literal,)+) => {
        /// FORMAT: the API and the disk have its name.
        #[derive(Debug, Clone, PartialEq, Eq)]
        pub enum LeftOutReason {
            $($(#[$doc])+ $variant,)+
            /// The name of a reason that only a later version knows.
            Unknown(String),
        }

        impl LeftOutReason {
            /// Its name in the API.
            #[must_use]
            pub fn name(&self) -> &str {
                match self {
                    $(Self::$variant => $name,)+
                    Self::Unknown(name) => name,
                }
            }
        }

        impl From<&str> for LeftOutReason {
            fn from(name: &str) -> Self {
                match name {
                    $($name => Self::$variant,)+
                    _ => Self::Unknown(name.to_owned()),
                }
            }
        }
    };
}

reasons! {
    /// The machine holds it.
    Held = "held",
    /// `--exclude` matches it.
    Excluded = "excluded",
    /// Its phase has not reached the machine.
    Phased = "phased",
    /// Its dependencies can't be met.
    Blocked = "blocked",
    /// It would remove other packages.
    Removes = "removes",
    /// It belongs to a group.
    Adopted = "adopted",
    /// The patch has `--security`.
    NotSecurity = "not_security",
    /// The patch's versions don't have it.
    NotInSet = "not_in_set",
    /// The machine's sources lack the patch's version.
    NotOffered = "not_offered",
    /// A machine has broken with this version.
    Suspect = "suspect",
    /// Its source could not be refreshed.
    DeadSource = "dead_source",
    /// Its service must not restart now.
    PutOff = "put_off",
    /// It never goes back.
    OneWay = "one_way",
    /// Somebody has changed it since the patch.
    ChangedSince = "changed_since",
    /// It has its earlier version already.
    AlreadyBack = "already_back",
    /// The machine can't get its earlier version.
    NoCopy = "no_copy",
    /// Its earlier version is of another series.
    OtherSeries = "other_series",
    /// It is part of a database.
    Database = "database",
    /// It is part of a service that runs.
    RunningService = "running_service",
}

impl fmt::Display for LeftOutReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

impl Encode for LeftOutReason {
    fn encode<E: Encoder>(&self, encoder: &mut E) -> Result<(), EncodeError> {
        self.name().encode(encoder)
    }
}

impl<C> Decode<C> for LeftOutReason {
    fn decode<D: Decoder<Context = C>>(decoder: &mut D) -> Result<Self, DecodeError> {
        String::decode(decoder).map(|name| name.as_str().into())
    }
}

bincode::impl_borrow_decode!(LeftOutReason);
