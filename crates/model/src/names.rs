//! Declares enums whose variants have fixed names in Keycloak's API.

/// Declares an enum with `ALL`, `as_str`, `from_name` and `Display`.
///
/// `or Variant(Other)` adds a variant that holds any value of another such enum.
macro_rules! named_enum {
    (
        $(#[$meta:meta])* $name:ident { $($variant:ident = $text:literal,)* }
        $(or $wrapper:ident($inner:ident))?
    ) => {
        $(#[$meta])*
        #[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
        pub enum $name {
            $(#[doc = concat!("`", $text, "`.")] $variant,)*
            $(#[doc = concat!("A [`", stringify!($inner), "`].")] $wrapper($inner),)?
        }

        impl $name {
            /// Every variant without a field, in the order of declaration.
            pub const ALL: &[Self] = &[$(Self::$variant),*];

            /// The value's name.
            pub const fn as_str(self) -> &'static str {
                match self {
                    $(Self::$variant => $text,)*
                    $(Self::$wrapper(inner) => inner.as_str(),)?
                }
            }

            /// The value with that name.
            pub fn from_name(name: &str) -> Option<Self> {
                Self::ALL.iter().copied().find(|value| value.as_str() == name)
                    $(.or_else(|| $inner::from_name(name).map(Self::$wrapper)))?
            }
        }

        impl std::fmt::Display for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(self.as_str())
            }
        }
    };
}
pub(crate) use named_enum;

/// Declares a constant for each attribute key, and lists them in `KEYS`.
macro_rules! attribute_keys {
    ($($name:ident = $key:literal,)*) => {
        $(#[doc = concat!("`", $key, "`.")] pub const $name: &str = $key;)*
        /// The keys of this module that are not declared as a [`Setting`](crate::Setting).
        pub const KEYS: &[&str] = &[$($name),*];
    };
}
pub(crate) use attribute_keys;
