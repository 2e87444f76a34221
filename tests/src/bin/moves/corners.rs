//! Writes to documents and series that the grammar leaves out, because only a replay gives them Redis's result.

use simurgh_tests::random::TestRandom;

/// What the keys of [`doubtful`] begin with.
pub const DOUBTFUL: &str = "{doubtful}";
const AGGREGATORS: [&str; 9] = ["sum", "min", "range", "avg", "count", "first", "last", "std.s", "twa"];

/// Floats of many digits, and removals of members, which move others.
pub fn documents(seed: u64) -> Vec<String> {
    let random = &mut TestRandom::new(seed);
    let key = format!("members{}", seed % 2);
    let count = if random.one_in(2) { 12 } else { 400 };
    let members = Vec::from_iter((0..count).map(|index| format!(r#""{}":{}"#, member_name(index), float(random))));
    let members = members.join(",");
    let mut lines = vec![format!(r#"JSON.SET {key} $ {{"list":[],{members},"inner":{{{members}}},"n":0.5}}"#)];
    for _ in 0..12 {
        let [one, two, three] = [(); 3].map(|()| member_name(random.below(count)));
        let float = float(random);
        lines.push(match random.below(6) {
            0 => format!(r#"JSON.DEL {key} $..["{one}"]"#),
            1 if one != two && two != three && one != three => {
                format!(r#"JSON.DEL {key} $["{one}","{two}","{three}"]"#)
            }
            2 => format!(r#"JSON.MERGE {key} $ {{"{one}":null,"inner":{{"{two}":null}},"x{three}":{float}}}"#),
            3 => format!("JSON.ARRAPPEND {key} $.list {float}"),
            4 => format!("JSON.NUMINCRBY {key} $.n {float}"),
            _ => format!(r#"JSON.MSET {key} $["{one}"] {float}"#),
        });
    }
    lines
}

/// Redis removes names that look like indexes in another order. No name begins with another, which would put a removal in doubt.
fn member_name(index: u64) -> String {
    if index.is_multiple_of(3) { (100 + index).to_string() } else { format!("m{index:03}") }
}

fn float(random: &mut TestRandom) -> String {
    let [whole, fraction] = [(); 2].map(|()| random.below(1 << 40) >> random.below(30));
    let exponent = random.pick(&["", "", "e12", "E-7", "e-320", "e+250"]);
    format!("{}{whole}.{fraction}{exponent}", random.pick(&["", "-"]))
}

/// A rule whose first sample is late, a label named like an option, NaN, and a retention that no lost sample comes back into.
/// Each half of a history goes on with the rule of the other, so a snapshot lies between the late sample and the next.
pub fn series(seed: u64) -> Vec<String> {
    let random = &mut TestRandom::new(seed);
    let own = format!("{{late}}{}", seed % 2);
    let next = 29 + random.below(20);
    vec![
        format!("TS.MADD {{late}}0 {next} 8 {{late}}0 70 1"),
        format!("TS.CREATE {own} DUPLICATE_POLICY LAST"),
        format!("TS.MADD {own} 1 1 {own} 28 2"),
        format!("TS.CREATE {own}:rule"),
        format!("TS.CREATERULE {own} {own}:rule AGGREGATION {} 10", random.pick(&AGGREGATORS)),
        format!("TS.ADD {own} {} 4", 20 + random.below(9)),
        format!("TS.INCRBY {own}:label 1 LABELS a b TIMESTAMP 5"),
        format!("TS.CREATE {own}:nan RETENTION 50"),
        format!("TS.INCRBY {own}:nan inf TIMESTAMP 1000"),
        format!("TS.DECRBY {own}:nan inf TIMESTAMP 1000"),
        format!("TS.DECRBY {own}:nan inf TIMESTAMP 1010"),
        format!("TS.INCRBY {own}:nan 1 TIMESTAMP 1020"),
        format!("TS.ALTER {own}:nan RETENTION 500"),
        format!("TS.ADD {own}:nan 1030 1"),
        format!("TS.DEL {own}:nan 1025 1035"),
    ]
}

/// Late samples, deletions, NaN and changes of the retention, in a series with a rule and in one without.
pub fn doubtful(seed: u64) -> Vec<String> {
    let random = &mut TestRandom::new(seed);
    let mut lines = vec![
        format!("TS.CREATE {DOUBTFUL}"),
        format!("TS.MADD {DOUBTFUL} 0 1 {DOUBTFUL} 28 1"),
        format!("TS.CREATE {DOUBTFUL}:rule"),
        format!("TS.CREATERULE {DOUBTFUL} {DOUBTFUL}:rule AGGREGATION {} 10", random.pick(&["sum", "min", "twa"])),
        format!("TS.CREATE {DOUBTFUL}:short RETENTION 15"),
    ];
    for value in 0..12 {
        let time = 1 + random.below(50);
        let key = format!("{DOUBTFUL}{}", random.pick(&["", ":short"]));
        lines.push(match random.below(12) {
            0..3 => format!("TS.DEL {key} {time} {}", time + random.below(15)),
            3 => format!("TS.ALTER {DOUBTFUL}:short RETENTION {time}"),
            4 => format!("TS.INCRBY {key} {} TIMESTAMP {}", random.pick(&["inf", "-inf"]), time + 20),
            _ => format!("TS.ADD {key} {time} {value}"),
        });
    }
    lines
}
