//! Why a text is no shape.

/// Why a text is no shape. Redis puts `Error querying geoshape index: ` before these texts in a query.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// The text is neither a POINT nor a POLYGON.
    #[error("unknown geometry type")]
    UnknownType,
    /// The text is not well-formed.
    #[error("{0}")]
    Syntax(String),
    /// A coordinate is no number, or beyond ±1e150.
    #[error("invalid geometry: Geometry has point(s) with invalid coordinate(s)")]
    Coordinate,
    /// A ring has fewer than three corners.
    #[error("invalid geometry: Geometry has too few points")]
    FewPoints,
    /// A ring turns back on itself.
    #[error("invalid geometry: Geometry has spikes")]
    Spike,
    /// A ring meets itself, or two rings cross or share a line.
    #[error("invalid geometry: Geometry has invalid self-intersections")]
    SelfIntersection,
    /// A hole is not in the polygon.
    #[error("invalid geometry: Geometry has interior rings defined outside the outer boundary")]
    HoleOutside,
    /// A hole is in another hole.
    #[error("invalid geometry: Geometry has nested interior rings")]
    NestedHoles,
    /// Holes cut the polygon apart.
    #[error("invalid geometry: Geometry has disconnected interior")]
    Disconnected,
    /// No single shortest way leads along an edge on the sphere.
    #[error("invalid geometry: Geometry has an edge between opposite points of the sphere")]
    Antipodes,
    /// The polygon passes a limit.
    #[error("Geometry has more than {0} {1}")]
    TooLarge(usize, &'static str),
}
