//! Write a plug-in for Simurgh in Rust, without unsafe code. docs/applications/plugins.md is the guide.
//!
//! A plug-in lists its commands and types in [`plugin!`]. A command reads its [arguments](argument), works on [values](ValueType), and
//! gives exactly one [reply]. An error or a panic ends the command, and its values stay as they were.

mod imports;
pub mod reply;

/// The text of an error reply, which begins with its code: `ERR the cost is too high`.
pub type Error = &'static str;

/// A command of the plug-in.
#[derive(Debug)]
pub struct Command {
    /// Two words with a dot, such as `limit.take`.
    pub name: &'static str,
    /// The number of words of a request, with the name. A negative number means at least so many.
    pub arity: i32,
    /// How many of the first arguments are keys.
    pub keys: u32,
    /// What it may do to its keys.
    pub access: Access,
    /// One sentence for COMMAND DOCS.
    pub description: &'static str,
    /// Runs it. It must not begin its reply before it returns an error.
    pub run: fn() -> Result<(), Error>,
}

/// What a command may do to its keys.
#[derive(Clone, Copy, Debug)]
pub enum Access {
    /// It writes, and is refused while memory is full.
    Write = 0,
    /// It only reads, so replicas run it too.
    Read = 1,
    /// It writes, also while memory is full.
    WriteWhenFull = 2,
}

/// A type of the plug-in. Its values are bytes that the server keeps, and a missing key is an empty value.
///
/// `key` is the index of a key among the arguments. A key of another type ends the command with WRONGTYPE.
#[derive(Clone, Copy, Debug)]
pub struct ValueType(pub &'static str);

impl ValueType {
    /// The value's length in bytes.
    pub fn length(self, key: usize) -> usize {
        imports::value_length(self.0.as_ptr(), self.0.len(), key)
    }

    /// Fills the front of `into` from `offset` on. Returns the number of bytes that were there.
    pub fn read(self, key: usize, offset: usize, into: &mut [u8]) -> usize {
        // SAFETY: the server writes at most `into.len()` bytes.
        unsafe { imports::value_read(self.0.as_ptr(), self.0.len(), key, offset, into.as_mut_ptr(), into.len()) }
    }

    /// The whole value.
    pub fn read_all(self, key: usize) -> Vec<u8> {
        let mut bytes = vec![0; self.length(key)];
        self.read(key, 0, &mut bytes);
        bytes
    }

    /// Writes at `offset`. A shorter value grows with zeros.
    pub fn write(self, key: usize, offset: usize, bytes: &[u8]) {
        imports::value_write(self.0.as_ptr(), self.0.len(), key, offset, bytes.as_ptr(), bytes.len());
    }

    /// Cuts the value, or adds zeros. A length of 0 deletes the key.
    pub fn resize(self, key: usize, length: usize) {
        imports::value_resize(self.0.as_ptr(), self.0.len(), key, length);
    }

    /// Sets the key's expiry in Unix milliseconds. 0 removes it.
    pub fn expire_at(self, key: usize, at_ms: i64) {
        imports::value_expire_at(self.0.as_ptr(), self.0.len(), key, at_ms);
    }
}

/// The number of arguments, with the keys.
pub fn argument_count() -> usize {
    imports::argument_count()
}

/// Copies as much of an argument as fits. Returns its whole length.
fn read_argument(index: usize, into: &mut [u8]) -> usize {
    // SAFETY: the server writes at most `into.len()` bytes.
    unsafe { imports::argument(index, into.as_mut_ptr(), into.len()) }
}

/// An argument. The first key is argument 0.
pub fn argument(index: usize) -> Vec<u8> {
    let mut bytes = vec![0; read_argument(index, &mut [])];
    read_argument(index, &mut bytes);
    bytes
}

/// An argument that is a whole number of 1 to 15 digits, without a sign.
pub fn number(index: usize) -> Option<i64> {
    let mut digits = [0; 15];
    let length = read_argument(index, &mut digits);
    let add = |sum: i64, digit: &u8| digit.is_ascii_digit().then(|| sum * 10 + i64::from(digit - b'0'));
    digits.get(..length).filter(|digits| !digits.is_empty())?.iter().try_fold(0, add)
}

/// The Unix time in microseconds. It stands still during a command.
pub fn now_us() -> i64 {
    imports::now_us()
}

/// A random number, which is not fit for secrets.
pub fn random() -> u64 {
    imports::random()
}

/// Writes a line into the server's log.
pub fn log(text: &str) {
    imports::log(text.as_ptr(), text.len());
}

/// Runs a command on the declared keys, with the caller's permissions. Returns its reply in RESP2, which may be an error.
pub fn call(words: &[&[u8]]) -> Vec<u8> {
    words.iter().for_each(|word| imports::call_push(word.as_ptr(), word.len()));
    let mut reply = vec![0; imports::call()];
    // SAFETY: the server writes at most `reply.len()` bytes.
    unsafe { imports::call_reply(reply.as_mut_ptr(), reply.len()) };
    reply
}

/// Exports a plug-in: `plugin!(commands: [TAKE], types: [BUCKET]);`.
#[macro_export]
macro_rules! plugin {
    (commands: [$($command:expr),+ $(,)?], types: [$($value_type:expr),* $(,)?] $(,)?) => {
        const _: () = {
            const COMMANDS: &[$crate::Command] = &[$($command),+];

            #[unsafe(no_mangle)]
            extern "C" fn simurgh_load() {
                $crate::declare(COMMANDS, &[$($value_type),*]);
            }

            #[unsafe(no_mangle)]
            extern "C" fn simurgh_run(number: usize) {
                if let Err(text) = (COMMANDS[number].run)() {
                    $crate::reply::error(text);
                }
            }
        };
    };
}

#[doc(hidden)]
pub fn declare(commands: &[Command], types: &[ValueType]) {
    for Command { name, arity, keys, access, description, .. } in commands {
        let flags = *access as u32;
        imports::declare_command(
            name.as_ptr(),
            name.len(),
            *arity,
            *keys,
            flags,
            description.as_ptr(),
            description.len(),
        );
    }
    types.iter().for_each(|ValueType(name)| imports::declare_type(name.as_ptr(), name.len()));
}
