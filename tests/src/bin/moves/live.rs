//! The ways that follow a running source. They get the first half of its history as a snapshot, and the second as a stream.

use crate::contents::Contents;
use crate::corners::DOUBTFUL;
use crate::source::{IN_DOUBT, Source, UNKNOWN_WRITE};
use crate::target::{Target, run_tool};
use crate::{Passed, Score};
use anyhow::{Result, anyhow, ensure};
use simurgh_tests::kit::{ask, ask_ok, connect, info_field, info_number, wait_until};
use simurgh_tests::server::{HARNESS_VARIABLES, Program, Server};
use std::io::{BufRead, BufReader, Lines, PipeReader};
use std::process::{Child, Command, Stdio};

pub struct Followers {
    replicas: Vec<(Target, Vec<Server>)>,
    cluster: Option<ClusterLink>,
}

impl Followers {
    pub fn attach(source: &Source) -> Result<Self> {
        let mut replicas = Vec::new();
        for target in [Target::Node, Target::Engine] {
            let servers = target.start_empty(&format!("{} {}", source.directives(), replica_option(source)))?;
            catch_up(source, &servers[0])?;
            replicas.push((target, servers));
        }
        Ok(Self { replicas, cluster: if source.is_cluster { ClusterLink::start(source)? } else { None } })
    }

    pub fn judge(self, source: &Source, original: &Contents, witness: &Contents, score: &mut Score) {
        // `follow` also refuses a target that lacks a command which the source has run.
        ask_ok(&mut connect(&source.server), "CONFIG RESETSTAT");
        for (target, servers) in &self.replicas {
            score
                .run(source, &format!("Replica {target:?}"), &mut || judge_replica(source, servers, original, witness));
            score.run(source, &format!("Follow {target:?}"), &mut || {
                judge_follow(follow(source, servers), servers, original, witness)
            });
        }
        score.run(source, "Follow with our defaults", &mut || {
            let servers = Target::Node.start_empty("")?;
            let followed = follow(source, &servers);
            if !source.has_module_arguments {
                return judge_follow(followed, &servers, original, witness);
            }
            expect_refusal(followed, "ts-compaction-policy")?;
            expect_refusal(
                catch_up(source, &Target::Node.start_empty(&replica_option(source))?[0]),
                "ts-duplicate-policy",
            )
        });
        if let Some(mut link) = self.cluster {
            score.run(source, "Follow Cluster", &mut || judge_follow(link.switch(), &link.servers, original, witness));
        }
    }
}

/// Starts a real replica.
pub fn attach_witness(source: &Source) -> Result<Server> {
    let witness = source.witness(&replica_option(source))?;
    catch_up(source, &witness).map(|()| witness)
}

pub fn read_witness(source: &Source, witness: Server) -> Result<Contents> {
    catch_up(source, &witness)?;
    Contents::read(&[witness])
}

fn replica_option(source: &Source) -> String {
    format!("--replicaof 127.0.0.1 {}", source.server.address.port())
}

fn follow(source: &Source, servers: &[Server]) -> Result<()> {
    run_tool(&format!("follow {} {}", source.server.address, servers[0].address))
}

/// Fails with the replica's refusal.
fn catch_up(source: &Source, replica: &Server) -> Result<()> {
    let wanted = info_number(&mut connect(&source.server), "master_repl_offset");
    let mut client = connect(replica);
    let mut info = String::new();
    wait_until("the replica catches up or refuses", || {
        info = ask(&mut client, "INFO replication");
        let has_all = info_field(&info, "master_repl_offset").parse().is_ok_and(|offset: u64| offset >= wanted);
        info.contains("replica_refusal") || (has_all && info_field(&info, "master_link_status") == "up")
    });
    ensure!(!info.contains("replica_refusal"), "{}", info_field(&info, "replica_refusal"));
    Ok(())
}

fn expect_refusal(outcome: Result<()>, cause: &str) -> Result<Passed> {
    ensure!(
        outcome.as_ref().is_err_and(|refusal| refusal.to_string().contains(cause)),
        "{cause} is not named: {outcome:?}"
    );
    Ok(Passed::Refused)
}

