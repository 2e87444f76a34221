//! Adds, replaces and removes documents. The work grows with the document, and with the logarithm of the index.

use super::analysis::{Analysis, KnownStem, Terms};
use super::document::{Document, NEVER, Section};
use super::extract::{Failure, Inputs, Parsed};
use super::occurrences::{self, Occurrence};
use super::{Dictionary, Index};
use crate::collections::{Bytes, Doc, Key, varint};
use crate::content::Content;
use crate::schema::{Definition, Options};
use crate::text::fold_for_sorting;
use std::sync::Arc;
use xxhash_rust::xxh3::xxh3_64;

const FINGERPRINT_BYTES: usize = size_of::<u64>();

impl Index {
    /// Indexes a key's value in place of its old one. From the millisecond `expires_at` on it does not exist.
    ///
    /// A key of another type or prefix, or one that FILTER rejects, is removed. So is one with a value that its field cannot take,
    /// which counts as a failure. A hash needs only [`Definition::hash_fields`].
    pub fn put(&mut self, key: &[u8], slot: u16, expires_at: Option<i64>, content: &Content) {
        let definition = self.definition.clone();
        let admission = definition.admits(key, content);
        if admission == Ok(false) {
            self.remove(key);
            return;
        }
        let gone_at = expires_at.unwrap_or(NEVER);
        let (key, record) = (Key::new(key), Bytes::default());
        let document = Document {
            key: key.clone(),
            record,
            fingerprint: 0,
            gone_at,
            length: 0,
            frequency_max: 0,
            score: 0.0,
            slot,
        };
        let inputs = admission.map_err(Failure::from).and_then(|_| Inputs::read(&definition, content));
        if let Err(Failure { field, reason }) = inputs.and_then(|inputs| self.store(document, &inputs)) {
            self.remove(&key);
            self.failures.note(&key, &reason);
            if let Some(field) = field {
                Arc::make_mut(&mut self.fields)[field].failures.note(&key, &reason);
            }
        }
    }

    /// Returns whether the key was a document.
    pub fn remove(&mut self, key: &[u8]) -> bool {
        let Some(doc) = self.number_of(key) else { return false };
        let old = self.documents.remove(&doc).expect("a key has its document");
        self.keys.remove(&old.key);
        self.numbering.release(doc);
        self.unlist(doc, &old);
        self.text.remove_all((doc, &text_terms(&old).collect::<Vec<_>>()), &[], &mut Vec::new());
        for (position, field) in Arc::make_mut(&mut self.fields).iter_mut().enumerate() {
            field.values.replace(doc, old.section(Section::Values(position)).unwrap_or_default(), Parsed::Nothing, 0);
            field.missing.remove(&doc);
        }
        true
    }

    fn store(&mut self, mut document: Document, inputs: &Inputs<'_>) -> Result<(), Failure> {
        let definition = self.definition.clone();
        let text_fingerprint = inputs.text_fingerprint(&definition);
        document.fingerprint = inputs.fingerprint(&definition, text_fingerprint);
        let old = self.keys.get(&document.key).and_then(|doc| Some((*doc, self.documents.get(doc)?.clone())));
        if let Some((doc, old)) = old.as_ref().filter(|(_, old)| old.fingerprint == document.fingerprint) {
            if (old.gone_at, old.slot) != (document.gone_at, document.slot) {
                self.unlist(*doc, old);
                self.list(*doc, Document { gone_at: document.gone_at, slot: document.slot, ..old.clone() });
            }
            return Ok(());
        }
        let parsed = inputs.parse(&definition)?;
        let (doc, old) = self.make_way(&mut document, old);
        let mut record = self.replace_values(doc, &old, parsed);
        self.add_details(doc, &definition, inputs, &mut record);
        let text = self.replace_text(doc, &old, inputs, text_fingerprint, &mut document);
        if !text.is_empty() {
            Section::Text.write(&mut record, &text);
        }
        self.list(doc, Document { record: Bytes::new(&record), score: inputs.score, ..document });
        Ok(())
    }

    /// Returns the document's number and its former self, which for a new key has an empty record.
    fn make_way(&mut self, document: &mut Document, old: Option<(Doc, Document)>) -> (Doc, Document) {
        if let Some((doc, old)) = old {
            self.unlist(doc, &old);
            document.key = old.key.clone();
            return (doc, old);
        }
        let doc = self.numbering.take();
        self.keys.insert(document.key.clone(), doc);
        (doc, document.clone())
    }

    /// Begins the record.
    fn replace_values(&mut self, doc: Doc, old: &Document, parsed: Vec<Parsed>) -> Vec<u8> {
        let (mut record, level_seed) = (Vec::with_capacity(256), xxh3_64(&old.key));
        for (position, (field, new)) in Arc::make_mut(&mut self.fields).iter_mut().zip(parsed).enumerate() {
            let section =
                field.values.replace(doc, old.section(Section::Values(position)).unwrap_or_default(), new, level_seed);
            if !section.is_empty() {
                Section::Values(position).write(&mut record, &section);
            }
        }
        record
    }

