//! Random changes of small and large documents, beside the same changes of a `serde_json` value.

use crate::keyspace::Keyspace;
use crate::stored::{freeze, load, save};
use proptest::prelude::*;
use proptest::test_runner::{Config, RngSeed};
use serde_json::{Value, json};

/// The same cases in every run.
pub fn seeded(cases: u32) -> Config {
    Config { cases, rng_seed: RngSeed::Fixed(52), failure_persistence: None, ..Config::default() }
}

/// Large values are drawn from one seed, which is much quicker than a strategy for each part.
struct Dice(u64);

impl Dice {
    fn bits(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed ^ mixed >> 31
    }

    fn below(&mut self, end: usize) -> usize {
        self.bits() as usize % end
    }

    fn float(&mut self, kind: usize) -> Value {
        let digits = self.bits() as i32;
        json!(
            [
                f64::from(digits % 9999) / 1e3,
                (digits as f32 / 7.0).into(),
                f64::from(digits) / 1e9,
                f64::from(digits) / 7.0
            ][kind]
        )
    }

    fn name(&mut self) -> String {
        format!("{}{}", "n".repeat(if self.below(300) == 0 { 250 + self.below(900) } else { 1 }), self.below(2000))
    }

    fn scalar(&mut self) -> Value {
        match self.below(8) {
            0 => [json!(null), json!(true), json!(false), json!(u64::MAX), json!(-0.0)][self.below(5)].clone(),
            1 | 2 => json!(self.bits() as i64 >> self.below(64)),
            3 => json!(f64::from_bits(self.bits())),
            4 if self.below(40) == 0 => json!("\"é".repeat(self.below(1600))),
            _ => json!("s".repeat(self.below(140))),
        }
    }

    fn value(&mut self, depth: usize, large_one_in: usize) -> Value {
        let is_large = self.below(large_one_in) == 0;
        let (count, inner_one_in) = if is_large { (self.below(700), 2000) } else { (self.below(4), large_one_in) };
        match if is_large { 1 + self.below(3) } else { self.below(8) } {
            1 => {
                let kind = self.below(4);
                (0..3 * count).map(|_| self.float(kind)).collect()
            }
            2 if depth > 0 => (0..count).map(|_| self.value(depth - 1, inner_one_in)).collect(),
            3 if depth > 0 => (0..count).map(|_| (self.name(), self.value(depth - 1, inner_one_in))).collect(),
            _ => self.scalar(),
        }
    }

    /// Walks down to some value, and writes its path.
    fn descend<'a>(&mut self, value: &'a mut Value, path: &mut String) -> &'a mut Value {
        let count = value.as_array().map(Vec::len).or(value.as_object().map(|members| members.len())).unwrap_or(0);
        if count == 0 || (path.len() > 1 && self.below(3) > 0) {
            return value;
        }
        let position = self.below(count);
        let (step, child) = match value {
            Value::Object(members) => {
                members.iter_mut().nth(position).map(|(name, child)| (format!(".{name}"), child)).unwrap()
            }
            array @ (Value::Array(_) | Value::Null | Value::Bool(_) | Value::Number(_) | Value::String(_)) => {
                (format!("[{position}]"), &mut array[position])
            }
        };
        path.push_str(&step);
        self.descend(child, path)
    }
}

/// Changes the model, and returns the words of the same change, without the key.
fn change(dice: &mut Dice, target: &mut Value, path: &str) -> Vec<String> {
    let new = dice.value(2, 60);
    if let Some(array) = target.as_array_mut().filter(|array| !array.is_empty()) {
        return change_array(dice, array, path, new);
    }
    if target.is_object() {
        return change_object(dice, target, path, new);
    }
    if let (Value::String(string), Value::String(more)) = (&mut *target, &new) {
        string.push_str(more);
        return vec!["STRAPPEND".into(), path.into(), new.to_string()];
    }
    *target = new;
    vec!["SET".into(), path.into(), target.to_string()]
}

fn change_array(dice: &mut Dice, array: &mut Vec<Value>, path: &str, new: Value) -> Vec<String> {
    let (at, other) = (dice.below(array.len()), dice.below(array.len()));
    let words = match dice.below(40) {
        0 => {
            *array = array.get(at..=other).unwrap_or_default().to_vec();
            format!("ARRTRIM {path} {at} {other}")
        }
        1 => {
            array.drain(at..other.clamp(at, at + 100));
            format!("DEL {path}[{at}:{}]", other.clamp(at, at + 100))
        }
        2..12 => {
            array.remove(at);
            format!("ARRPOP {path} {at}")
        }
        12..22 => {
            array.push(if array[at].is_f64() { array[at].clone() } else { new });
            format!("ARRAPPEND {path} {}", array[array.len() - 1])
        }
        _ => {
            let copies = if dice.below(20) == 0 && !new.is_array() && !new.is_object() { 60 } else { 1 };
            array.splice(at..at, vec![new.clone(); copies]);
            format!("ARRINSERT {path} {at}{}", format!(" {new}").repeat(copies))
        }
    };
    words.split(' ').map(String::from).collect()
}

