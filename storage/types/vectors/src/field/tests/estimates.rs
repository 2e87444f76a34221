//! Graphs that are walked by estimates, against FLAT.

use super::*;

const LONG: usize = 256;
const DOCUMENTS: u32 = 150;

/// A point of a space of few dimensions, scaled and then moved away from the origin.
fn point(format: Format, seed: u32, (scale, offset): (f64, f64)) -> Vector {
    let few = Numbers(seed.into()).vector(4);
    format.parse_numbers(&(0..LONG).map(|at| offset + scale * f64::from(few[at % 4])).collect::<Vec<_>>()).unwrap()
}

fn filled(format: Format, algorithm: Algorithm, spread: (f64, f64)) -> FieldIndex {
    let mut index = FieldIndex::new(format, algorithm).unwrap();
    for document in 0..DOCUMENTS {
        let seeds = [document, document + 1000].into_iter().take(if document % 10 == 0 { 2 } else { 1 });
        index.insert(document, &seeds.map(|seed| point(format, seed, spread)).collect::<Vec<_>>(), document.into());
    }
    index
}

#[test]
fn hits_are_exact_also_where_the_upper_halves_tell_nothing() {
    let usual = Metric::ALL.map(|metric| (metric, (1.0, 0.0)));
    for (metric, spread) in usual.into_iter().chain([(Metric::L2, (0.01, 1000.0))]) {
        let format = Format::new(ElementType::Float32, metric, LONG).unwrap();
        let algorithm = Algorithm::Hnsw(Hnsw { m: 4, ef_construction: 8, ef_runtime: 12, epsilon: 0.01 });
        let [mut graph, mut flat] = [algorithm, Algorithm::Flat].map(|algorithm| filled(format, algorithm, spread));
        link_all(&mut graph);
        for index in [&mut graph, &mut flat] {
            index.insert(DOCUMENTS, &[point(format, 5000, spread)], 0);
        }
        assert!(graph.layout.probe(&point(format, 0, spread)).is_some() && graph.digest(10) == flat.digest(10));
        let mut missed = 0;
        for query in (5000..5010).map(|seed| point(format, seed, spread)) {
            let [found, truth] = [&graph, &flat].map(|index| nearest(index, &query, 3, None));
            assert!(found.iter().all(|hit| Some(hit.distance) == flat.distance_to(hit.document, &query)));
            assert_eq!(nearest(&graph, &query, 3, Some(usize::MAX)), truth);
            missed += truth.iter().filter(|hit| !found.contains(hit)).count();
            let near = graph.within(&query, truth[2].distance, None, &|_| true, &mut |_| true).unwrap();
            assert_eq!(near, truth, "{metric:?}");
        }
        assert!(missed <= 1, "{metric:?} {spread:?} {missed}");
    }
}

/// All elements of a vector are equal, so their errors add up.
#[test]
fn no_distance_is_below_the_least_of_its_estimate() {
    let mut numbers = Numbers(1);
    for metric in Metric::ALL {
        let format = Format::new(ElementType::Float32, metric, LONG).unwrap();
        let (layout, mut estimates) = (layout::Layout::new(format, true), 0);
        for _ in 0..300 {
            let [a, b] = [(); 2].map(|()| format.parse_numbers(&[numbers.vector(1)[0].into(); LONG]).unwrap());
            let Some(estimate) = layout.estimate(layout.probe(&a).unwrap(), &layout.row_of(&b).front) else { continue };
            assert!(estimate.least <= format.distance(&a, &b));
            estimates += 1;
        }
        assert!(estimates > 100, "{metric:?}");
    }
}
