//! Finished rows, and their replies.

use std::collections::BTreeMap;
use std::mem;
use std::ops::Range;

use simurgh_protocol::Reply;
use simurgh_protocol::resp::Protocol;

use crate::budget::Budget;
use crate::error::Result;
use crate::value::{Format, Text, Value, bytes_of};

/// The names of a row's columns.
#[derive(Debug, Clone, Default)]
pub(crate) struct Layout {
    /// A reply leaves out the columns without a name.
    names: Vec<Option<Text>>,
    columns: BTreeMap<Text, usize>,
    /// The column with the map of `LOAD *`.
    pub(crate) all_fields: Option<usize>,
    name_bytes: usize,
}

impl Layout {
    pub(crate) fn column(&self, name: &[u8]) -> Option<usize> {
        self.columns.get(name).copied()
    }

    pub(crate) fn add(&mut self, name: Option<Text>) -> usize {
        let column = self.names.len();
        if let Some(name) = &name {
            self.columns.insert(name.clone(), column);
            self.name_bytes += size_of::<Text>() + name.heap_bytes();
        }
        self.names.push(name);
        column
    }
}

/// The result of a pipeline.
#[derive(Debug, Clone)]
pub struct Rows {
    layout: Layout,
    /// The rows, one after the other.
    cells: Vec<Value>,
    count: usize,
    bytes: usize,
    pub(crate) total: usize,
    /// If its pipeline is [streaming](crate::Pipeline::is_streaming): the rows that LIMIT skips.
    streamed_after: Option<usize>,
}

impl Rows {
    pub(crate) fn new(layout: Layout, streamed_after: Option<usize>) -> Self {
        let bytes = size_of::<Self>() + 2 * layout.name_bytes;
        Self { layout, cells: Vec::new(), count: 0, bytes, total: 0, streamed_after }
    }

    pub(crate) fn add(&mut self, row: &mut [Value], budget: &mut Budget<'_>) -> Result<()> {
        let row = &mut row[..self.layout.names.len()];
        let bytes = bytes_of(row);
        budget.keep(bytes)?;
        self.cells.extend(row.iter_mut().map(mem::take));
        self.count += 1;
        self.bytes += bytes;
        Ok(())
    }

    /// Takes the rows and the total of `other`, which the same pipeline has made.
    pub(crate) fn append(&mut self, other: &mut Self) {
        let bytes = bytes_of(&other.cells);
        other.bytes -= bytes;
        self.bytes += bytes;
        self.count += mem::take(&mut other.count);
        self.cells.extend(mem::take(&mut other.cells));
        self.total = other.total;
    }

    /// Frees the first `count` rows, which must exist.
    pub fn forget(&mut self, count: usize) {
        let rest = self.cells.split_off(count * self.layout.names.len());
        self.bytes -= bytes_of(&mem::replace(&mut self.cells, rest));
        self.count -= count;
    }

    /// Corrects [`Rows::total`], after [`Run::miscount`](crate::Run::miscount).
    pub fn set_total(&mut self, total: usize) {
        self.total = total;
    }

    /// The number of rows.
    #[must_use]
    pub fn len(&self) -> usize {
        self.count
    }

    /// Whether there is no row.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.count == 0
    }

    /// The number that Redis puts before the rows: the groups of the last GROUPBY, or else the documents that were read
    /// until the first row was finished. With SORTBY or `LIMIT 0 0`, those are all documents.
    #[must_use]
    pub fn total(&self) -> usize {
        self.total
    }

    /// The total of a reply with so many rows, which is a cursor's batch or the whole answer.
    ///
    /// Redis 8 counts the rows that it has read since the last reply. In RESP2 it must write that number after the first.
    #[must_use]
    pub fn total_of_batch(&self, rows: usize, is_first: bool, protocol: Protocol) -> usize {
        match (self.streamed_after, protocol, is_first) {
            (Some(skipped), Protocol::Resp3, true) if rows > 0 => skipped + rows,
            (_, _, true) => self.total,
            (Some(_), Protocol::Resp3, false) => rows,
            (Some(_), Protocol::Resp2, false) => rows.min(1),
            (None, _, false) => 0,
        }
    }

    /// Its bytes in memory.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.bytes
    }

    /// The names and values that a reply shows for the row `index`, which must be less than [`Rows::len`].
    pub fn fields(&self, index: usize) -> impl Iterator<Item = (&[u8], &Value)> + Clone {
        let layout = &self.layout;
        let row = &self.cells[index * layout.names.len()..][..layout.names.len()];
        let named = layout.names.iter().zip(row).filter_map(|(name, value)| Some((name.as_deref()?, value)));
        let members =
            if let Some(Value::Map(map)) = layout.all_fields.map(|column| &row[column]) { &**map } else { &[] };
        let is_shown = move |name: &[u8]| layout.column(name).is_some_and(|column| !row[column].is_missing());
        let others = members.iter().map(|(name, value)| (&**name, value)).filter(move |(name, _)| !is_shown(name));
        named.chain(others).filter(|(_, value)| !value.is_missing())
    }

    /// Writes [`Rows::fields`] as a map, which is a flat array in RESP2. The rows of FT.HYBRID have this form.
    pub fn write_fields(&self, index: usize, reply: &mut Reply, format: Format) {
        let fields = self.fields(index);
        reply.map(fields.clone().count());
        for (name, value) in fields {
            reply.bulk(name);
            value.write(reply, format);
        }
    }

    /// Writes the rows in `range` as FT.AGGREGATE does, one reply each and with nothing around them.
    pub fn write_rows(&self, range: Range<usize>, reply: &mut Reply, format: Format) {
        for index in self.existing(range) {
            if reply.protocol() == Protocol::Resp2 {
                self.write_fields(index, reply, format);
                continue;
            }
            reply.map(2);
            reply.simple("extra_attributes");
            self.write_fields(index, reply, format);
            reply.simple("values");
            reply.array(0);
        }
    }

    /// Writes FT.AGGREGATE's whole reply, or one batch of a cursor. `range` may reach beyond the last row.
    /// As in Redis, the total of a later batch is 0.
    pub fn write_reply(&self, range: Range<usize>, reply: &mut Reply, format: Format) {
        let total = if range.start == 0 { self.total } else { 0 };
        let range = self.existing(range);
        if reply.protocol() == Protocol::Resp2 {
            reply.array(1 + range.len());
            reply.count(total);
            return self.write_rows(range, reply, format);
        }
        reply.map(5);
        reply.simple("attributes");
        reply.array(0);
        reply.simple("total_results");
        reply.count(total);
        reply.simple("format");
        reply.simple(if format == Format::Expand { "EXPAND" } else { "STRING" });
        reply.simple("results");
        reply.array(range.len());
        self.write_rows(range, reply, format);
        reply.simple("warning");
        reply.array(0);
    }

    fn existing(&self, range: Range<usize>) -> Range<usize> {
        range.start..range.end.min(self.count)
    }
}
