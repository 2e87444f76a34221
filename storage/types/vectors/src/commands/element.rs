//! The commands about one element: its vector, its attributes and its links.

use super::Outcome;
use crate::graph::NodeId;
use crate::{Quantization, VectorSet};
use simurgh_extension::FamilyContext;
use simurgh_protocol::{Args, CommandError, Reply};

/// Answers about the element in argument 2, or with null if it or its key is missing.
fn about_element(
    cx: &mut dyn FamilyContext,
    args: &Args<'_>,
    answer: &dyn Fn(&VectorSet, NodeId, &mut Reply),
) -> Outcome {
    cx.look(args.at(1), |set: Option<&VectorSet>, reply| {
        match set.and_then(|set| Some((set, set.node_of(args.at(2))?))) {
            Some((set, node)) => answer(set, node, reply),
            None => reply.null(),
        }
        Ok(())
    })
}

/// `VEMB key element [RAW]`: the vector as far as it is kept, or its stored bytes.
pub fn vemb(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    if !(3..args.len()).all(|at| args.is(at, "RAW")) {
        return Err(CommandError::Text("ERR invalid option"));
    }
    about_element(cx, args, if args.len() > 3 { &reply_raw } else { &reply_vector })
}

fn reply_vector(set: &VectorSet, node: NodeId, reply: &mut Reply) {
    reply.array(set.contents.codes.dimension);
    set.contents
        .codes
        .decode(set.contents.codes.get(node))
        .into_iter()
        .for_each(|component| reply.double(component.into()));
}

fn reply_raw(set: &VectorSet, node: NodeId, reply: &mut Reply) {
    let (code, has_range) = (set.contents.codes.get(node), set.contents.codes.quantization == Quantization::Bytes);
    reply.array(3 + usize::from(has_range));
    reply.simple(set.contents.codes.quantization.name());
    reply.bulk(code.components());
    reply.double(code.norm().into());
    if has_range {
        reply.double(code.range().into());
    }
}

/// `VGETATTR key element`: its attributes, or null.
pub fn vgetattr(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    about_element(cx, args, &|set, node, reply| match set.contents.element(node).attributes() {
        Some(attributes) => reply.bulk(attributes),
        None => reply.null(),
    })
}

/// `VSETATTR key element json`: whether the element exists. An empty string removes the attributes.
pub fn vsetattr(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    let exists = cx.edit(args.at(1), |set: Option<&mut VectorSet>, _| {
        Ok(set.is_some_and(|set| set.set_attributes(args.at(2), args.at(3))))
    })?;
    if exists {
        cx.changed(args.at(1));
    }
    cx.reply().boolean(exists);
    Ok(())
}

/// `VISMEMBER key element`.
pub fn vismember(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    cx.look(args.at(1), |set: Option<&VectorSet>, reply| {
        reply.boolean(set.is_some_and(|set| set.node_of(args.at(2)).is_some()));
        Ok(())
    })
}

/// `VLINKS key element [WITHSCORES]`: its neighbours in each of its layers, from the highest down.
pub fn vlinks(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    let with_scores = args.len() == 4 && args.is(3, "WITHSCORES");
    if args.len() > 3 && !with_scores {
        return Err(CommandError::WrongArity("VLINKS"));
    }
    about_element(cx, args, &|set, node, reply| {
        let level = set.contents.graph.links().level(node);
        reply.array(level + 1);
        for links in (0..=level).rev().map(|layer| set.contents.graph.links().of(node, layer)) {
            if with_scores {
                reply.map(links.len());
            } else {
                reply.array(links.len());
            }
            for neighbour in links.iter().map(|link| set.contents.describe(*link)) {
                reply.bulk(neighbour.name);
                if with_scores {
                    reply.double(neighbour.score);
                }
            }
        }
    })
}
