//! `simurgh cluster rebalance`: measures the slots, shows a plan, and carries it out once it is confirmed.

use super::audit::{Audit, Shortage, shortage};
use super::figures::{counted, ranges_text, write_table};
use super::mover::{Portion, SlotMover};
use super::plan::{Move, PlannedGroup, SlotWeights, plan, portions};
use super::progress::Progress;
use super::survey::{Survey, SurveyedGroup};
use super::weights::{Measure, key_counts};
use crate::group::access::GroupAccess;
use crate::question;
use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::SlotSet;
use std::io::{IsTerminal, Write};

/// The size of one migration, which is the work that a failure loses.
const PORTION_SLOTS_MAX: usize = 1024;
const PORTION_KEYS_MAX: u64 = 250_000;

pub struct Rebalance<'a> {
    pub access: &'a GroupAccess,
    pub measure: Measure,
    /// Nodes whose groups give away all their slots.
    pub drained: &'a [String],
    pub is_confirmed: bool,
    /// Slots move although they do not fit their target.
    pub accepts_loss: bool,
}

impl Rebalance<'_> {
    /// Returns false if slots should move and have not, or if that has cost keys which the operator has not given up.
    pub async fn run(mut self, out: &mut dyn Write) -> Result<bool> {
        let survey = Survey::take(self.access).await?;
        if let Some(problem) = Audit(&survey).unreachable_databases().first() {
            bail!("no slot was moved, because {problem}");
        }
        let groups = self.planned_groups(&survey).context("no slot was moved")?;
        let weights = self.weigh(&survey, out).await?;
        let moves = plan(&groups, &weights, self.measure != Measure::Slots);
        let keys = key_counts(&survey, self.access).await?;
        self.show_groups(&survey, &moves, &weights, out)?;
        if moves.is_empty() {
            writeln!(out, "\nNo slot needs to move.")?;
            return Ok(true);
        }
        show_moves(&survey, &moves, &keys, out)?;
        let shortages = self.shortages(&survey, &moves).await?;
        shortages.iter().try_for_each(|shortage| writeln!(out, "warning: {}.", shortage.text))?;
        ensure!(
            self.accepts_loss || shortages.iter().all(|shortage| shortage.is_cache),
            "no slot was moved, because they do not fit. Raise maxmemory, add a group, or add --accept-loss"
        );
        if !self.is_confirmed && !confirm(out)? {
            return Ok(false);
        }
        // The question may have been open for long.
        let now = Survey::take(self.access).await?;
        ensure!(
            now.chart.has_same_owners(&survey.chart),
            "slots have moved since the plan was made. Run the command again"
        );
        now.check_at_rest().context("no slot was moved")?;
        let portions: Vec<Portion<'_>> = moves.iter().flat_map(|it| split(it, &survey, &keys)).collect();
        SlotMover::new(self.access, now.chart.clone(), Progress::new(out))?.run(&portions).await?;
        self.tell_end(&survey, &groups, out)?;
        self.audit(&survey, &now, &moves, out).await
    }

    /// The targets that lack room for their slots.
    async fn shortages(&self, survey: &Survey, moves: &[Move]) -> Result<Vec<Shortage>> {
        let has_limit = |it: &Move| survey.groups[it.to].serving_info().is_ok_and(|info| info.number("maxmemory") > 0);
        if !moves.iter().any(has_limit) {
            return Ok(Vec::new());
        }
        let sizes = Measure::Memory.weigh(survey, self.access).await?;
        let of_group = |(index, group): (usize, &SurveyedGroup)| {
            let target = group.serving_info().ok()?;
            let bytes_of =
                |it: &Move| Some(survey.groups[it.from].serving_info().ok()?.bytes_in(target, sizes.of(&it.slots)));
            shortage(&group.name(), target, moves.iter().filter(|it| it.to == index).filter_map(bytes_of).sum())
        };
        Ok(survey.groups.iter().enumerate().filter_map(of_group).collect())
    }

    /// Says what the moves have cost since the survey `before` them.
    async fn audit(&self, planned: &Survey, before: &Survey, moves: &[Move], out: &mut dyn Write) -> Result<bool> {
        let after = Survey::take(self.access).await.context("the slots have moved, but the result cannot be judged")?;
        let is_target =
            |group: &SurveyedGroup| moves.iter().any(|it| planned.groups[it.to].charted.is_same(&group.charted));
        let mut is_expected = true;
        for (group, keys) in Audit(&after).evictions_since(before).into_iter().filter(|(group, _)| is_target(group)) {
            writeln!(out, "warning: {} has evicted {} meanwhile.", group.name(), counted(keys, "key"))?;
            is_expected &= group.serving_info()?.text("maxmemory_policy").starts_with("allkeys");
        }
        let audit = Audit(&after);
        audit.strays().iter().chain(&audit.notes()).try_for_each(|finding| writeln!(out, "warning: {finding}."))?;
        Ok(is_expected || self.accepts_loss)
    }

    fn planned_groups(&self, survey: &Survey) -> Result<Vec<PlannedGroup>> {
        survey.check_at_rest()?;
        let unowned = survey.chart.unowned();
        ensure!(
            unowned.is_empty(),
            "no group owns the slots {}. See CLUSTER ADDSLOTSRANGE, or `simurgh cluster recover`",
            ranges_text(&unowned)
        );
        if let Some(strays) = Audit(survey).strays().into_iter().next() {
            bail!(strays);
        }
        for name in self.drained {
            ensure!(
                survey.nodes().any(|node| node.is_called(name)),
                "no node is called {name}. See `simurgh cluster status`"
            );
        }
        let mut groups = Vec::new();
        for group in &survey.groups {
            let is_drained = group.nodes.iter().any(|node| self.drained.iter().any(|name| node.is_called(name)));
            if !is_drained {
                group.serving_info()?;
            }
            groups.push(PlannedGroup { slots: group.charted.slots.clone(), is_drained });
        }
        ensure!(groups.iter().any(|group| !group.is_drained), "--drain leaves no group that could take the slots");
        Ok(groups)
    }

    async fn weigh(&mut self, survey: &Survey, out: &mut dyn Write) -> Result<SlotWeights> {
        if let Measure::Load(time) = self.measure {
            writeln!(out, "Measuring the load for {time:?}.")?;
        }
        let weights = self.measure.weigh(survey, self.access).await?;
        if weights.of(&SlotSet::all()) > 0 {
            return Ok(weights);
        }
        // An idle moment is no reason to undo a balance that was made by load.
        ensure!(
            !self.drained.is_empty(),
            "no slot has any {}, so there is nothing to go by. Use --by slots",
            self.measure.name()
        );
        writeln!(out, "No slot has any {}, so the plan counts slots.", self.measure.name())?;
        self.measure = Measure::Slots;
        self.measure.weigh(survey, self.access).await
    }

    fn show_groups(&self, survey: &Survey, moves: &[Move], weights: &SlotWeights, out: &mut dyn Write) -> Result<()> {
        let mut after: Vec<SlotSet> = survey.chart.groups.iter().map(|group| group.slots.clone()).collect();
        for Move { from, to, slots } in moves {
            after[*from] = after[*from].without(slots);
            after[*to] = after[*to].union(slots);
        }
        let estimate = |text: String| if self.measure == Measure::Slots { String::new() } else { text };
        let change = |old: String, new: String| if old == new { old } else { format!("{old} -> {new}") };
        let mut rows = vec![["GROUP".to_owned(), "SLOTS".to_owned(), estimate(self.measure.name().to_uppercase())]];
        for (group, new) in survey.groups.iter().zip(&after) {
            let (old, weight) = (&group.charted.slots, |slots| self.measure.text(weights.of(slots)));
            rows.push([
                group.name(),
                change(old.len().to_string(), new.len().to_string()),
                estimate(change(weight(old), weight(new))),
            ]);
        }
        Ok(write_table(&rows, out)?)
    }

    fn tell_end(&self, survey: &Survey, groups: &[PlannedGroup], out: &mut dyn Write) -> Result<()> {
        writeln!(out, "The cluster is balanced by {}.", self.measure.name())?;
        for (group, _) in survey.groups.iter().zip(groups).filter(|(_, planned)| planned.is_drained) {
            let names: Vec<String> = group.nodes.iter().map(|node| node.name()).collect();
            writeln!(out, "Drained: {}. `simurgh group remove` takes a node out of the cluster.", names.join(", "))?;
        }
        Ok(())
    }
}

