//! Ends a workload that computes for ever or fills the memory, and knows the line that it has reached.

use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use mlua::{HookTriggers, Lua, VmState};

use crate::custom::report::{Failure, FailureKind};

const MEGABYTES_MAX: usize = 256;
const INSTRUCTIONS_MAX: u32 = 50_000_000;
pub const INSTRUCTIONS_PER_LOOK: u32 = 5000;
/// One instruction can take any time, as in a pattern that backtracks. Only real time ends that.
const SECONDS_MAX: u32 = 30;
/// How many frames are searched for the user's code.
const FRAMES_MAX: usize = 40;

/// What Lua has done since it last waited.
struct Stretch {
    /// The last line that is known to have run, as `file:line`.
    place: String,
    instructions: u32,
    /// `None` while no Lua runs.
    seconds: Option<u32>,
}

fn stretch() -> MutexGuard<'static, Stretch> {
    static STRETCH: Mutex<Stretch> = Mutex::new(Stretch { place: String::new(), instructions: 0, seconds: None });
    STRETCH.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Puts the limits on the state. The simulation must not have begun, because it allows no new thread.
#[allow(clippy::disallowed_methods, reason = "the watchdog is outside of the simulation")]
pub fn impose(lua: &Lua) -> mlua::Result<()> {
    std::thread::spawn(watch_real_time);
    lua.set_memory_limit(MEGABYTES_MAX << 20)?;
    lua.set_global_hook(HookTriggers::new().every_nth_instruction(INSTRUCTIONS_PER_LOOK), |lua, _| {
        place(lua, 1);
        let mut stretch = stretch();
        stretch.instructions += INSTRUCTIONS_PER_LOOK;
        if stretch.instructions > INSTRUCTIONS_MAX {
            Err(mlua::Error::runtime("endless"))
        } else {
            Ok(VmState::Continue)
        }
    })
}

#[allow(clippy::disallowed_methods, reason = "the simulation's thread is stuck, so only this one can end the process")]
fn watch_real_time() {
    loop {
        std::thread::sleep(Duration::from_secs(1));
        let mut stretch = stretch();
        stretch.seconds = stretch.seconds.map(|seconds| seconds + 1);
        if stretch.seconds > Some(SECONDS_MAX) {
            let text = endless(&stretch.place, &format!("{SECONDS_MAX} real seconds"));
            println!("{}", Failure { kind: FailureKind::Mistake, text });
            std::process::exit(FailureKind::Mistake.code().into());
        }
    }
}

fn endless(place: &str, spent: &str) -> String {
    format!(
        "{place}: an endless loop? {spent} have passed without a call or a sim.sleep, and nothing else runs meanwhile"
    )
}

/// The line of the user's code that runs now; level 2 is its caller. After a tail call, the last known line stands in.
pub fn place(lua: &Lua, level: usize) -> String {
    let place_of = |frame: &mlua::debug::Debug<'_>| {
        Some(format!("{}:{}", frame.source().source?.strip_prefix('@')?, frame.current_line()?))
    };
    let found = (0..FRAMES_MAX).map_while(|depth| lua.inspect_stack(depth, place_of)).flatten().take(level).last();
    let mut stretch = stretch();
    if let Some(found) = found {
        stretch.place = found;
    }
    stretch.place.clone()
}

/// Runs Lua from `place`, and moves that to where it stopped. An error is a mistake in the file.
pub fn within<T>(place: &mut String, run: impl FnOnce() -> mlua::Result<T>) -> Result<T, Failure> {
    *stretch() = Stretch { place: place.clone(), instructions: 0, seconds: Some(0) };
    let result = run();
    let mut stretch = stretch();
    stretch.seconds = None;
    place.clone_from(&stretch.place);
    result.map_err(|error| Failure { kind: FailureKind::Mistake, text: explain(&error, &stretch) })
}

fn explain(error: &mlua::Error, Stretch { place, instructions, .. }: &Stretch) -> String {
    let text = error.to_string();
    let text = text.split("\nstack traceback:").next().unwrap_or_default().trim_start_matches("runtime error: ");
    if *instructions > INSTRUCTIONS_MAX {
        return endless(place, &format!("{} million instructions", INSTRUCTIONS_MAX / 1_000_000));
    }
    if text.ends_with("not enough memory") {
        return format!("{place}: here or soon after, the workload needs more than {MEGABYTES_MAX} MB of memory");
    }
    if text.contains("attempt to yield across") {
        return format!("{place}: nothing can wait inside an iterator, a metamethod, table.sort or string.gsub");
    }
    match text.split_once(": ") {
        Some((origin, rest)) if origin.starts_with(super::OWN_CODE) => format!("{place}: here or soon after: {rest}"),
        Some((origin, _)) if origin.contains(':') => text.to_owned(),
        _ => format!("{place}: here or soon after: {text}"),
    }
}
