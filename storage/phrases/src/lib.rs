//! A codec for texts that are too short to repeat themselves, but resemble each other.
//!
//! A [`Codebook`] is learned from a [`Sample`]. It codes a text as *phrases*, which many records of the sample share, and as single
//! bytes between them. Common ones get short codes, which depend on their context. Long texts have a quicker form.
//! A coded text never refers to itself, so its length does not tell whether one part of it equals another. Only memory has these forms, so
//! they may change with any version.
//!
//! ```
//! use simurgh_phrases::{Codebook, SLACK, Sample};
//!
//! let mut sample = Sample::default();
//! for number in 0..100 {
//!     sample.add(&[format!(r#"{{"customer":{number},"country":"Portugal"}}"#).as_bytes()]);
//! }
//! let codebook = Codebook::learn(&sample);
//!
//! let text = br#"{"customer":4711,"country":"Portugal"}"#;
//! let mut coded = Vec::new();
//! assert!(codebook.encode(text, text.len() / 4, &mut coded));
//!
//! let mut plain = vec![0; text.len() + SLACK];
//! codebook.decode(&coded, &mut plain);
//! assert_eq!(&plain[..text.len()], text);
//! ```

#![forbid(unsafe_code)]

mod bits;
mod codebook;
mod codes;
mod context;
mod decoder;
mod dictionary;
mod encoder;
mod huffman;
mod long;
mod repeats;
mod sample;
mod training;

pub use codebook::{Codebook, SLACK};
pub use repeats::SHARERS_MIN;
pub use sample::Sample;

#[cfg(test)]
mod tests;