fn show_moves(survey: &Survey, moves: &[Move], keys: &SlotWeights, out: &mut dyn Write) -> Result<()> {
    let mut rows = vec![["FROM", "TO", "SLOTS", "KEYS", "RANGES"].map(str::to_owned)];
    for Move { from, to, slots } in moves {
        let (from, to) = (survey.groups[*from].name(), survey.groups[*to].name());
        rows.push([from, to, slots.len().to_string(), keys.of(slots).to_string(), ranges_text(slots)]);
    }
    writeln!(out)?;
    write_table(&rows, out)?;
    let all = moves.iter().fold(SlotSet::default(), |all, it| all.union(&it.slots));
    Ok(writeln!(out, "\nThe plan moves {} with {}.", counted(all.len(), "slot"), counted(keys.of(&all), "key"))?)
}

fn confirm(out: &mut dyn Write) -> Result<bool> {
    if !std::io::stdin().is_terminal() || !std::io::stdout().is_terminal() {
        writeln!(out, "Nothing was changed. To move the slots, add --yes.")?;
        return Ok(false);
    }
    let is_confirmed = question::confirm("Move them?", out)?;
    if !is_confirmed {
        writeln!(out, "Nothing was changed.")?;
    }
    Ok(is_confirmed)
}

fn split<'a>(whole: &Move, survey: &'a Survey, keys: &SlotWeights) -> Vec<Portion<'a>> {
    let (source, target) = (&survey.groups[whole.from], &survey.groups[whole.to]);
    let parts = portions(&whole.slots, keys, PORTION_SLOTS_MAX, PORTION_KEYS_MAX);
    parts.into_iter().map(|slots| Portion { source, target, keys: keys.of(&slots), slots }).collect()
}
