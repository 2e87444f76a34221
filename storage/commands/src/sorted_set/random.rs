//! ZRANDMEMBER: members picked at random, each as likely as any other.

use super::reply_members;
use crate::context::Context;
use crate::pick::{REPEATED_MAX, different_ranks, parse_count_with};
use simurgh_protocol::{Args, CommandError};
use simurgh_values::leaves::Member;
use simurgh_values::primitives::random::Random;
use simurgh_values::sorted_set::SortedSet;

/// `ZRANDMEMBER key [count [WITHSCORES]]`: a member, or `count` different ones; `-count` with repetitions.
pub fn zrandmember(cx: &mut Context<'_>, args: &Args<'_>) -> Result<(), CommandError> {
    let key = cx.first_key(args);
    let mut random = Random::new(cx.random.next_u64());
    if args.len() == 2 {
        let (set, reply) = cx.look::<SortedSet>(&key)?;
        match set.as_deref().and_then(|set| member_at(set, random.below(set.len()))) {
            Some((member, _)) => member.write_to(reply),
            None => reply.null(),
        }
        return Ok(());
    }
    let (count, with_scores) = parse_count_with(args, "WITHSCORES")?;
    let wanted = usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX);
    let (set, reply) = cx.look::<SortedSet>(&key)?;
    let Some(set) = set.filter(|_| wanted > 0) else {
        reply.array(0);
        return Ok(());
    };
    let len = set.len();
    if count < 0 {
        if wanted > REPEATED_MAX && !reply.has_near_end() {
            return Err(CommandError::Text("ERR value is out of range"));
        }
        let pick = |_| member_at(&set, random.below(len)).expect("a rank below the length");
        reply_members(reply, (0..wanted).map(pick), with_scores);
    } else if wanted >= len {
        reply_members(reply, set.members(0..len), with_scores);
    } else {
        let ranks = different_ranks(wanted, len, &mut random);
        let pick = |rank| member_at(&set, rank).expect("a rank below the length");
        reply_members(reply, ranks.into_iter().map(pick), with_scores);
    }
    Ok(())
}

/// The member of a rank, with its score.
fn member_at(set: &SortedSet, rank: usize) -> Option<(Member<'_>, f64)> {
    set.members(rank..rank.saturating_add(1)).next()
}
