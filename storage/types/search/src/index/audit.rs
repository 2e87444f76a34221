//! Checks of a whole index, for tests and DEBUG. They take as long as reading all of it, so they are run on a clone.

use super::document::{NEVER, Section};
use super::field::{FieldData, shape_bytes};
use super::write::{slot_entry, text_terms};
use super::{Coded, Dictionary, Document, Index, Values};
use crate::collections::{Doc, Tree, varint};
use xxhash_rust::xxh3::Xxh3;

type Audit = Result<(), &'static str>;

fn require(condition: bool, fault: &'static str) -> Audit {
    if condition { Ok(()) } else { Err(fault) }
}

fn is_counted<K: Ord + Clone, V: Clone>(tree: &Tree<K, V>) -> bool {
    tree.bytes() == tree.recount() && tree.len() == tree.iter().count() && tree.keys().is_sorted()
}

impl Index {
    /// Checks that all counts and bytes equal a recount, that records and postings agree, and the graphs. The error names a fault.
    pub fn audit(&self) -> Result<(), &'static str> {
        self.audit_tables()?;
        self.audit_dictionary(&self.text, &|document| text_terms(document).collect())?;
        self.fields.iter().enumerate().try_for_each(|(position, field)| self.audit_field(position, field))
    }

    fn audit_tables(&self) -> Audit {
        let documents = || self.documents.iter();
        let are_counted = is_counted(&self.keys) && is_counted(&self.documents) && is_counted(&self.by_slot);
        require(are_counted && is_counted(&self.by_expiry), "a table's count is wrong")?;
        require(
            [self.keys.len(), self.by_slot.len(), self.numbering.recount()] == [self.len(); 3],
            "the tables differ in size",
        )?;
        require(documents().all(|(doc, document)| self.keys.get(&document.key) == Some(doc)), "a key leads astray")?;
        require(
            documents().all(|(doc, document)| self.by_slot.get(&slot_entry(document.slot, *doc)).is_some()),
            "a slot lacks a document",
        )?;
        let mut expiries: Vec<_> = documents().map(|(doc, document)| (document.first_expiry(), *doc)).collect();
        expiries.sort_unstable();
        require(
            expiries.iter().filter(|(time, _)| *time != NEVER).eq(self.by_expiry.keys()),
            "the expiries are wrong",
        )?;
        require(
            documents().map(|(_, document)| u64::from(document.length)).sum::<u64>() == self.length,
            "the length is wrong",
        )?;
        require(
            documents().map(|(_, document)| document.heap_bytes()).sum::<usize>() == self.document_bytes,
            "the records' bytes are wrong",
        )
    }

    fn audit_dictionary(&self, dictionary: &Dictionary, terms_of: &dyn Fn(&Document) -> Vec<u32>) -> Audit {
        require(dictionary.is_sound(), "a dictionary's counts are wrong")?;
        let recorded =
            self.documents.iter().flat_map(|(doc, document)| terms_of(document).into_iter().map(|term| (term, *doc)));
        let mut recorded: Vec<_> = recorded.collect();
        recorded.sort_unstable();
        let posted =
            dictionary.terms().flat_map(|(number, term)| term.postings.iter().map(move |(doc, _)| (number, doc)));
        require(posted.eq(recorded), "postings and records differ")
    }

    fn audit_field(&self, position: usize, field: &FieldData) -> Audit {
        let with = |section| {
            self.documents.iter().filter(move |(_, document)| document.section(section).is_some()).map(|(doc, _)| doc)
        };
        require(
            is_counted(&field.missing) && field.missing.keys().eq(with(Section::Missing(position))),
            "the missing are wrong",
        )?;
        match &field.values {
            Values::Elsewhere => Ok(()),
            Values::Tags(dictionary) => self.audit_dictionary(dictionary, &|document| {
                varint::read_ascending(document.section(Section::Values(position)).unwrap_or_default()).collect()
            }),
            Values::Codes(tree) => {
                require(is_counted(tree) && tree.keys().eq(&self.codes(position)), "numbers and records differ")
            }
            Values::Vectors(vectors) => {
                let owners = self.documents.keys().filter(|doc| vectors.contains(**doc)).count();
                require(owners == vectors.documents(), "a vector has no document").and(vectors.audit())
            }
            Values::Shapes(tree, bytes) => {
                let is_counted =
                    is_counted(tree) && tree.iter().map(|(_, shapes)| shape_bytes(shapes)).sum::<usize>() == *bytes;
                require(is_counted && tree.keys().eq(with(Section::Values(position))), "shapes and records differ")
            }
        }
    }

    fn codes(&self, field: usize) -> Vec<Coded> {
        let codes = self
            .documents
            .iter()
            .flat_map(|(&doc, document)| document.codes(field).map(move |code| Coded { code, doc }));
        let mut codes: Vec<_> = codes.collect();
        codes.sort_unstable();
        codes.dedup();
        codes
    }

    /// A hash of all that a query can see. It does not depend on the order of changes, on links, or on failures.
    #[must_use]
    pub fn digest(&self) -> u128 {
        let documents = self.documents.iter().map(|(doc, document)| self.digest_document(*doc, document));
        let tags =
            self.fields.iter().enumerate().filter_map(|(position, field)| Some((position + 1, field.values.tags()?)));
        let dictionaries =
            tags.chain([(0, &self.text)]).map(|(salt, dictionary)| self.digest_dictionary(salt, dictionary));
        documents.chain(dictionaries).fold(0, u128::wrapping_add)
    }

    fn digest_document(&self, doc: Doc, document: &Document) -> u128 {
        let Document { key, gone_at, length, frequency_max, score, slot, .. } = document;
        let head = format!("{gone_at} {length} {frequency_max} {score} {slot}");
        let mut digest = hash(&[key, head.as_bytes()]);
        for (section, bytes) in document.sections() {
            // The numbers of terms depend on history.
            if section != Section::Text
                && !matches!(section, Section::Values(field) if self.values(field).tags().is_some())
            {
                digest = hash(&[&digest.to_le_bytes(), format!("{section:?}").as_bytes(), bytes]);
            }
        }
        let vectors = self.fields.iter().filter_map(|field| field.values.vectors());
        vectors.fold(digest, |digest, vectors| {
            hash(&[&digest.to_le_bytes(), &vectors.digest(doc).unwrap_or(0).to_le_bytes()])
        })
    }

    fn digest_dictionary(&self, salt: usize, dictionary: &Dictionary) -> u128 {
        let key = |doc| self.documents.get(&doc).map_or(&[][..], |document| &document.key);
        let postings =
            dictionary.terms().flat_map(|(_, term)| term.postings.iter().map(move |posting| (term, posting)));
        let hashes =
            postings.map(|(term, (doc, payload))| hash(&[&(salt as u64).to_le_bytes(), &term.word, key(doc), payload]));
        hashes.fold(0, u128::wrapping_add)
    }
}

fn hash(parts: &[&[u8]]) -> u128 {
    let mut hasher = Xxh3::new();
    for part in parts {
        hasher.update(&(part.len() as u64).to_le_bytes());
        hasher.update(part);
    }
    hasher.digest128()
}
