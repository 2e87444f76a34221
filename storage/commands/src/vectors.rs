//! The commands of vector sets. Their handlers are in `storage/types/vectors`.

crate::family_handlers!(
    simurgh_vectors::commands:
    vadd, vcard, vdim, vemb, vgetattr, vinfo, vismember, vlinks, vrandmember, vrange, vrem, vsetattr, vsim,
);