fn change_object(dice: &mut Dice, object: &mut Value, path: &str, new: Value) -> Vec<String> {
    let name = dice.name();
    if dice.below(2) == 0 {
        object[&name] = new;
        return vec!["SET".into(), format!("{path}.{name}"), object[&name].to_string()];
    }
    let removed = if dice.below(10) == 0 { 200 } else { 1 };
    let names = object.as_object().unwrap().keys().skip(dice.below(3)).take(removed);
    let patch: Value = names.map(|name| (name.clone(), Value::Null)).chain([(name, new)]).collect();
    merge(object, &patch);
    vec!["MERGE".into(), path.into(), patch.to_string()]
}

fn merge(target: &mut Value, patch: &Value) {
    let Some(members) = patch.as_object() else { return *target = patch.clone() };
    if !target.is_object() {
        *target = json!({});
    }
    for (name, patch) in members {
        if patch.is_null() {
            target.as_object_mut().unwrap().remove(name);
        } else {
            merge(&mut target[name], patch);
        }
    }
}

fn parsed(text: &str) -> Value {
    serde_json::from_str(text).unwrap()
}

proptest! {
    #![proptest_config(seeded(8))]

    #[test]
    fn changes_agree_with_the_model_and_leave_a_frozen_copy_alone(seed: u64) {
        let mut dice = Dice(seed);
        let mut model = json!([dice.value(2, 1), dice.value(2, 1), dice.value(2, 4)]);
        let (first, mut keyspace) = (model.clone(), Keyspace::with(&model.to_string()));
        let frozen = freeze(&keyspace);
        for _ in 0..300 {
            let mut path = String::from("$");
            let target = dice.descend(&mut model, &mut path);
            let mut words = change(&mut dice, target, &path);
            words.splice(..1, [format!("JSON.{}", words[0]), "k".into()]);
            prop_assert_ne!(keyspace.run(&words)[0], b'-');
        }
        prop_assert!(parsed(&load(&save(freeze(&keyspace))).unwrap()) == model);
        prop_assert!(parsed(&load(&save(frozen)).unwrap()) == first);
    }

    #[test]
    fn a_large_object_moves_its_last_member_into_each_gap(seed: u64) {
        let (mut dice, mut keyspace) = (Dice(seed), Keyspace::with(r#"{"first":0}"#));
        let mut members: Vec<(String, String)> = Vec::new();
        for turn in 0..900 {
            let name = if dice.below(900) < turn && !members.is_empty() { members[dice.below(members.len())].0.clone() } else { dice.name() };
            let value = dice.scalar().to_string();
            match members.iter().position(|(known, _)| *known == name) {
                Some(position) if dice.below(3) > 0 => {
                    prop_assert_eq!(keyspace.get(&name).replace("e+", "e"), members.swap_remove(position).1.replace("e+", "e"));
                    keyspace.run(&["JSON.DEL", "k", &name]);
                    continue;
                }
                Some(position) => members[position].1.clone_from(&value),
                None => members.push((name.clone(), value.clone())),
            }
            keyspace.run(&["JSON.SET", "k", &name, &value]);
        }
        let text: String = members.iter().map(|(name, value)| format!(",\"{name}\":{value}")).collect();
        let expected = format!("{{\"first\":0{text}}}").replace("e+", "e");
        prop_assert!(keyspace.get(".") == expected);
    }
}

#[test]
fn a_large_object_drops_repeated_names() {
    let members = |value: &str| (0..900).map(|index| format!("\"n{index}\":{value}")).collect::<Vec<_>>().join(",");
    let long = format!("\"{}\"", "x".repeat(5000));
    let mut keyspace =
        Keyspace::with(&format!(r#"{{"a":{long},{},"a":1,"b":0,{},"b":{long}}}"#, members("1"), members("2")));
    assert!(keyspace.get(".") == format!(r#"{{"a":1,{},"b":{long}}}"#, members("2")));
    assert_eq!(keyspace.get("n899"), "2");
}
