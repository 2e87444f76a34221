//! The commands about a set as a whole.

use super::Outcome;
use crate::VectorSet;
use simurgh_extension::FamilyContext;
use simurgh_protocol::{Args, CommandError, Reply};

/// `VCARD key`: the number of elements.
pub fn vcard(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    cx.look(args.at(1), |set, reply| {
        reply.count(set.map_or(0, VectorSet::len));
        Ok(())
    })
}

/// `VDIM key`: the components of a stored vector.
pub fn vdim(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    cx.look(args.at(1), |set: Option<&VectorSet>, reply| {
        reply.count(set.ok_or(CommandError::Text("ERR key does not exist"))?.shape().dimension);
        Ok(())
    })
}

/// `VINFO key`: the settings and sizes of a set.
pub fn vinfo(cx: &mut dyn FamilyContext, args: &Args<'_>) -> Outcome {
    cx.look(args.at(1), |set, reply| {
        match set {
            Some(set) => reply_info(set, reply),
            None => reply.null_array(),
        }
        Ok(())
    })
}

fn reply_info(set: &VectorSet, reply: &mut Reply) {
    let shape = set.shape();
    let figures = [
        ("hnsw-m", shape.m),
        ("vector-dim", shape.dimension),
        ("projection-input-dim", shape.projected_from.unwrap_or(0)),
        ("size", set.len()),
        ("max-level", set.contents.graph.top_level()),
        ("attributes-count", set.attributed),
        // Sets have no numbers, and the ids of nodes have no gaps.
        ("vset-uid", 0),
        ("hnsw-max-node-uid", set.len()),
    ];
    reply.map(1 + figures.len());
    reply.simple("quant-type");
    reply.simple(shape.quantization.name());
    for (name, figure) in figures {
        reply.simple(name);
        reply.count(figure);
    }
}
