//! `simurgh cluster`: shows and changes a sharded cluster through one of its nodes.

pub mod audit;
mod backup;
pub mod chart;
pub mod figures;
mod inventory;
pub mod listing;
pub mod manifest;
mod migrations;
mod mover;
mod plan;
pub mod progress;
mod rebalance;
mod recover;
pub mod replies;
mod resilience;
mod restart;
mod restore;
mod status;
mod survey;
mod weights;

use super::connect_options::ConnectOptions;
use super::group::access::GroupAccess;
use super::group::{RESTART_TIMEOUT_DEFAULT, TIMEOUT_DEFAULT};
use super::url::ServerUrl;
use crate::argument_kinds::path;
use anyhow::{Context as _, Result, bail, ensure};
use clap::ArgMatches;
use rebalance::Rebalance;
use restore::Selection;
use simurgh_kernel::core;
use simurgh_protocol::config::HostPort;
use std::ffi::OsString;
use std::io::Write;
use std::path::{Path, PathBuf};
use std::time::Duration;
use weights::Measure;

const WATCH_DEFAULT: Duration = Duration::from_secs(10);

/// The arguments of the tool.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ClusterOrder {
    action: String,
    /// The addresses and the folder, in the order in which they were typed.
    places: Vec<PathBuf>,
    accepts_loss: bool,
    slots: Option<String>,
    group: Option<String>,
    measure: Option<String>,
    drained: Vec<String>,
    watch: Option<Duration>,
    is_confirmed: bool,
    command: Option<String>,
    timeout: Option<Duration>,
    connect: ConnectOptions,
}

impl ClusterOrder {
    /// The order in the arguments of `cluster`.
    pub fn from_matches(matches: &ArgMatches) -> Option<Self> {
        let further = matches.get_many::<OsString>("FOLDER").into_iter().flatten().map(PathBuf::from);
        Some(Self {
            action: matches.get_one("ACTION").cloned()?,
            places: path(matches, "ADDRESS").into_iter().chain(further).collect(),
            accepts_loss: matches.get_flag("accept-loss"),
            slots: matches.get_one("slots").cloned(),
            group: matches.get_one("group").cloned(),
            measure: matches.get_one("by").cloned(),
            drained: matches.get_many("drain").into_iter().flatten().cloned().collect(),
            watch: matches.get_one("watch").copied(),
            is_confirmed: matches.get_flag("yes"),
            command: matches.get_one("command").cloned(),
            timeout: matches.get_one("timeout").copied(),
            connect: ConnectOptions::from_matches(matches),
        })
    }

    /// Returns false if `status` finds a problem, if a plan was not carried out, or if keys were evicted or left out.
    pub fn run(&self, out: &mut impl Write) -> Result<bool> {
        self.check_options()?;
        let (addresses, folder) = self.addresses_and_folder()?;
        let url = self.connect.required_server(addresses.first().map(String::as_str))?;
        let tls = self.connect.tls.client(url.is_tls, out)?;
        let default = if self.action == "restart" { RESTART_TIMEOUT_DEFAULT } else { TIMEOUT_DEFAULT };
        let access = GroupAccess::new(url, tls, self.timeout.unwrap_or(default));
        core::run(self.act(&access, folder, out))?
    }

    /// An ignored option would mislead: `restart ADDRESS --drain NODE` must not restart every node.
    fn check_options(&self) -> Result<()> {
        let given = [
            ("--by", self.measure.is_some(), "rebalance"),
            ("--drain", !self.drained.is_empty(), "rebalance"),
            ("--yes", self.is_confirmed, "rebalance"),
            ("--command", self.command.is_some(), "restart"),
            ("--slots", self.slots.is_some(), "restore"),
            ("--group", self.group.is_some(), "restore"),
        ];
        for (name, is_given, action) in given {
            ensure!(
                !is_given || self.action == action,
                "only `cluster {action}` takes {name}. See `simurgh help cluster`"
            );
        }
        let may_accept_loss = matches!(self.action.as_str(), "rebalance" | "recover");
        ensure!(
            !self.accepts_loss || may_accept_loss,
            "only `cluster rebalance` and `cluster recover` take --accept-loss"
        );
        ensure!(self.watch.is_none() || self.measure.as_deref() == Some("load"), "--watch needs --by load");
        Ok(())
    }

    /// The addresses on the command line, and the folder. That is empty for an action that takes none.
    fn addresses_and_folder(&self) -> Result<(Vec<String>, &Path)> {
        let action = self.action.as_str();
        let lacks_folder = self.places.len() < if self.connect.names_server() { 1 } else { 2 };
        let (addresses, folder) = match (action, self.places.as_slice()) {
            ("backup", _) if lacks_folder => bail!("name the folder: simurgh cluster backup ADDRESS FOLDER"),
            ("restore", _) if lacks_folder => {
                bail!("name the folder and a node: simurgh cluster restore FOLDER ADDRESS")
            }
            ("backup", [addresses @ .., folder]) | ("restore", [folder, addresses @ ..]) => {
                ensure!(addresses.len() <= 1, "`cluster {action}` has too many arguments. See `simurgh help cluster`");
                (addresses, folder.as_path())
            }
            (_, addresses) => (addresses, Path::new("")),
        };
        ensure!(
            addresses.len() <= 1 || action == "recover",
            "`cluster {action}` takes one address. See `simurgh help cluster`"
        );
        Ok((addresses.iter().map(|address| address.to_string_lossy().into_owned()).collect(), folder))
    }

    fn measure(&self) -> Measure {
        match self.measure.as_deref() {
            Some("memory") => Measure::Memory,
            Some("load") => Measure::Load(self.watch.unwrap_or(WATCH_DEFAULT)),
            Some(_) | None => Measure::Slots,
        }
    }

    fn selection(&self) -> Result<Selection<'_>> {
        Ok(match (&self.slots, &self.group) {
            (Some(text), _) => {
                let slots = replies::parse_slots(&text.replace(',', " ")).filter(|slots| !slots.is_empty());
                Selection::Slots(slots.context("write --slots as in 0-99,105")?)
            }
            (None, Some(node)) => Selection::Group(node),
            (None, None) => Selection::All,
        })
    }

    /// All addresses on the command line. The login of the first serves for all.
    fn addresses(&self, access: &GroupAccess) -> Result<Vec<HostPort>> {
        let further =
            self.places.iter().skip(1).map(|text| Ok(ServerUrl::parse(&text.to_string_lossy(), false)?.address));
        let all: Result<_> = std::iter::once(Ok(access.entry().clone())).chain(further).collect();
        all.context("cannot read an address")
    }

    async fn act(&self, access: &GroupAccess, folder: &Path, out: &mut impl Write) -> Result<bool> {
        match self.action.as_str() {
            "status" => return status::status(access, out).await,
            "rebalance" => {
                let (measure, drained, is_confirmed) = (self.measure(), &self.drained, self.is_confirmed);
                let accepts_loss = self.accepts_loss;
                return Rebalance { access, measure, drained, is_confirmed, accepts_loss }.run(out).await;
            }
            "recover" => return recover::recover(access, self.addresses(access)?, self.accepts_loss, out).await,
            "restart" => restart::restart(access, self.command.as_deref(), out).await?,
            "backup" => return backup::back_up(access, folder, out).await,
            "restore" => restore::restore(access, folder, self.selection()?, out).await?,
            other => bail!("'{other}' is no action. See `simurgh help cluster`"),
        }
        Ok(true)
    }
}