    fn add_details(&mut self, doc: Doc, definition: &Definition, inputs: &Inputs<'_>, record: &mut Vec<u8>) {
        let fields = Arc::make_mut(&mut self.fields).iter_mut().zip(&definition.fields);
        for (position, ((data, field), input)) in fields.zip(&inputs.fields).enumerate() {
            if let Some(text) = input.texts.first().filter(|_| field.is_sortable && !field.is_numeric()) {
                Section::Sortable(position)
                    .write(record, &if field.is_unnormalized { text.to_vec() } else { fold_for_sorting(text) });
            }
            if let Some(time) = input.expires_at {
                Section::Expiry(position).write(record, &time.to_le_bytes());
            }
            if field.indexes_missing && !input.is_present {
                Section::Missing(position).write(record, &[]);
                data.missing.insert(doc, ());
            } else {
                data.missing.remove(&doc);
            }
        }
        if let Some(payload) = &inputs.payload {
            Section::Payload.write(record, payload);
        }
    }

    /// Returns the section of the record, and sets the document's lengths. Unchanged texts keep their postings.
    fn replace_text(
        &mut self,
        doc: Doc,
        old: &Document,
        inputs: &Inputs<'_>,
        fingerprint: u64,
        new: &mut Document,
    ) -> Vec<u8> {
        let mut section = fingerprint.to_le_bytes().to_vec();
        if let Some(kept) = old.section(Section::Text).filter(|kept| kept.starts_with(&section)) {
            (new.length, new.frequency_max) = (old.length, old.frequency_max);
            return kept.to_vec();
        }
        let old_terms: Vec<u32> = text_terms(old).collect();
        let mut numbers = self.put_text((doc, &old_terms), inputs, new);
        numbers.sort_unstable();
        self.text.remove_all((doc, &old_terms), &numbers, &mut Vec::new());
        varint::write_ascending(&mut section, numbers.into_iter());
        if section.len() == FINGERPRINT_BYTES { Vec::new() } else { section }
    }

    /// Takes a document with its terms so far, and returns the numbers of its new ones.
    fn put_text(&mut self, doc: (Doc, &[u32]), inputs: &Inputs<'_>, document: &mut Document) -> Vec<u32> {
        let mut analysis = Analysis::new(&self.definition, inputs.language, self.stem_length_min);
        for (field, input) in self.definition.fields.iter().zip(&inputs.fields).filter(|(field, _)| field.is_indexed) {
            analysis.add_field(field, &input.texts);
        }
        let (dictionary, options) = (&mut self.text, self.definition.options);
        let (numbers, payload, scratch) = Default::default();
        let mut writer = TextWriter { dictionary, options, doc, document, numbers, payload, scratch };
        analysis.finish(&mut writer);
        writer.numbers
    }

    fn list(&mut self, doc: Doc, document: Document) {
        self.by_slot.insert(slot_entry(document.slot, doc), ());
        if document.first_expiry() != NEVER {
            self.by_expiry.insert((document.first_expiry(), doc), ());
        }
        self.length += u64::from(document.length);
        self.score_max = self.score_max.max(document.score);
        self.document_bytes += document.heap_bytes();
        self.documents.insert(doc, document);
    }

    /// Undoes [`Self::list`], except that the table of documents keeps its entry.
    fn unlist(&mut self, doc: Doc, document: &Document) {
        self.by_slot.remove(&slot_entry(document.slot, doc));
        if document.first_expiry() != NEVER {
            self.by_expiry.remove(&(document.first_expiry(), doc));
        }
        self.length -= u64::from(document.length);
        self.document_bytes -= document.heap_bytes();
    }
}

/// Writes the postings of one document, and adds up its lengths.
struct TextWriter<'a> {
    dictionary: &'a mut Dictionary,
    options: Options,
    doc: (Doc, &'a [u32]),
    document: &'a mut Document,
    numbers: Vec<u32>,
    payload: Vec<u8>,
    scratch: Vec<u8>,
}

impl Terms for TextWriter<'_> {
    fn add(&mut self, term: &[u8], found: &[Occurrence], is_word: bool) -> &mut KnownStem {
        self.payload.clear();
        let frequency = occurrences::write(&mut self.payload, found, self.options);
        self.document.length = self.document.length.saturating_add(if is_word { frequency } else { 0 });
        self.document.frequency_max = self.document.frequency_max.max(frequency);
        let (number, stem) = self.dictionary.put(term, self.doc, &self.payload, &mut self.scratch);
        self.numbers.push(number);
        stem
    }
}

pub(super) fn slot_entry(slot: u16, doc: Doc) -> u64 {
    u64::from(slot) << Doc::BITS | u64::from(doc)
}

pub(super) fn text_terms(document: &Document) -> impl Iterator<Item = u32> {
    varint::read_ascending(document.section(Section::Text).map_or(&[], |section| &section[FINGERPRINT_BYTES..]))
}
