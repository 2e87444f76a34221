//! Enums whose values have names on the command line and in reports.

/// Declares an enum with `ALL`, `Display` and `FromStr`. The text after its name is what an error calls a value.
macro_rules! named_enum {
    ($(#[$about:meta])* $kind:ident, $noun:literal { $($(#[$comment:meta])* $value:ident = $name:literal,)* }) => {
        $(#[$about])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
        pub enum $kind {
            $($(#[$comment])* $value,)*
        }

        impl $kind {
            /// Every value, in the order of its declaration.
            pub const ALL: &[Self] = &[$(Self::$value,)*];
            const NAMES: &[&str] = &[$($name,)*];
        }

        impl std::fmt::Display for $kind {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(Self::NAMES[*self as usize])
            }
        }

        impl std::str::FromStr for $kind {
            type Err = anyhow::Error;

            fn from_str(word: &str) -> anyhow::Result<Self> {
                match Self::NAMES.iter().position(|name| *name == word) {
                    Some(index) => Ok(Self::ALL[index]),
                    None => anyhow::bail!("no {} is called {word:?}; there are {}", $noun, Self::NAMES.join(", ")),
                }
            }
        }
    };
}

pub(crate) use named_enum;
