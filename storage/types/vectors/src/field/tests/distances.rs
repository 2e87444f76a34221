//! Reading vectors, and their distances.

use super::*;

fn distance(element: ElementType, metric: Metric, a: &[f64], b: &[f64]) -> f64 {
    let format = Format::new(element, metric, a.len()).unwrap();
    format.distance(&format.parse_numbers(a).unwrap(), &format.parse_numbers(b).unwrap())
}

/// From RediSearch 2.10.5, which prints twelve digits: L2, IP and COSINE, then the COSINE of the first vector with itself.
#[test]
fn distances_are_the_recorded_ones() {
    let (a, b) = ([1.0, 2.0, 3.0], [0.1, 0.2, 0.7]);
    // The recorded blob of brain floats was cut, not rounded.
    let cut = b.map(|x| f64::from(f32::from_bits((x as f32).to_bits() & 0xffff_0000)));
    for (element, b, recorded) in [
        (ElementType::Float32, b, [9.34000015259, -1.59999990463, 0.0543891787529, 1.19209289551e-07]),
        (ElementType::Float64, b, [9.34, -1.6, 0.0543891423107, 0.0]),
        (ElementType::Float16, b, [9.33932113647, -1.60046386719, 0.0544472336769, -0.000152826309204]),
        (ElementType::BFloat16, cut, [9.34711074829, -1.595703125, 0.0551471710205, 0.000759124755859]),
    ] {
        let [l2, ip, cosine] = Metric::ALL.map(|metric| distance(element, metric, &a, &b));
        let ours = [l2, ip, cosine, distance(element, Metric::Cosine, &a, &a)];
        assert_eq!(ours.map(|x| format!("{x:.11e}")), recorded.map(|x| format!("{x:.11e}")), "{element:?}");
    }
}

#[test]
fn every_type_and_length_agrees_with_plain_arithmetic() {
    let mut numbers = Numbers(1);
    for (element, length) in ElementType::ALL.into_iter().flat_map(|element| [1, 8, 13, 32, 75].map(|n| (element, n))) {
        let lowest = if element == ElementType::Uint8 { 1.0 } else { -100.0 };
        let [a, b] = [(); 2].map(|()| (0..length).map(|_| (numbers.next() % 200) as f64 + lowest).collect::<Vec<_>>());
        let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
        let [l2, ip, cosine] = Metric::ALL.map(|metric| distance(element, metric, &a, &b));
        assert_eq!([l2, ip], [dot(&a, &a) + dot(&b, &b) - 2.0 * dot(&a, &b), 1.0 - dot(&a, &b)], "{element:?}");
        assert!((1.0 - dot(&a, &b) / (dot(&a, &a) * dot(&b, &b)).sqrt() - cosine).abs() < 0.01, "{element:?}");
        assert!(distance(element, Metric::Cosine, &a, &vec![0.0; length]).is_nan());
    }
}

#[test]
fn distances_have_a_total_order() {
    let ranks = [f64::NEG_INFINITY, -1.0, 0.0, 1e-300, f64::INFINITY, f64::NAN].map(rank_of);
    assert!(ranks.is_sorted_by(|a, b| a < b));
    assert_eq!([-0.0, -f64::NAN].map(rank_of), [ranks[2], ranks[5]]);
}

#[test]
fn wrong_vectors_and_parameters_are_refused() {
    let format = Format::new(ElementType::Int8, Metric::Cosine, 2).unwrap();
    assert_eq!(format.parse_blob(&[0x80, 1]), format.parse_numbers(&[-128.0, 1.0]));
    assert_eq!(format.parse_blob(&[1]), Err(VectorError::BlobSize { given: 1, expected: 2 }));
    assert_eq!(format.parse_numbers(&[1.0]), Err(VectorError::Dimension { given: 1, expected: 2 }));
    for number in [128.0, 0.5, f64::NAN] {
        assert_eq!(format.parse_numbers(&[1.0, number]), Err(VectorError::Element(1)));
    }
    for dimension in [0, DIMENSION_MAX + 1] {
        assert_eq!(Format::new(ElementType::Int8, Metric::L2, dimension), Err(ParameterError("DIM")));
    }
    let usual = Hnsw::default();
    for (hnsw, name) in [
        (Hnsw { m: M_MAX + 1, ..usual }, "M"),
        (Hnsw { ef_construction: 0, ..usual }, "EF_CONSTRUCTION"),
        (Hnsw { ef_runtime: 0, ..usual }, "EF_RUNTIME"),
        (Hnsw { epsilon: f64::NAN, ..usual }, "EPSILON"),
    ] {
        assert_eq!(FieldIndex::new(format, Algorithm::Hnsw(hnsw)).err(), Some(ParameterError(name)));
    }
}
