//! Mutated and misbehaving guests neither end the server nor leave half of a change.
//!
//! `GUESTS` sets their number. With `--nocapture` the test prints the longest time that a request took in the server.

use super::fixture::{IMPORTS, WRITE, example_file, guest, load, server_with, wasm_library};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, ask_ok};
use simurgh_tests::resp::RespValue;

struct Dice(u64);

impl Dice {
    fn below(&mut self, bound: usize) -> usize {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        (self.0 >> 33) as usize % bound
    }

    fn pick<T: Copy>(&mut self, all: &[T]) -> T {
        all[self.below(all.len())]
    }
}

/// A call of an import with arguments near its limits.
fn import_call(dice: &mut Dice) -> String {
    let (name, parameters, result) = dice.pick(IMPORTS);
    let mut arguments = String::new();
    for (index, kind) in parameters.split_whitespace().enumerate() {
        // Most calls on values name the right type and key, so that they get further.
        let is_plausible = name.starts_with("value") && index < 3 && dice.below(10) > 0;
        let number = if is_plausible {
            index as i64 % 2
        } else {
            dice.pick(&[0, 0, 0, 1, 4, 6, 17, 60_000, 65_536, 16_000_000, -1])
        };
        arguments += &format!("({kind}.const {number})");
    }
    if result.is_empty() { format!("(call ${name} {arguments})") } else { format!("(drop (call ${name} {arguments}))") }
}

fn misbehaving(dice: &mut Dice) -> Vec<u8> {
    const HARM: [&str; 5] = [
        "(drop (memory.grow (i32.const 250)))",
        "(memory.fill (i32.const 100) (i32.const 1) (i32.sub (i32.shl (memory.size) (i32.const 16)) (i32.const 100)))",
        "(call $run (i32.const 0))",
        "(drop (i32.load (i32.const -1)))",
        "(unreachable)",
    ];
    let steps = 1 + dice.below(3);
    let body: String =
        (0..steps).map(|_| if dice.below(6) == 0 { dice.pick(&HARM).to_owned() } else { import_call(dice) }).collect();
    let body = if dice.below(8) == 0 { format!("(loop {body} (br 0))") } else { body };
    guest(&format!("{WRITE} {body} (call $reply_null)"))
}

/// An example with a few changed bytes. Its code is at the front.
fn mutated(dice: &mut Dice, module: &[u8]) -> Vec<u8> {
    let mut module = module.to_vec();
    for _ in 0..=dice.below(2) {
        let span = dice.pick(&[module.len() / 5, module.len()]);
        let at = dice.below(span);
        module[at] ^= 1 << dice.below(8);
    }
    wasm_library("t", &module)
}

/// The longest time in the slow log, in microseconds.
fn longest_us(client: &mut TestClient) -> i64 {
    let RespValue::Array(entries) = client.ask(&["SLOWLOG", "GET", "-1"]).unwrap() else { panic!("an array") };
    let time_of = |entry: &RespValue| match entry {
        RespValue::Array(parts) if let RespValue::Integer(micros) = parts[2] => micros,
        other => panic!("{other:?}"),
    };
    entries.iter().map(time_of).max().unwrap_or(0)
}

#[test]
#[cfg_attr(not(feature = "wasm"), ignore = "needs WebAssembly")]
fn no_guest_ends_the_server_or_leaves_half_a_change() {
    const OPTIONS: &str = "--loglevel warning --slowlog-log-slower-than 5000 --slowlog-max-len 100000";
    let count: usize = std::env::var("GUESTS").map_or(600, |count| count.parse().expect("a number"));
    let modules = ["limiter", "histogram"].map(|name| example_file(name, "wasm"));
    let (mut _server, mut client) = server_with(OPTIONS);
    let (mut dice, mut longest, mut failed, mut succeeded) = (Dice(1), 0, 0, 0);
    for number in 0..count {
        let (library, request) = match number % 4 {
            0 => (mutated(&mut dice, &modules[0]), "LIMIT.TAKE k 5 9000000"),
            1 => (mutated(&mut dice, &modules[1]), "HIST.ADD k 1 2000 x"),
            _ => (misbehaving(&mut dice), "T.RUN k other"),
        };
        let loaded = load(&mut client, &library);
        if loaded.contains("different declarations") {
            longest = longest.max(longest_us(&mut client));
            (_server, client) = server_with(OPTIONS);
        }
        if loaded != "t" {
            continue;
        }
        ask_ok(&mut client, "DEL k");
        for _ in 0..2 {
            let before = ask(&mut client, "DEBUG DIGEST-VALUE k");
            if let RespValue::Error(_) = client.ask(&request.split(' ').collect::<Vec<_>>()).expect("the server lives")
            {
                assert_eq!(ask(&mut client, "DEBUG DIGEST-VALUE k"), before, "guest {number}");
                failed += 1;
            } else {
                succeeded += 1;
            }
        }
    }
    assert_eq!(ask(&mut client, "DEBUG AUDIT"), "OK");
    assert!(failed > count / 4 && succeeded > count / 8, "{failed} runs failed and {succeeded} succeeded");
    longest = longest.max(longest_us(&mut client));
    println!("{count} guests: {failed} runs failed, {succeeded} succeeded, the longest request took {longest} µs");
}
