//! A simulated client with one connection and pipelined requests. Its timeout is long, because a timeout is a finding
//! unless a fault has silenced the connection.

use std::collections::VecDeque;
use std::io::{self, ErrorKind};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use simurgh_kernel::net::{NetStream, ReadExt, WriteExt, connect_tcp};
use simurgh_kernel::time;
use simurgh_protocol::resp::decode::{Value, decode};
use simurgh_protocol::resp::encode_command;

use crate::request::{self, Request};
use crate::world::node::{address_of, index_of};
use crate::{recording, tally};

/// How long a reply may take while no fault is active any more, and with margin for stalls and recoveries.
const PATIENCE: Duration = Duration::from_secs(120);

/// The wait before checking whether a fault has silenced the connection.
const LOOK: Duration = Duration::from_secs(5);

/// Between two attempts to connect.
const RETRY: Duration = Duration::from_millis(20);

/// The errors of a node that cannot serve a key now.
const REFUSALS: [&str; 6] = ["MASTERDOWN", "BUSY", "LOADING", "OOM", "ASK", "TRYAGAIN"];
/// What precedes such an error if it is the reply to EXEC.
pub const REFUSED_EXEC: &str = "EXECABORT Transaction discarded because of: ";

/// A connection to the server, or none at the moment.
#[derive(Debug)]
pub struct SimClient {
    /// The index of the node to use, which a failover may change.
    target: Arc<AtomicUsize>,
    /// The index of the node that the stream leads to.
    node: usize,
    /// Requests that open every connection. An error in reply to one of them fails the attempt.
    greetings: Vec<Request>,
    needs_primary: bool,
    /// The last [`Self::try_pipeline`] has failed on a connection that a fault had silenced.
    pub was_silenced: bool,
    /// The number of nodes among which it roams; 0 if it does not.
    roams_among: usize,
    stream: Option<NetStream>,
    incoming: Vec<u8>,
    /// The requests that were sent and not answered, each with its number in the recording.
    under_way: VecDeque<Option<usize>>,
}

impl SimClient {
    /// A client of one node, not connected yet.
    pub fn of(node: usize) -> Self {
        Self::following(Arc::new(AtomicUsize::new(node)))
    }

    /// A client of a cluster. It goes where `MOVED` sends it, and to the next node when its connection fails.
    pub fn roaming(nodes: usize) -> Self {
        Self { roams_among: nodes, ..Self::of(0) }
    }

    /// A client that counts as disconnected whenever `target` names another node.
    pub fn following(target: Arc<AtomicUsize>) -> Self {
        Self {
            target,
            node: 0,
            greetings: Vec::new(),
            needs_primary: false,
            was_silenced: false,
            roams_among: 0,
            stream: None,
            incoming: Vec::new(),
            under_way: VecDeque::new(),
        }
    }

    /// Selects this database on every connection.
    pub fn in_database(self, database: u64) -> Self {
        if database == 0 { self } else { self.greeting(&format!("SELECT {database}")) }
    }

    /// Sends this request on every connection.
    pub fn greeting(mut self, line: &str) -> Self {
        self.greetings.push(request::parse(line));
        self
    }

    /// Takes the refusal of a node that is not the primary for a lost connection.
    pub fn needing_primary(self) -> Self {
        Self { needs_primary: true, ..self }
    }

    /// The node of the last connection.
    pub fn node(&self) -> usize {
        self.node
    }

    /// Whether requests can be sent.
    pub fn is_connected(&self) -> bool {
        self.stream.is_some() && self.node == self.target.load(Ordering::Relaxed)
    }

    /// Reconnects until the server answers a PING.
    pub async fn connect(&mut self) -> io::Result<()> {
        let attempts = async {
            while !self.attempt().await.unwrap_or(false) {
                self.disconnect();
                time::sleep(RETRY).await;
            }
        };
        time::timeout(PATIENCE, attempts).await.map_err(|_| ErrorKind::TimedOut.into())
    }

    async fn attempt(&mut self) -> io::Result<bool> {
        Ok(self.open().await? && self.call(&[b"PING"]).await? == Value::Simple(b"PONG".to_vec()))
    }

