//! What the time of a data command grows with: the `effort` of its row, where `first_value` stands for [`Effort::FirstValue`].

/// What a command's time grows with, besides the number of its arguments. `storage/commands/src/effort` turns it into an estimate.
///
/// A *source* is a key that the command does not overwrite.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effort {
    /// Nothing else: each argument takes about constant or logarithmic time.
    Arguments,
    /// The command is long whatever its arguments are.
    Always,
    /// The keys of the database, unless the command walks them in steps.
    Keyspace,
    /// The keys that are removed, unless they are freed in the background.
    Flush,
    /// The bytes of its arguments, which are decoded.
    Payload,
    /// The value under argument 1.
    FirstValue,
    /// The values of all its sources, up to a `LIMIT`.
    AllSources,
    /// The value of its first source, up to a `LIMIT`.
    FirstSource,
    /// The smallest value of its sources, up to a `LIMIT`.
    SmallestSource,
    /// As many elements as argument 2 says.
    Count,
    /// As [`Effort::Count`], but a negative count allows repeats.
    Sample,
    /// As many elements of its first existing source as `COUNT` or `EXACTLY` says.
    CountOption,
    /// The bytes between arguments 2 and 3, or the whole string.
    StringRange,
    /// The bytes that are written or moved when a string grows.
    StringGrowth,
    /// The product of the lengths of two strings.
    StringProduct,
    /// The shrunk values under its arguments.
    Decompression,
    /// The bytes of its arguments, if they may be shrunk.
    Compression,
    /// The bytes before the wanted bit.
    BitSearch,
    /// The registers of a HyperLogLog for each argument.
    Registers,
    /// The elements between arguments 2 and 3.
    ListRange,
    /// The elements outside arguments 2 and 3.
    ListTrim,
    /// The elements before the last wanted match.
    ListSearch,
    /// The members between two ranks, scores or members.
    SortedRange,
    /// The members in the cells that cover an area.
    Area,
    /// The entries between two ids.
    StreamRange,
    /// The entries that XREAD or XREADGROUP delivers.
    StreamRead,
    /// The entries that are trimmed.
    StreamTrim,
    /// The entries that `FULL` lists.
    StreamInfo,
    /// The pending entries of a consumer group.
    Pending,
    /// The elements in ranges of indexes.
    ArrayRange,
    /// The elements of a ring whose size changes.
    ArrayRing,
    /// The bytes of its arguments, and what the value under argument 1 says: see `Extension::request_steps`.
    ByValue,
    /// The same for the values of all its keys.
    ByValues,
}
