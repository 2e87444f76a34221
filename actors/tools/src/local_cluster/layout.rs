//! The folder of a local cluster: a record of its size and ports, and a subfolder for each node.
#![expect(clippy::disallowed_methods, reason = "tools work on files, outside the node")]

use anyhow::{Context as _, Result, bail, ensure};
use simurgh_protocol::config::HostPort;
use std::fs::{self, File, TryLockError};
use std::io::ErrorKind;
use std::net::TcpListener;
use std::path::{Path, PathBuf};

const HOST: &str = "127.0.0.1";
const RECORD: &str = "local-cluster.txt";
const NODES_DEFAULT: u16 = 3;
const GROUP_NODES_MAX: u16 = 7;
/// With `--groups`: a primary and a replica.
const GROUP_NODES_DEFAULT: u16 = 2;
const FIRST_PORT_DEFAULT: u16 = 7000;
/// The default `group-port` lies this far above the client port.
const GROUP_PORT_DISTANCE: u16 = 10_000;

/// What stays the same for the life of a local cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct ClusterShape {
    nodes: u16,
    /// `None` for one group that does not speak the cluster protocol.
    groups: Option<u16>,
    first_port: u16,
}

impl ClusterShape {
    fn new(nodes: u16, groups: Option<u16>, first_port: u16) -> Result<Self> {
        let count = groups.unwrap_or(1);
        ensure!(nodes >= count, "{count} groups need at least {count} nodes");
        ensure!(
            nodes <= count.saturating_mul(GROUP_NODES_MAX),
            "a group may have up to {GROUP_NODES_MAX} nodes here. Name fewer --nodes, or more --groups"
        );
        let highest = (u16::MAX - GROUP_PORT_DISTANCE + 1).saturating_sub(nodes);
        ensure!(
            first_port <= highest,
            "--port may be at most {highest}, because each node also uses its port + {GROUP_PORT_DISTANCE}"
        );
        Ok(Self { nodes, groups, first_port })
    }

    fn parse(record: &str) -> Option<Self> {
        let number = |name: &str| record.lines().find_map(|line| line.strip_prefix(name)?.trim().parse::<u16>().ok());
        let groups = if record.contains("groups") { Some(number("groups ")?) } else { None };
        Self::new(number("nodes ").filter(|&nodes| nodes > 0)?, groups, number("port ")?).ok()
    }

    fn record(self) -> String {
        let groups = self.groups.map(|groups| format!("groups {groups}\n")).unwrap_or_default();
        format!("nodes {}\n{groups}port {}\n", self.nodes, self.first_port)
    }

    fn ports(self) -> std::ops::Range<u16> {
        self.first_port..self.first_port + self.nodes
    }
}

pub struct ClusterLayout {
    folder: PathBuf,
    shape: ClusterShape,
    /// The folder's lock, which keeps a second run out.
    _lock: File,
}

impl ClusterLayout {
    /// Resumes the cluster in `folder`, or records a new one.
    pub fn open(folder: &Path, nodes: Option<u16>, groups: Option<u16>, first_port: Option<u16>) -> Result<Self> {
        let shown = folder.display();
        fs::create_dir_all(folder).with_context(|| format!("cannot create {shown}"))?;
        let lock = File::open(folder).with_context(|| format!("cannot open {shown}"))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => bail!("another local-cluster is running in {shown}"),
            Err(TryLockError::Error(error)) => bail!("cannot lock {shown}: {error}"),
        }
        let record = folder.join(RECORD);
        let shape = match fs::read_to_string(&record) {
            Ok(text) => ClusterShape::parse(&text).with_context(|| format!("{} is damaged", record.display()))?,
            Err(error) if error.kind() == ErrorKind::NotFound => {
                let nodes = nodes.or(groups.map(|groups| groups * GROUP_NODES_DEFAULT)).unwrap_or(NODES_DEFAULT);
                create(folder, ClusterShape::new(nodes, groups, first_port.unwrap_or(FIRST_PORT_DEFAULT))?)?
            }
            Err(error) => bail!("cannot read {}: {error}", record.display()),
        };
        let options = [
            ("--nodes", nodes, Some(shape.nodes)),
            ("--groups", groups, shape.groups),
            ("--port", first_port, Some(shape.first_port)),
        ];
        for (option, asked, recorded) in options {
            let made = recorded.map_or_else(|| format!("without {option}"), |number| format!("with {option} {number}"));
            ensure!(
                asked.is_none() || asked == recorded,
                "{shown} holds nodes that were made {made}. Leave out {option}, or use another --dir"
            );
        }
        Ok(Self { folder: folder.to_owned(), shape, _lock: lock })
    }

    pub fn is_sharded(&self) -> bool {
        self.shape.groups.is_some()
    }

    pub fn nodes(&self) -> impl Iterator<Item = NodePlace> {
        let sharding = self.shape.groups.map(|groups| format!("cluster-enabled yes\ncluster-groups {groups}\n"));
        let sharding = sharding.unwrap_or_default();
        let peers: String = self.shape.ports().map(|port| format!(" {HOST}:{port}")).collect();
        self.shape.ports().enumerate().map(move |(index, port)| {
            let name = node_name(index);
            let config = format!(
                "# simurgh local-cluster has written this file, and keeps your changes. It starts the node in this folder.\n\
                 dir .\nbind {HOST}\nport {port}\ngroup-node-name {name}\ngroup-peers{peers}\n{sharding}"
            );
            NodePlace { folder: self.folder.join(&name), name, address: HostPort { host: HOST.into(), port }, config }
        })
    }
}

fn node_name(index: usize) -> String {
    format!("node-{}", index + 1)
}

/// Records a new cluster. Its ports cannot change afterwards, so they are tried first.
fn create(folder: &Path, shape: ClusterShape) -> Result<ClusterShape> {
    for (index, client_port) in shape.ports().enumerate() {
        let taken = folder.join(node_name(index));
        ensure!(!taken.exists(), "{} exists, and local-cluster has not made it. Use another --dir", taken.display());
        for port in [client_port, client_port + GROUP_PORT_DISTANCE] {
            if let Err(error) = TcpListener::bind((HOST, port)) {
                bail!("cannot listen on {HOST}:{port}: {error}. Choose another --port");
            }
        }
    }
    write(&folder.join(RECORD), &shape.record())?;
    Ok(shape)
}

/// Writes the whole file or none of it.
fn write(path: &Path, text: &str) -> Result<()> {
    let draft = path.with_extension("new");
    let written = fs::write(&draft, text).and_then(|()| fs::rename(&draft, path));
    written.with_context(|| format!("cannot write {}", path.display()))
}

/// The name, address and files of one node.
pub struct NodePlace {
    pub name: String,
    pub address: HostPort,
    pub folder: PathBuf,
    /// The text of a new configuration file.
    config: String,
}

impl NodePlace {
    pub const CONFIG_FILE: &str = "simurgh.conf";

    pub fn log_file(&self) -> PathBuf {
        self.folder.join("simurgh.log")
    }

    /// Creates what is missing, so a node whose folder was deleted returns empty. Returns the log, open for appending.
    pub fn prepare(&self) -> Result<File> {
        fs::create_dir_all(&self.folder).with_context(|| format!("cannot create {}", self.folder.display()))?;
        let (config, log) = (self.folder.join(Self::CONFIG_FILE), self.log_file());
        if !config.exists() {
            write(&config, &self.config)?;
        }
        File::options().create(true).append(true).open(&log).with_context(|| format!("cannot open {}", log.display()))
    }
}