fn judge_replica(source: &Source, servers: &[Server], original: &Contents, witness: &Contents) -> Result<Passed> {
    // The replica reaches the offset of the failed write a moment before it refuses, but no later offset.
    let mut client = connect(&servers[0]);
    let _ = catch_up(source, &servers[0]);
    ask_ok(&mut connect(&source.server), "PUBLISH later 1");
    let outcome = catch_up(source, &servers[0]);
    let mut lost = Vec::from_iter(source.has_unknown_write.then_some("private"));
    if source.has_doubtful_series && outcome.as_ref().is_err_and(|refusal| refusal.to_string().contains(IN_DOUBT)) {
        lost.push(DOUBTFUL);
    } else if source.has_unknown_write {
        expect_refusal(outcome, UNKNOWN_WRITE)?;
    } else {
        outcome?;
        return original.check(&Contents::read(servers)?, witness, &[]).map(|()| Passed::Equal);
    }
    ask_ok(&mut client, "CONFIG SET accept-loss yes");
    wait_until("the replica goes on", || catch_up(source, &servers[0]).is_ok());
    original.check(&Contents::read(servers)?, witness, &lost).map(|()| Passed::Refused)
}

/// `follow` compares the servers itself, so it must also find what the stream of Redis omits, apart from consumers.
fn judge_follow(outcome: Result<()>, servers: &[Server], original: &Contents, witness: &Contents) -> Result<Passed> {
    let copy = Contents::read(servers)?;
    let Err(refusal) = outcome else {
        let missed = original.differing(&copy).find(|[.., part]| part != "consumers" && part != "pending");
        original.check(&copy, witness, &[])?;
        ensure!(missed.is_none(), "it is called safe, although this differs: {missed:?}");
        return Ok(Passed::Equal);
    };
    let refusal = refusal.to_string().replace(['"', '\''], "");
    let is_in_log = refusal.contains("Its log names them") && servers[0].has_logged(IN_DOUBT);
    if is_in_log || (refusal.contains(IN_DOUBT) && refusal.contains(DOUBTFUL)) {
        return Ok(Passed::Refused);
    }
    let named = Vec::from_iter(refusal.split("the key ").skip(1));
    let differs = |clause: &&str| original.differing(&copy).any(|[_, name, _]| clause.starts_with(name.as_str()));
    ensure!(!named.is_empty() && named.iter().all(differs), "refused without a cause: {refusal}");
    Ok(Passed::Refused)
}

/// `follow` between clusters, which runs until the switch.
struct ClusterLink {
    servers: Vec<Server>,
    tool: Child,
    lines: Lines<BufReader<PipeReader>>,
    channel: String,
}

impl ClusterLink {
    /// `None` if the tool has rightly refused the snapshot, in which Redis may omit the attributes of replaced vectors.
    fn start(source: &Source) -> Result<Option<Self>> {
        let servers = Target::Cluster.start_empty(source.directives())?;
        let (reader, writer) = std::io::pipe()?;
        let mut command = Command::new(Program::Ours.path()?);
        for variable in HARNESS_VARIABLES {
            command.env_remove(variable);
        }
        command.args(["follow", &source.server.address.to_string(), &servers[0].address.to_string()]);
        let tool = command.stdin(Stdio::null()).stdout(writer.try_clone()?).stderr(writer).spawn()?;
        drop(command);
        let mut link = Self { servers, tool, lines: BufReader::new(reader).lines(), channel: String::new() };
        let output = link.read_to_proposal();
        let Some(channel) = output.split(' ').find(|word| word.starts_with("simurgh-follow-")) else {
            let original = Contents::read(std::slice::from_ref(&source.server))?;
            return judge_follow(Err(anyhow!(output)), &link.servers, &original, &original).map(|_| None);
        };
        link.channel = channel.to_owned();
        Ok(Some(link))
    }

    /// The output up to the next order that the tool proposes, or up to its end.
    fn read_to_proposal(&mut self) -> String {
        let mut output = String::new();
        while let Some(Ok(line)) = self.lines.next() {
            output += &format!("{line}\n");
            if line.contains(" publish ") {
                break;
            }
        }
        output
    }

    fn switch(&mut self) -> Result<()> {
        for (order, success) in [("compare", "safe to switch"), ("switch", "Switched in")] {
            ask_ok(&mut connect(&self.servers[0]), &["PUBLISH", &self.channel, order]);
            let output = self.read_to_proposal();
            ensure!(output.contains(success), output);
        }
        Ok(())
    }
}

impl Drop for ClusterLink {
    fn drop(&mut self) {
        let _ = self.tool.kill();
        let _ = self.tool.wait();
    }
}
