//! Points and polygons of GEOSHAPE fields, and how they lie to each other.
