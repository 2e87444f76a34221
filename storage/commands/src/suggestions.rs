//! The commands of dictionaries of suggestions. Their handlers are in `storage/types/suggestions`.

crate::family_handlers!(simurgh_suggestions::commands: sugadd, sugdel, sugget, suglen);
