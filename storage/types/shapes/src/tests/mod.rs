//! Answers recorded from Redis, the sphere's special places, limits, and hostile text.

use proptest::prelude::*;

use crate::{Error, POINTS_MAX, RINGS_MAX, Relation, Shape, Surface};

/// The names of all relations that `document` has to `query`.
fn relations(document: &Shape, query: &Shape) -> String {
    let names = ["within", "contains", "intersects", "disjoint"].into_iter();
    let holding = names.filter(|name| document.relates(Relation::parse(name.as_bytes()).unwrap(), query));
    holding.collect::<Vec<_>>().join(" ")
}

fn relations_of(surface: Surface, document: &str, query: &str) -> String {
    match (Shape::parse(document.as_bytes(), surface), Shape::parse(query.as_bytes(), surface)) {
        (Ok(document), Ok(query)) => relations(&document, &query),
        (Err(error), _) | (_, Err(error)) => error.to_string().replace("invalid geometry: Geometry has ", ""),
    }
}

fn polygon(points: impl Iterator<Item = (f64, f64)>) -> String {
    format!("POLYGON(({}))", points.map(|(x, y)| format!("{x} {y}")).collect::<Vec<_>>().join(","))
}

/// A line has `f` or `s` for the surface, then a document and a query with their relations, or one shape with its fault.
#[test]
fn answers_are_those_of_redis() {
    let mut wrong = Vec::new();
    for line in include_str!("recorded.txt").lines() {
        let parts: Vec<&str> = line.split(" | ").collect();
        let surface = if parts[0] == "f" { Surface::Flat } else { Surface::Spherical };
        let answer = relations_of(surface, parts[1], parts[parts.len() - 2]);
        if answer != parts[parts.len() - 1] {
            wrong.push(format!("{line} <> {answer}"));
        }
    }
    assert!(wrong.is_empty(), "\n{}", wrong.join("\n"));
}

#[test]
fn poles_and_the_180th_meridian_are_places_like_others() {
    let cap = "POLYGON((0 80,120 80,-120 80,0 80))";
    let octant = "POLYGON((0 0,0 90,90 0,0 0))";
    for (document, query, expected) in [
        ("POINT(33 90)", cap, "within intersects"),
        ("POINT(-170 88)", cap, "within intersects"),
        ("POINT(60 82)", cap, "disjoint"),
        ("POINT(0 -90)", cap, "disjoint"),
        ("POINT(5 -89)", "POLYGON((0 -80,120 -80,-120 -80,0 -80))", "within intersects"),
        ("POLYGON((0 88,-120 88,120 88))", cap, "within intersects"),
        ("POINT(45 89)", octant, "within intersects"),
        ("POINT(135 89)", octant, "disjoint"),
        ("POINT(90 45)", octant, "intersects"),
        ("POINT(180 5)", "POINT(-180 5)", "intersects"),
        ("POINT(0 5)", "POLYGON((170 0,170 10,-170 10,-170 0))", "disjoint"),
        ("POINT(0 0)", "POLYGON((-40 -40,-40 40,40 40,40 -40))", "within intersects"),
        ("POINT(0 45)", "POLYGON((-40 -40,-40 40,40 40,40 -40))", "within intersects"),
    ] {
        assert_eq!(relations_of(Surface::Spherical, document, query), expected, "{document} to {query}");
    }
}

#[test]
fn a_polygon_that_fills_a_hole_only_touches() {
    let frame = "POLYGON((0 0,0 9,9 9,9 0,0 0),(2 2,2 5,5 5,5 2,2 2))";
    assert_eq!(relations_of(Surface::Flat, "POLYGON((2 2,2 5,5 5,5 2))", frame), "intersects");
    assert_eq!(relations_of(Surface::Flat, "POLYGON((3 3,3 4,4 4))", frame), "disjoint");
    assert_eq!(relations_of(Surface::Flat, "POLYGON((1 1,1 6,6 6,6 1))", frame), "intersects");
}

