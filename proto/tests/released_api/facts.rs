//! One macro for each kind of fact in the record. Each expands to code that compiles only while the fact holds.
//!
//! A statement has the form `macro! { subject => claim | claim }`. Generic parameters stand in brackets, without commas.

/// Each type implements each trait.
macro_rules! impls {
    ($({$trait:path})+ => $($type:ty)|+) => {
        const _: () = {
            trait Released: $($trait +)+ {}
            $(impl Released for $type {})+
        };
    };
}

/// The type implements each trait, for all parameters within the bounds.
macro_rules! generic_impls {
    ($parameters:tt $type:ty => $($trait:tt)|+) => {
        generic_impls! { $parameters $type where [] => $($trait)|+ }
    };
    ($parameters:tt $type:ty where $bounds:tt => $($trait:tt)|+) => {
        $(generic_impl! { $parameters $type where $bounds => $trait })+
    };
}

macro_rules! generic_impl {
    ([$($parameter:tt)*] $type:ty where [$($bounds:tt)*] => {$($trait:tt)+}) => {
        const _: () = {
            trait Released<$($parameter),*>: $($trait)+ where $($bounds)* {}
            impl<$($parameter),*> Released<$($parameter),*> for $type where $($bounds)* {}
        };
    };
}

/// These methods are enough to implement the trait.
macro_rules! implementable {
    ($trait:path => $(fn $name:ident $arguments:tt -> $result:ty;)*) => {
        const _: () = {
            #[derive(Debug)]
            struct Implementor;

            impl $trait for Implementor {
                $(fn $name $arguments -> $result { unreachable!() })*
            }
        };
    };
}

/// The struct has each field, with exactly that type.
macro_rules! fields {
    ($([$($parameter:tt)+])? ($struct:ty) => $($name:tt: $type:ty)|+) => {
        const _: () = {
            fn released $(<$($parameter),+>)? (value: &$struct) {
                // Unlike a reference, a pointer to a `Box<T>` does not coerce to one to a `T`.
                $(let _: *const $type = &raw const value.$name;)+
            }
        };
    };
}

/// Other crates can write a literal of each struct: it has no private field, and is not `non_exhaustive`.
macro_rules! literals {
    (struct => $($struct:path)|+) => {
        $(const _: () = {
            fn released(value: $struct) -> $struct {
                $struct { ..value }
            }
        };)+
    };
}

/// The enum has each variant, with that number or those fields.
macro_rules! variants {
    ($enum:ty => $($name:ident $(= $number:literal)? $(($($item:ty),*))? $({$($fields:tt)*})?)|+) => {
        const _: () = {
            type Enum = $enum;
            $(variant! { Enum::$name $(= $number)? $(($($item),*))? $({$($fields)*})? })+
        };
    };
}

macro_rules! variant {
    ($enum:ident::$name:ident) => {
        const _: fn() -> $enum = || $enum::$name;
    };
    ($enum:ident::$name:ident = $number:literal) => {
        const _: () = assert!($enum::$name as i64 == $number);
    };
    ($enum:ident::$name:ident($($item:ty),*)) => {
        const _: fn($($item),*) -> $enum = $enum::$name;
    };
    ($enum:ident::$name:ident { $($field:ident: $type:ty),* }) => {
        const _: fn(&$enum) = |value| {
            if let $enum::$name { $($field,)* .. } = value {
                $(let _: *const $type = $field;)*
            }
        };
    };
}

/// The module or type has each constant, with that type. Its value may change.
macro_rules! constants {
    ($owner:tt => $($name:ident: $type:ty)|+) => {
        $(constant! { $owner $name: $type })+
    };
}

macro_rules! constant {
    (($($owner:tt)+) $name:ident: $type:ty) => {
        const _: $type = $($owner)+::$name;
    };
}

/// The module or type has each function, and a function with the released signature can forward to it.
macro_rules! functions {
    ($parameters:tt $owner:tt => $($signature:tt)|+) => {
        functions! { $parameters $owner where [] => $($signature)|+ }
    };
    ($parameters:tt $owner:tt where $bounds:tt => $($signature:tt)|+) => {
        $(function! { $parameters $owner where $bounds => $signature })+
    };
}

macro_rules! function {
    ($parameters:tt $owner:tt where $bounds:tt => {fn $($rest:tt)+}) => {
        forward! { [] [] $parameters $owner $bounds $($rest)+ }
    };
    ($parameters:tt $owner:tt where $bounds:tt => {const fn $($rest:tt)+}) => {
        forward! { [const] [] $parameters $owner $bounds $($rest)+ }
    };
    ($parameters:tt $owner:tt where $bounds:tt => {async fn $($rest:tt)+}) => {
        forward! { [async] [.await] $parameters $owner $bounds $($rest)+ }
    };
}

macro_rules! forward {
    (
        [$($qualifier:tt)?] [$($await:tt)*]
        [$($owner_lifetime:lifetime)* $($owner_parameter:ident)*] ($($owner:tt)+) [$($owner_bounds:tt)*]
        $name:ident $([$($lifetime:lifetime)* $($parameter:ident)*])? ($($argument:ident: $type:ty),*) -> $result:ty
        $(where [$($bounds:tt)+])?
    ) => {
        const _: () = {
            struct Owner<$($owner_lifetime,)* $($owner_parameter,)*>($(&$owner_lifetime (),)* $($owner_parameter,)*);

            // The bounds stay apart as in the source, where they decide which trait `T::Error` belongs to.
            impl<$($owner_lifetime,)* $($owner_parameter,)*> Owner<$($owner_lifetime,)* $($owner_parameter,)*>
            where
                $($owner_bounds)*
            {
                $($qualifier)? fn released $(<$($lifetime,)* $($parameter,)*>)? ($($argument: $type),*) -> $result
                $(where $($bounds)+)?
                {
                    $($owner)+::$name $(::<$($parameter),*>)? ($($argument),*) $($await)*
                }
            }
        };
    };
}

/// The module has each name. This is all that the record says about macros and re-exports.
macro_rules! names {
    ($($module:ident)::+ => $($name:ident)|+) => {
        use $($module)::+::{$($name as _),+};
    };
}
