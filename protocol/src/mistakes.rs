//! The macro for mistakes that the simulator plants, to prove that its judges find them. Other builds do not contain them.
//!
//! It lives in this crate because the pure crates above it have such mistakes too.

/// Declares an enum of mistakes, each with its name on the command line. A timeline has at most one of them.
#[macro_export]
macro_rules! plantable_mistakes {
    ($(#[$doc:meta])* $kind:ident { $($(#[$variant_doc:meta])* $variant:ident => $name:literal,)* }) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $kind {
            $($(#[$variant_doc])* $variant,)*
        }

        #[cfg(madsim)]
        thread_local! {
            static PLANTED: std::cell::Cell<Option<$kind>> = const { std::cell::Cell::new(None) };
        }

        impl $kind {
            /// Each with its name on the command line.
            pub const ALL: &[(Self, &'static str)] = &[$((Self::$variant, $name),)*];

            /// Always false outside the simulator.
            #[cfg(not(madsim))]
            #[inline(always)]
            #[must_use]
            pub const fn is_planted(self) -> bool {
                false
            }

            /// Whether this timeline has the mistake.
            #[cfg(madsim)]
            #[must_use]
            pub fn is_planted(self) -> bool {
                PLANTED.get() == Some(self)
            }

            /// Whether this timeline has any mistake of this kind.
            #[must_use]
            pub fn is_any_planted() -> bool {
                Self::ALL.iter().any(|(mistake, _)| mistake.is_planted())
            }

            /// Plants the mistake in this timeline.
            #[cfg(madsim)]
            pub fn plant(self) {
                PLANTED.set(Some(self));
            }
        }
    };
}
