//! The conversion between a version's frozen types and the working types.

use crate::group::map::SecretKey;
use crate::group::names::{GroupId, NodeId};
use crate::group::versions::ProtocolVersion;
use bytes::Bytes;
use simurgh_protocol::config::GroupDurability;
use simurgh_protocol::{HashSlot, SlotSet};
use std::collections::{BTreeMap, BTreeSet};

/// The form that one version gives to the working type `W`, as it is read.
pub(super) trait Thaw<W> {
    /// `None` if the value is out of range.
    fn thaw(self) -> Option<W>;
}

/// The same form, as it is written.
pub(super) trait Freeze<W>: Sized {
    /// `None` if this version cannot express the value.
    fn freeze(working: &W) -> Option<Self>;
}

/// Declares frozen types, each with its conversion to and from the type of the same name in `working`. The conversion names every
/// field and variant, so a change of a working type compiles only once each version says what becomes of it:
///
/// | after a type's body | meaning |
/// | --- | --- |
/// | `omits { field: value, }` | The field is not written, and a reader takes this value |
/// | `requires { field: value, }` | The same, but any other value needs a newer version. One such field may also follow a variant |
/// | `lacks { Variant, }` | The variant needs a newer version |
macro_rules! frozen {
    ($($kind:ident $name:ident $body:tt $($clause:ident $details:tt)*;)+) => {$(
        retired!(@$kind [serde::Serialize] $name $body $($clause $details)*);
        frozen!(@$kind $name $body $($clause $details)*);
    )+};

    (@struct $name:ident { $($field:ident: $type:ty,)+ }
        $(omits $omitted:tt)?
        $(requires { $($required:ident: $value:expr,)+ })?
    ) => {
        impl Freeze<working::$name> for $name {
            fn freeze(working: &working::$name) -> Option<Self> {
                $($(
                    if working.$required != $value {
                        return None;
                    }
                )+)?
                Some(Self { $($field: Freeze::freeze(&working.$field)?,)+ })
            }
        }
    };

    (@enum $name:ident { $($variant:ident $(($inner:ident: $inner_type:ty))?
        $({ $($field:ident: $type:ty),+ } $(requires { $required:ident: $value:literal })?)?,)+ }
        $(lacks { $($lacking:ident,)+ })?
    ) => {
        impl Freeze<working::$name> for $name {
            fn freeze(working: &working::$name) -> Option<Self> {
                match working {
                    $(working::$name::$variant $(($inner))? $({ $($field,)+ $($required: $value)? })? => {
                        Some(Self::$variant $((Freeze::freeze($inner)?))? $({ $($field: Freeze::freeze($field)?),+ })?)
                    })+
                    $($($(working::$name::$variant { $required: _other, .. } => None,)?)?)+
                    $($(working::$name::$lacking { .. } => None,)+)?
                }
            }
        }
    };
}
pub(super) use frozen;

/// Declares types as [`frozen`] does, which are only read. They need no clause `lacks`.
macro_rules! retired {
    ($($kind:ident $name:ident $body:tt $($clause:ident $details:tt)*;)+) => {
        $(retired!(@$kind [] $name $body $($clause $details)*);)+
    };

    (@struct [$($derived:path)?] $name:ident { $($field:ident: $type:ty,)+ }
        $(omits { $($omitted:ident: $default:expr,)+ })?
        $(requires { $($required:ident: $value:expr,)+ })?
    ) => {
        #[derive(serde::Deserialize, $($derived)?)]
        pub(in crate::group::formats) struct $name {
            $(pub $field: $type,)+
        }

        impl Thaw<working::$name> for $name {
            fn thaw(self) -> Option<working::$name> {
                Some(working::$name {
                    $($field: self.$field.thaw()?,)+
                    $($($omitted: $default,)+)?
                    $($($required: $value,)+)?
                })
            }
        }
    };

    (@enum [$($derived:path)?] $name:ident { $($variant:ident $(($inner:ident: $inner_type:ty))?
        $({ $($field:ident: $type:ty),+ } $(requires { $required:ident: $value:literal })?)?,)+ }
        $(lacks $lacking:tt)?
    ) => {
        #[derive(serde::Deserialize, $($derived)?)]
        pub(in crate::group::formats) enum $name {
            $($variant $(($inner_type))? $({ $($field: $type),+ })?,)+
        }

        impl Thaw<working::$name> for $name {
            fn thaw(self) -> Option<working::$name> {
                match self {
                    $(Self::$variant $(($inner))? $({ $($field),+ })? => {
                        Some(working::$name::$variant $(($inner.thaw()?))? $({
                            $($field: $field.thaw()?,)+
                            $($required: $value)?
                        })?)
                    })+
                }
            }
        }
    };
}
pub(super) use retired;