    /// Connects once, even to a server that is loading. Returns false if a greeting was refused.
    pub async fn open(&mut self) -> io::Result<bool> {
        self.disconnect();
        // After a `MOVED`, the target is another node already.
        if self.roams_among > 0 && self.node == self.target.load(Ordering::Relaxed) {
            self.target.store((self.node + 1) % self.roams_among, Ordering::Relaxed);
        }
        self.node = self.target.load(Ordering::Relaxed);
        let connected = time::timeout(LOOK, connect_tcp(address_of(self.node))).await;
        self.stream = Some(connected.map_err(|_| ErrorKind::ConnectionAborted)??);
        for greeting in self.greetings.clone() {
            self.send_all(&[greeting]).await?;
            if matches!(self.receive().await?, Value::Error(_)) {
                self.disconnect();
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Drops the connection.
    pub fn disconnect(&mut self) {
        self.stream = None;
        self.incoming.clear();
        tally::given_up(std::mem::take(&mut self.under_way).len() as u64);
    }

    /// Closes the sending side and reads to the end. Returns the number of bytes read.
    pub async fn finish(&mut self) -> io::Result<usize> {
        let Some(stream) = &mut self.stream else { return Err(ErrorKind::NotConnected.into()) };
        stream.shutdown().await?;
        tally::fired("N9-end");
        let mut rest = Vec::new();
        let read = time::timeout(PATIENCE, stream.read_to_end(&mut rest)).await;
        let is_silent = is_silent(stream);
        self.disconnect();
        match read {
            Ok(read) => read,
            Err(_) if is_silent => Err(ErrorKind::ConnectionAborted.into()),
            Err(_) => Err(ErrorKind::TimedOut.into()),
        }
    }

    /// Sends one request and waits for its reply.
    pub async fn call(&mut self, words: &[&[u8]]) -> io::Result<Value> {
        self.send(&[words]).await?;
        self.receive().await
    }

    /// Sends commands, separated by `;`, as one pipeline, and connects first if necessary. Returns the last reply.
    pub async fn ask(&mut self, commands: &str) -> io::Result<Value> {
        if !self.is_connected() {
            self.connect().await?;
        }
        let words = |line: &str| line.split(' ').map(|word| word.as_bytes().to_vec()).collect();
        let requests: Vec<Request> = commands.split(';').map(words).collect();
        self.send_all(&requests).await?;
        for _ in 1..requests.len() {
            self.receive().await?;
        }
        self.receive().await
    }

    /// Sends a pipeline once, and returns its replies unless the connection fails or they take too long.
    pub async fn try_pipeline(&mut self, requests: &[Request], patience: Duration) -> Option<Vec<Value>> {
        let exchange = async {
            if !self.is_connected() && !self.open().await.ok()? {
                return None;
            }
            self.send_all(requests).await.ok()?;
            let mut replies = Vec::new();
            while replies.len() < requests.len() {
                match self.receive().await.ok()? {
                    Value::Push(_) => {}
                    reply => replies.push(reply),
                }
            }
            Some(replies)
        };
        let replies = time::timeout(patience, exchange).await.ok().flatten();
        self.was_silenced = replies.is_none() && self.stream.as_ref().is_some_and(is_silent);
        if replies.is_none() {
            self.disconnect();
        }
        replies
    }

    /// As [`SimClient::send`], for requests that own their words.
    pub async fn send_all(&mut self, requests: &[Request]) -> io::Result<()> {
        let words: Vec<Vec<&[u8]>> = requests.iter().map(|words| words.iter().map(Vec::as_slice).collect()).collect();
        self.send(&words.iter().map(Vec::as_slice).collect::<Vec<_>>()).await
    }

    /// Sends requests as one pipeline.
    pub async fn send(&mut self, requests: &[&[&[u8]]]) -> io::Result<()> {
        let mut bytes = Vec::new();
        for words in requests {
            encode_command(&mut bytes, words.iter().copied());
        }
        if self.needs_primary && !self.is_connected() {
            self.disconnect();
        }
        let stream = self.stream.as_mut().ok_or(ErrorKind::NotConnected)?;
        self.under_way.extend(requests.iter().map(|words| recording::sent(address_of(self.node), words)));
        tally::sent(requests.len() as u64);
        let sent = match time::timeout(PATIENCE, stream.write_all(&bytes)).await {
            Ok(sent) => sent,
            Err(_) if is_silent(stream) => Err(ErrorKind::ConnectionAborted.into()),
            Err(_) => Err(ErrorKind::TimedOut.into()),
        };
        self.unless_broken(sent)
    }

    /// The next reply.
    pub async fn receive(&mut self) -> io::Result<Value> {
        let received = self.receive_patiently().await;
        if let Ok(reply) = &received
            && !matches!(reply, Value::Push(_))
            && let Some(recorded) = self.under_way.pop_front()
        {
            tally::answered(1);
            recorded.into_iter().for_each(|number| recording::answered(number, reply));
        }
        if self.roams_among > 0
            && let Some(node) = received.as_ref().ok().and_then(|reply| redirected_to("MOVED", reply))
        {
            self.target.store(node, Ordering::Relaxed);
        }
        let is_refusal = |text: &[u8]| {
            let cause = text.strip_prefix(REFUSED_EXEC.as_bytes()).unwrap_or(text);
            REFUSALS.iter().any(|code| cause.starts_with(code.as_bytes())) || is_redirect(text)
        };
        if self.needs_primary && matches!(&received, Ok(Value::Error(text)) if is_refusal(text)) {
            return self.unless_broken(Err(ErrorKind::ConnectionReset.into()));
        }
        self.unless_broken(received)
    }

    async fn receive_patiently(&mut self) -> io::Result<Value> {
        let began_ns = time::monotonic_ns();
        loop {
            if let Ok(received) = time::timeout(LOOK, self.receive_forever()).await {
                return received;
            }
            if self.stream.as_ref().is_some_and(is_silent) {
                return Err(ErrorKind::ConnectionAborted.into());
            }
            if u128::from(time::monotonic_ns() - began_ns) > PATIENCE.as_nanos() {
                return Err(ErrorKind::TimedOut.into());
            }
        }
    }

    async fn receive_forever(&mut self) -> io::Result<Value> {
        loop {
            match decode(&self.incoming) {
                Ok(Some((value, length))) => {
                    self.incoming.drain(..length);
                    return Ok(value);
                }
                Ok(None) => {}
                Err(error) => return Err(io::Error::new(ErrorKind::InvalidData, format!("{error:?}"))),
            }
            let stream = self.stream.as_mut().ok_or(ErrorKind::NotConnected)?;
            if stream.read_into(&mut self.incoming).await? == 0 {
                return Err(ErrorKind::UnexpectedEof.into());
            }
        }
    }

    /// Drops the connection after an error, because its state is unknown.
    fn unless_broken<T>(&mut self, result: io::Result<T>) -> io::Result<T> {
        if result.is_err() {
            self.disconnect();
        }
        result
    }
}

/// Sends commands once, and returns the last reply unless it takes longer than `patience_ms`.
pub async fn try_ask(client: &mut SimClient, commands: &str, patience_ms: u64) -> Option<Value> {
    let asked = async {
        if !client.is_connected() {
            client.open().await.ok().filter(|is_open| *is_open)?;
        }
        client.ask(commands).await.ok()
    };
    let reply = time::timeout(Duration::from_millis(patience_ms), asked).await.ok().flatten();
    if reply.is_none() {
        client.disconnect();
    }
    reply
}

/// Whether a fault keeps everything from being delivered, which only the simulated network can tell.
#[cfg(madsim)]
fn is_silent(stream: &NetStream) -> bool {
    stream.is_silent()
}

#[cfg(not(madsim))]
fn is_silent(_stream: &NetStream) -> bool {
    false
}

/// Whether an error says that the request belongs on another node, and has not run.
pub fn is_redirect(error: &[u8]) -> bool {
    ["REDIRECT", "MOVED", "CLUSTERDOWN"].iter().any(|code| error.starts_with(code.as_bytes()))
}

/// The node that a reply names, if it is the error `code`, as in `ASK 5 10.0.0.2:6379`.
pub fn redirected_to(code: &str, reply: &Value) -> Option<usize> {
    let Value::Error(error) = reply else { return None };
    let (_, address) = str::from_utf8(error).ok()?.strip_prefix(code)?.rsplit_once(' ')?;
    #[cfg(madsim)]
    let address = {
        let (host, port) = address.rsplit_once(':')?;
        format!("{}:{port}", simurgh_kernel::net::names::address_of(host)?)
    };
    index_of(address.parse().ok()?)
}

/// The text of a string or an error; empty for other replies.
pub fn text(value: &Value) -> String {
    match value {
        Value::Simple(bytes) | Value::Bulk(bytes) | Value::Error(bytes) | Value::Verbatim(_, bytes) => {
            String::from_utf8_lossy(bytes).into_owned()
        }
        _ => String::new(),
    }
}

/// The number in a bulk or integer reply.
pub fn number(value: &Value) -> Option<i64> {
    match value {
        Value::Integer(number) => Some(*number),
        Value::Bulk(text) => std::str::from_utf8(text).ok()?.parse().ok(),
        _ => None,
    }
}

/// Whether the reply refuses the request, for a reason that faults explain.
pub fn is_refusal(reply: &Value) -> bool {
    const CODES: &str =
        "ASK BUSY CLUSTERDOWN EXECABORT LOADING MASTERDOWN MISCONF MOVED NOREPLICAS OOM READONLY REDIRECT TRYAGAIN";
    let Value::Error(_) = reply else { return false };
    let error = text(reply);
    let code = error.split(' ').next().unwrap_or_default();
    CODES.split(' ').any(|known| known == code) || error.starts_with("Timeout limit")
}
