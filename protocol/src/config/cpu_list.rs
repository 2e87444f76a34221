//! The value of `server-cpulist`: numbers and ranges with an optional step, as in `0-7:2,9`.

/// Linux's usual masks have no more processors.
const PROCESSORS_MAX: usize = 1024;

/// The processors of a list, in its order and each once. `None` if the text is no such list.
pub(super) fn parse_cpu_list(text: &[u8]) -> Option<Vec<usize>> {
    let number = |digits: &str| digits.trim().parse().ok().filter(|number| *number < PROCESSORS_MAX);
    let mut processors = Vec::new();
    for part in str::from_utf8(text).ok()?.split_terminator(',') {
        let (range, step) = part.split_once(':').unwrap_or((part, "1"));
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        let range = Some(number(first)?..=number(last)?).filter(|range| !range.is_empty())?;
        for processor in range.step_by(number(step).filter(|step| *step > 0)?) {
            if !processors.contains(&processor) {
                processors.push(processor);
            }
        }
    }
    Some(processors)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_has_numbers_ranges_and_steps() {
        assert_eq!(parse_cpu_list(b"9,0-7:2,1-2"), Some(vec![9, 0, 2, 4, 6, 1]));
        assert_eq!(parse_cpu_list(b""), Some(vec![]));
        for wrong in ["a", "3-1", "0-3:0", "1,,2", "-1", "0-99999999999"] {
            assert_eq!(parse_cpu_list(wrong.as_bytes()), None, "{wrong}");
        }
    }
}