/// Each row has a working type, its frozen type, and the two conversions.
macro_rules! leaves {
    ($($working:ty => $frozen:ty, |$from:ident| $freeze:expr, $thaw:expr;)+) => {$(
        impl Freeze<$working> for $frozen {
            fn freeze($from: &$working) -> Option<Self> {
                Some($freeze)
            }
        }

        impl Thaw<$working> for $frozen {
            fn thaw(self) -> Option<$working> {
                let thaw: fn(Self) -> Option<$working> = $thaw;
                thaw(self)
            }
        }
    )+};
}

leaves! {
    bool => bool, |flag| *flag, Some;
    u16 => u16, |number| *number, Some;
    u64 => u64, |number| *number, Some;
    usize => u64, |count| *count as u64, |count| count.try_into().ok();
    String => String, |text| text.clone(), Some;
    Vec<u8> => Vec<u8>, |bytes| bytes.clone(), Some;
    Bytes => Vec<u8>, |bytes| bytes.to_vec(), |bytes| Some(bytes.into());
    NodeId => u64, |id| id.0, |id| Some(NodeId(id));
    GroupId => u64, |id| id.0, |id| Some(GroupId(id));
    ProtocolVersion => u8, |version| version.0, |number| Some(ProtocolVersion(number));
    GroupDurability => bool, |mode| *mode == GroupDurability::Quorum, |is_quorum| Some(quorum_or_async(is_quorum));
    SecretKey => [u8; 32], |key| key.0, |bytes| Some(SecretKey(bytes));
    HashSlot => u16, |slot| slot.index() as u16, HashSlot::new;
    SlotSet => Vec<u16>, |slots| bounds_of(slots), |bounds| bounds.try_into().ok();
}

/// Version 6 knows only these two. A node with `replicated` speaks it only while it is alone.
fn quorum_or_async(is_quorum: bool) -> GroupDurability {
    if is_quorum { GroupDurability::Quorum } else { GroupDurability::Async }
}

fn bounds_of(slots: &SlotSet) -> Vec<u16> {
    slots.ranges().flat_map(|(first, last)| [first.index() as u16, last.index() as u16 + 1]).collect()
}

impl<W, F: Freeze<W>> Freeze<Option<W>> for Option<F> {
    fn freeze(working: &Option<W>) -> Option<Self> {
        working.as_ref().map_or(Some(None), |value| F::freeze(value).map(Some))
    }
}

impl<W, F: Thaw<W>> Thaw<Option<W>> for Option<F> {
    fn thaw(self) -> Option<Option<W>> {
        self.map_or(Some(None), |value| value.thaw().map(Some))
    }
}

impl<W, F: Freeze<W>> Freeze<Box<W>> for Box<F> {
    fn freeze(working: &Box<W>) -> Option<Self> {
        F::freeze(working).map(Box::new)
    }
}

impl<W, F: Thaw<W>> Thaw<Box<W>> for Box<F> {
    fn thaw(self) -> Option<Box<W>> {
        F::thaw(*self).map(Box::new)
    }
}

impl<V, W, E: Freeze<V>, F: Freeze<W>> Freeze<(V, W)> for (E, F) {
    fn freeze(working: &(V, W)) -> Option<Self> {
        Some((E::freeze(&working.0)?, F::freeze(&working.1)?))
    }
}

impl<V, W, E: Thaw<V>, F: Thaw<W>> Thaw<(V, W)> for (E, F) {
    fn thaw(self) -> Option<(V, W)> {
        Some((self.0.thaw()?, self.1.thaw()?))
    }
}

impl<W, F: Freeze<W>> Freeze<Vec<W>> for Vec<F> {
    fn freeze(working: &Vec<W>) -> Option<Self> {
        working.iter().map(F::freeze).collect()
    }
}

impl<W, F: Thaw<W>> Thaw<Vec<W>> for Vec<F> {
    fn thaw(self) -> Option<Vec<W>> {
        self.into_iter().map(F::thaw).collect()
    }
}

impl<W: Ord, F: Freeze<W>> Freeze<BTreeSet<W>> for Vec<F> {
    fn freeze(working: &BTreeSet<W>) -> Option<Self> {
        working.iter().map(F::freeze).collect()
    }
}

impl<W: Ord, F: Thaw<W>> Thaw<BTreeSet<W>> for Vec<F> {
    fn thaw(self) -> Option<BTreeSet<W>> {
        self.into_iter().map(F::thaw).collect()
    }
}

impl<K: Ord, W, E: Freeze<K>, F: Freeze<W>> Freeze<BTreeMap<K, W>> for Vec<(E, F)> {
    fn freeze(working: &BTreeMap<K, W>) -> Option<Self> {
        working.iter().map(|(key, value)| Some((E::freeze(key)?, F::freeze(value)?))).collect()
    }
}

impl<K: Ord, W, E: Thaw<K>, F: Thaw<W>> Thaw<BTreeMap<K, W>> for Vec<(E, F)> {
    fn thaw(self) -> Option<BTreeMap<K, W>> {
        // `collect` would compile a sort for each kind of map.
        let mut map = BTreeMap::new();
        for (key, value) in self {
            map.insert(key.thaw()?, value.thaw()?);
        }
        Some(map)
    }
}
