//! The WKT of GEOSHAPE fields: two shapes that are accepted either intersect or are disjoint.
#![no_main]

use libfuzzer_sys::fuzz_target;
use simurgh_shapes::{Relation, Shape, Surface};

fuzz_target!(|texts: &[u8]| {
    for surface in [Surface::Flat, Surface::Spherical] {
        let mut shapes = texts.split(|byte| *byte == 0).map(|text| Shape::parse(text, surface));
        let (Some(Ok(document)), Some(Ok(query))) = (shapes.next(), shapes.next()) else { continue };
        let relations = [Relation::Within, Relation::Contains, Relation::Intersects, Relation::Disjoint];
        let [_, _, intersects, is_disjoint] = relations.map(|relation| document.relates(relation, &query));
        assert_ne!(intersects, is_disjoint);
    }
});
