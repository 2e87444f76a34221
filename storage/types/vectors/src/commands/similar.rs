//! VSIM: the options of a search, its reply, and the view on which it runs with no shard held.

use super::vector::{VectorArgument, check_finite, wrong_dimension, wrong_input};
use super::{Outcome, integer_in, width};
use crate::contents::Contents;
use crate::filter::Filter;
use crate::graph::NodeId;
use crate::{Query, Similar, VectorSet};
use simurgh_extension::FamilyContext;
use simurgh_protocol::number::parse_f64;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::{Args, CommandError, Reply};
use std::sync::Arc;

/// The options of a VSIM.
#[derive(Default)]
pub(crate) struct SimilarOptions<'a> {
    pub query: Query<'a>,
    with_scores: bool,
    with_attributes: bool,
}

impl<'a> SimilarOptions<'a> {
    pub fn parse(args: &Args<'a>) -> Outcome<Self> {
        let first = if args.is(2, "ELE") { 4 } else { VectorArgument::at(args, 2)?.end };
        let (mut options, mut words) = (Self::default(), args.from(first));
        while let Some(option) = words.next() {
            options.set(option, &mut words)?;
        }
        Ok(options)
    }

    fn set(&mut self, option: &[u8], words: &mut dyn Iterator<Item = &'a [u8]>) -> Outcome {
        const UNKNOWN: CommandError = CommandError::Text("ERR syntax error in VSIM command");
        let is = |name: &str| option.eq_ignore_ascii_case(name.as_bytes());
        let mut value = || words.next().ok_or(UNKNOWN);
        if is("WITHSCORES") {
            self.with_scores = true;
        } else if is("WITHATTRIBS") {
            self.with_attributes = true;
        } else if is("TRUTH") {
            self.query.is_exact = true;
        } else if is("COUNT") {
            self.query.count = integer_in(value()?, 1..=usize::MAX, "ERR invalid COUNT")?;
        } else if is("EF") {
            self.query.width = width(value()?)?;
        } else if is("EPSILON") {
            let epsilon = parse_f64(value()?).filter(|epsilon| *epsilon > 0.0);
            self.query.epsilon = epsilon.ok_or(CommandError::Text("ERR invalid EPSILON"))?;
        } else if is("FILTER") {
            self.query.filter = Some(Filter::parse(value()?)?);
        } else if is("FILTER-EF") {
            self.query.visits_max = Some(integer_in(value()?, 1..=usize::MAX, "ERR invalid FILTER-EF")?);
        } else if !is("NOTHREAD") {
            // NOTHREAD spares a short search the change of threads. A short search never changes them here.
            return Err(UNKNOWN);
        }
        Ok(())
    }

    /// In RESP3, anything beyond the names makes a map.
    fn reply(&self, reply: &mut Reply, found: &[Similar<'_>]) {
        let extras = usize::from(self.with_scores) + usize::from(self.with_attributes);
        let is_map = extras > 0 && reply.protocol() == Protocol::Resp3;
        if is_map {
            reply.map(found.len());
        } else {
            reply.array(found.len() * (1 + extras));
        }
        for element in found {
            reply.bulk(element.name);
            if is_map && extras == 2 {
                reply.array(2);
            }
            if self.with_scores {
                reply.double(element.score);
            }
            match element.attributes {
                Some(attributes) if self.with_attributes => reply.bulk(attributes),
                None if self.with_attributes => reply.null(),
                Some(_) | None => {}
            }
        }
    }
}

/// The node that `ELE` names. It is `None` if the request has a vector.
fn sought_node(set: &VectorSet, args: &Args<'_>) -> Outcome<Option<NodeId>> {
    let node = || set.node_of(args.at(3)).ok_or(CommandError::Text("ERR element not found in set"));
    args.is(2, "ELE").then(node).transpose()
}

/// The request's vector, in the stored dimension. A set with a projection takes vectors from before and from after it.
fn given_vector(contents: &Contents, args: &Args<'_>) -> Outcome<Vec<f32>> {
    let given = VectorArgument::at(args, 2)?.read(args)?;
    let vector = match &contents.projection {
        Some(projection) if given.len() == projection.inputs => projection.apply(&given),
        _ if given.len() == contents.codes.dimension => given,
        Some(projection) => return Err(wrong_input(given.len(), projection.inputs)),
        None => return Err(wrong_dimension(given.len(), contents.codes.dimension)),
    };
    check_finite(&vector).map(|()| vector)
}

fn search(contents: &Contents, sought: Option<NodeId>, args: &Args<'_>, reply: &mut Reply) -> Outcome {
    let vector = match sought {
        Some(node) => contents.codes.decode(contents.codes.get(node)),
        None => given_vector(contents, args)?,
    };
    let options = SimilarOptions::parse(args)?;
    let too_much = |_| CommandError::Text("ERR the FILTER expression takes too much work for these attributes");
    options.reply(reply, &contents.similar(&vector, &options.query).map_err(too_much)?);
    Ok(())
}

/// Calls `read` with the request's set. A missing key is answered here.
fn with_set<R>(
    cx: &mut dyn FamilyContext,
    args: &Args<'_>,
    read: impl FnOnce(&VectorSet, &mut Reply) -> Outcome<R>,
) -> Outcome<Option<R>> {
    cx.look(args.at(1), |set: Option<&VectorSet>, reply| {
        if set.is_none() {
            reply.array(0);
        }
        set.map(|set| read(set, reply)).transpose()
    })
}

/// `VSIM key (ELE element | FP32 blob | VALUES count value ...) [option ...]`: the most similar elements.
pub fn vsim(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    with_set(cx, args, |set, reply| search(&set.contents, sought_node(set, args)?, args, reply)).map(|_| ())
}

/// All that one VSIM needs of its set, as it was at one moment. Taking it copies one pointer.
#[derive(Debug)]
pub struct SimilarView {
    contents: Arc<Contents>,
    sought: Option<NodeId>,
}

impl SimilarView {
    /// The part of [`vsim`] that needs the keyspace. Returns `None` if the request is answered already.
    pub fn take(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome<Option<Self>> {
        with_set(cx, args, |set, _| Self::of(set, args))
    }

    pub(crate) fn of(set: &VectorSet, args: &Args<'_>) -> Outcome<Self> {
        Ok(Self { sought: sought_node(set, args)?, contents: set.contents.clone() })
    }

    /// The rest of the same request.
    pub fn answer(&self, args: &Args<'_>, reply: &mut Reply) -> Outcome {
        search(&self.contents, self.sought, args, reply)
    }

    /// Ends the view. If nothing else is left of its set, that is returned, because freeing it may take long.
    #[must_use]
    pub fn release(self) -> Option<Box<dyn Send>> {
        Some(Box::new(Arc::into_inner(self.contents).filter(Contents::is_only_version)?))
    }
}