#[test]
fn bad_text_is_refused() {
    for (text, expected) in [
        ("LINESTRING(0 0,1 1)", "unknown geometry type"),
        (" POINT(1 2)", "unknown geometry type"),
        ("POINT(1 2 3)", "Expected ')' at '3' in 'POINT(1 2 3)'"),
        ("POINT(1 2", "Expected ')' in 'POINT(1 2'"),
        ("POINT(1)", "Expected a number at ')' in 'POINT(1)'"),
        ("POINT(1 2)x", "Too many tokens at 'x' in 'POINT(1 2)x'"),
        ("POINT(nan 1)", "point(s) with invalid coordinate(s)"),
        ("POLYGON(0 0,1 1)", "Expected '(' at '0' in 'POLYGON(0 0,1 1)'"),
        ("POLYGON(())", "too few points"),
        ("POLYGON((0 0,0 9,9 9,9 0),(0 1,9 2,2 4))", "disconnected interior"),
        ("POLYGON((0 0,0 9,9 9,9 0),(1 1,1 8,8 8,8 1),(2 2,2 3,3 3))", "nested interior rings"),
    ] {
        assert_eq!(relations_of(Surface::Flat, text, text), expected);
    }
}

#[test]
fn large_polygons_are_taken_up_to_the_limits() {
    let parse = |text: String| Shape::parse(text.as_bytes(), Surface::Flat);
    let circle = |count: usize| polygon((0..count).map(|step| (step as f64 * 6.0 / count as f64).sin_cos()));
    let shape = parse(circle(2000)).unwrap();
    assert_eq!(relations(&shape, &shape), "within contains intersects");
    assert!((2000..200_000).contains(&shape.work(&shape)));
    assert!((64_000..80_000).contains(&shape.bytes()));

    let too_many = format!("POLYGON(({}))", "0 0,".repeat(POINTS_MAX + 1));
    assert_eq!(parse(too_many).unwrap_err(), Error::TooLarge(POINTS_MAX, "points"));
    let too_many = format!("POLYGON({})", "(),".repeat(RINGS_MAX + 1));
    assert_eq!(parse(too_many).unwrap_err(), Error::TooLarge(RINGS_MAX, "rings"));
    let zigzag = polygon((0..5000).map(|step| (f64::from(step % 2) * 1e4 + f64::from(step), f64::from(step % 2))));
    assert!(matches!(parse(zigzag), Err(Error::TooLarge(..))));
}

/// A surface, and the corners of a polygon that it accepts. The test fails if a surface refuses nearly all of them.
fn valid_polygon() -> impl Strategy<Value = (Surface, Vec<(f64, f64)>)> {
    prop::sample::select(vec![Surface::Flat, Surface::Spherical]).prop_flat_map(|surface| {
        let corner = (-12..12, -5..=5).prop_map(|(x, y)| (f64::from(x) * 15.0, f64::from(y) * 15.0));
        let corners = prop::collection::vec(corner, 3..6).prop_filter("the polygon is refused", move |corners| {
            Shape::parse(polygon(corners.iter().copied()).as_bytes(), surface).is_ok()
        });
        (Just(surface), corners)
    })
}

proptest! {
    #[test]
    fn no_text_panics(text in "(POINT|POLYGON)(\\(|\\)|,| |-|1|0|90|180|e|e149|\\.|é){0,40}") {
        for surface in [Surface::Flat, Surface::Spherical] {
            relations_of(surface, &text, &text);
        }
    }

    #[test]
    fn a_polygon_holds_itself_and_touches_its_corners((surface, corners) in valid_polygon()) {
        let shape = Shape::parse(polygon(corners.iter().copied()).as_bytes(), surface).unwrap();
        prop_assert_eq!(relations(&shape, &shape), "within contains intersects");
        for (x, y) in corners {
            let corner = Shape::parse(format!("POINT({x} {y})").as_bytes(), surface).unwrap();
            prop_assert_eq!(relations(&corner, &shape), "intersects");
        }
    }
}
