//! The seed runner's entry. Outside the simulator's build it only says how to start it.

#[cfg(madsim)]
fn main() -> anyhow::Result<std::process::ExitCode> {
    use simurgh_sim::arguments::{self, SimTask};
    use simurgh_sim::scenario::Scenario;
    use simurgh_sim::{campaign, custom, runner, shrink, twice};

    simurgh_kernel::simulation::end_at_closed_pipe();
    let mut words: Vec<String> = std::env::args().skip(1).collect();
    if words.iter().any(|word| word == "--help") {
        println!("{} {}", arguments::program(), arguments::USAGE);
        return Ok(std::process::ExitCode::SUCCESS);
    }
    let workload = custom::CustomArguments::take(&mut words)?;
    let arguments = arguments::parse(words.into_iter())?;
    let (scenario, plan) = (arguments.scenario, campaign::CampaignPlan::of(&arguments));
    if let Some(workload) = workload {
        anyhow::ensure!(plan.with.is_empty(), "--with and --lasting do not work with --workload");
        return Ok(custom::run(&workload, &arguments, plan).into());
    }
    anyhow::ensure!(scenario != Scenario::Custom, "this scenario needs --workload FILE");
    let ending = match arguments.task.clone() {
        SimTask::Run(seeds) | SimTask::Score(seeds) => campaign::run(seeds, &plan)?,
        SimTask::Replay(seed) => runner::one(seed, &plan, &arguments)?,
        SimTask::Shrink(seed) => shrink::shrink(seed, plan)?,
        SimTask::Regressions => campaign::regressions(&plan)?,
        SimTask::Mutants(seeds) => campaign::mutants(&seeds, &plan)?,
        SimTask::CheckReplay(seeds) => twice::check(&seeds, &plan)?,
    };
    Ok(std::process::ExitCode::from(ending.code()))
}

#[cfg(not(madsim))]
fn main() {
    eprintln!("run the simulator with `cargo sim`");
}
