//! Records that can gain fields.
//!
//! A record is its required fields in order, then a tag and a value for each optional field that differs from its
//! default, then the tag 0. Tags ascend. A new optional field therefore changes no bytes until something sets it, and
//! older bytes decode with its default.
//!
//! # Deliberately absent
//! Skipping an unknown tag. A peer that dropped a field would decide differently from the others.

use bincode::de::Decoder;
use bincode::enc::Encoder;
use bincode::error::{DecodeError, EncodeError};
use bincode::{Decode, Encode};

/// Implements `Encode` and `Decode` for a struct, as a record. Each field must be listed, or the code doesn't compile.
///
/// Once a record is released, its required fields, its tags and the defaults of its optional fields never change.
#[macro_export]
macro_rules! record {
    ($name:ident { required: [$($required:ident),* $(,)?], optional: [$($tag:literal $optional:ident),* $(,)?] $(,)? }) => {
        const _: () = assert!($crate::tags_ascend(&[0, $($tag),*]), "tags must ascend from 1");

        impl $crate::Encode for $name {
            fn encode<E: $crate::enc::Encoder>(&self, to: &mut E) -> Result<(), $crate::error::EncodeError> {
                $($crate::Encode::encode(&self.$required, to)?;)*
                $($crate::encode_optional($tag, &self.$optional, to)?;)*
                $crate::Encode::encode(&0_u32, to)
            }
        }

        impl<C> $crate::Decode<C> for $name {
            fn decode<D: $crate::de::Decoder<Context = C>>(from: &mut D) -> Result<Self, $crate::error::DecodeError> {
                $(let $required = $crate::Decode::decode(from)?;)*
                let next_tag: &mut u32 = &mut $crate::Decode::decode(from)?;
                $(let $optional = $crate::decode_optional($tag, next_tag, from)?;)*
                if *next_tag != 0 {
                    let problem = format!("{} has the unknown field {next_tag}", stringify!($name));
                    return Err($crate::error::DecodeError::OtherString(problem));
                }
                Ok(Self { $($required,)* $($optional,)* })
            }
        }

        $crate::impl_borrow_decode!($name);
    };
}

#[doc(hidden)]
#[must_use]
pub const fn tags_ascend(tags: &[u32]) -> bool {
    match tags {
        [first, rest @ ..] if !rest.is_empty() => *first < rest[0] && tags_ascend(rest),
        _ => true,
    }
}

#[doc(hidden)]
pub fn encode_optional<T: Encode + Default + PartialEq>(
    tag: u32,
    value: &T,
    to: &mut impl Encoder,
) -> Result<(), EncodeError> {
    if *value == T::default() { Ok(()) } else { (tag, value).encode(to) }
}

#[doc(hidden)]
pub fn decode_optional<C, T: Decode<C> + Default>(
    tag: u32,
    next_tag: &mut u32,
    from: &mut impl Decoder<Context = C>,
) -> Result<T, DecodeError> {
    if *next_tag != tag {
        return Ok(T::default());
    }
    let value = T::decode(from)?;
    *next_tag = u32::decode(from)?;
    Ok(value)
}

#[cfg(test)]
mod tests {
    use crate::{HEADER_BYTES, Kind, encode_envelope, open, seal};

    #[derive(Debug, PartialEq)]
    struct Older {
        id: u8,
        count: u8,
    }

    #[derive(Debug, PartialEq)]
    struct Newer {
        id: u8,
        count: u8,
        zone: String,
    }

    record!(Older { required: [id], optional: [1 count] });
    record!(Newer { required: [id], optional: [1 count, 2 zone] });

    #[test]
    fn unused_field_changes_no_bytes() {
        let bytes = seal(Kind::SNAPSHOT, &Older { id: 7, count: 9 });
        assert_eq!(bytes[HEADER_BYTES..], [7, 1, 9, 0]);
        let newer = Newer { id: 7, count: 9, zone: String::new() };
        assert_eq!(seal(Kind::SNAPSHOT, &newer), bytes);
        assert_eq!(open(Kind::SNAPSHOT, &bytes), Ok(newer));
    }

    #[test]
    fn unknown_field_is_refused_by_its_tag() {
        let newer = Newer { id: 7, count: 0, zone: "a".to_owned() };
        let bytes = seal(Kind::SNAPSHOT, &newer);
        assert_eq!(open(Kind::SNAPSHOT, &bytes), Ok(newer));
        let error = open::<Older>(Kind::SNAPSHOT, &bytes).unwrap_err().to_string();
        assert!(error.contains("Older has the unknown field 2"), "{error}");
    }

    #[test]
    fn repeated_or_descending_tags_are_refused() {
        for body in [[7, 1, 9, 1, 9, 0], [7, 2, 0, 1, 9, 0]] {
            assert!(open::<Newer>(Kind::SNAPSHOT, &encode_envelope(Kind::SNAPSHOT, &body)).is_err(), "{body:?}");
        }
    }
}
