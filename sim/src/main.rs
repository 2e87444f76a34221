//! The seed runner's entry. Outside the simulator's build it only says how to start it.

#[cfg(madsim)]
fn main() -> anyhow::Result<std::process::ExitCode> {
    use simurgh_sim::arguments::{self, SimTask};
    use simurgh_sim::scenario::Scenario;
    use simurgh_sim::{campaign, custom, runner, score, shrink, twice};

    let mut words: Vec<String> = std::env::args().skip(1).collect();
    let workload = custom::CustomArguments::take(&mut words)?;
    let arguments = arguments::parse(words.into_iter())?;
    let planted = Scenario::with_mistakes();
    let (scenario, jobs, without) = (arguments.scenario, arguments.jobs, arguments.without.clone());
    let plan = campaign::CampaignPlan {
        scenario,
        jobs,
        without,
        directory: None,
        must_reach_all: arguments.must_reach_all,
        lasting: arguments.lasting,
        passed_on: Vec::new(),
    };
    if let Some(workload) = workload {
        anyhow::ensure!(plan.lasting.argument().is_none(), "--lasting does not work with --workload");
        return Ok(custom::run(&workload, &arguments, plan).into());
    }
    anyhow::ensure!(scenario != Scenario::Custom, "this scenario needs --workload FILE");
    let ending = match arguments.task {
        SimTask::Run(seeds) => campaign::run(seeds, &plan)?,
        SimTask::Replay(seed) => runner::one(seed, &plan, arguments.trace, arguments.html)?,
        SimTask::Shrink(seed) => shrink::shrink(seed, plan)?,
        SimTask::Regressions => campaign::regressions(&plan)?,
        SimTask::Mutants(seeds) if scenario == Scenario::Replication(None) => {
            campaign::mutants(&seeds, Scenario::with_replication_mistakes(), &plan)?
        }
        SimTask::Mutants(seeds) if scenario == Scenario::Group(None) => {
            campaign::mutants(&seeds, Scenario::with_group_mistakes(), &plan)?
        }
        SimTask::Mutants(seeds) if scenario == Scenario::Engine(None) => {
            campaign::mutants(&seeds, Scenario::with_engine_mistakes(), &plan)?
        }
        SimTask::Mutants(seeds) if scenario == Scenario::Cluster(None) => {
            campaign::mutants(&seeds, Scenario::with_migration_mistakes(), &plan)?
        }
        SimTask::Mutants(seeds) if scenario == Scenario::Search(None) => {
            campaign::mutants(&seeds, Scenario::with_search_mistakes(), &plan)?
        }
        SimTask::Mutants(seeds) if scenario != Scenario::Node => {
            campaign::mutants(&seeds, [scenario].into_iter(), &plan)?
        }
        SimTask::Mutants(seeds) => campaign::mutants(&seeds, planted, &plan)?,
        SimTask::Canaries(seeds) => campaign::mutants(&seeds, planted.filter(|scenario| !scenario.is_node()), &plan)?,
        SimTask::CheckReplay(seeds) => twice::check(&seeds, &plan)?,
        SimTask::Score(seeds) => score::write(seeds, &plan)?,
    };
    Ok(std::process::ExitCode::from(ending.code()))
}

#[cfg(not(madsim))]
fn main() {
    eprintln!("run the simulator with `cargo sim`");
}
