//! Sends one command of the user's, follows its redirects, and prints what comes back.

use super::catalog::Catalog;
use super::printer::Printer;
use super::screen;
use super::session::{Followed, Session};
use super::transaction::Transaction;
use super::{Words, help, is_command, request};
use anyhow::{Result, bail};
use simurgh_kernel::time;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::resp::decode::Value;
use std::time::Duration;

const REDIRECTS_MAX: u32 = 16;
/// Nodes that send a command back and forth need time to agree.
const REDIRECT_PAUSE: Duration = Duration::from_millis(20);
const INPUT_POLL: Duration = Duration::from_millis(50);
/// After a pause of this length, a connection is checked before it is used.
const IDLE_MS: i64 = 100;

/// How long a subscribed client prints messages.
#[derive(Clone, Copy)]
pub enum Listening<'a> {
    Forever,
    /// Until the function says that the user has more to say.
    Until(&'a dyn Fn() -> bool),
}

pub struct Runner<'a> {
    pub session: Session,
    pub printer: Printer<'a>,
    pub announces_redirects: bool,
    pub stops_at_error: bool,
    idle_from_ns: u64,
}

impl<'a> Runner<'a> {
    pub fn new(session: Session, printer: Printer<'a>, stops_at_error: bool) -> Self {
        Self { session, printer, announces_redirects: false, stops_at_error, idle_from_ns: 0 }
    }

    /// Returns false if an error reply ends the run. A command whose connection breaks is never sent again.
    pub async fn run(&mut self, words: &Words) -> Result<bool> {
        self.drop_closed_connection().await;
        self.refuse_rest_of_transaction(words)?;
        self.connect_for(words).await?;
        let result = self.exchange(words).await;
        self.idle_from_ns = time::monotonic_in(IDLE_MS);
        if result.is_err() {
            self.session.disconnect();
        }
        match result? {
            Some(Value::Error(text)) if self.stops_at_error => {
                screen::complain(text);
                Ok(false)
            }
            Some(reply) => self.printer.print_reply(words, &reply).map(|()| true),
            None => Ok(true),
        }
    }

    /// A server closes idle clients after its `timeout`, and all clients when it stops being the primary.
    async fn drop_closed_connection(&mut self) {
        if self.session.is_connected()
            && time::monotonic_ns() >= self.idle_from_ns
            && let Ok(connection) = self.session.connection().await
            && connection.receive_arrived().await.is_err()
        {
            self.session.disconnect();
        }
    }

    fn refuse_rest_of_transaction(&mut self, words: &Words) -> Result<()> {
        if self.session.transaction != Transaction::Broken {
            return Ok(());
        }
        if Transaction::is_ended_by(words) {
            self.session.transaction = Transaction::Absent;
            bail!("the transaction was lost with its connection. None of it has run, unless you interrupted its EXEC");
        }
        bail!("not sent: the connection was lost after MULTI or WATCH. Type DISCARD to go on")
    }

    /// The reply, unless the command has none or its confirmations are printed already.
    async fn exchange(&mut self, words: &Words) -> Result<Option<Value>> {
        if let Followed::Yes(notice) = self.session.prepare_for(words).await? {
            self.announce(&notice)?;
        }
        let deadline_ns = Session::election_deadline_ns();
        let mut redirects = 0;
        loop {
            self.session.connection().await?.send(words).await?;
            let Some(reply) = self.await_reply(words).await? else { return Ok(None) };
            let followed = if redirects < REDIRECTS_MAX {
                self.session.follow(words, &reply, deadline_ns).await?
            } else {
                Followed::No
            };
            match followed {
                Followed::No => return self.session.note(words, &reply).await.map(|()| Some(reply)),
                Followed::Later => {}
                Followed::Yes(notice) => {
                    self.announce(&notice)?;
                    if redirects > 0 {
                        time::sleep(REDIRECT_PAUSE * redirects).await;
                    }
                    redirects += 1;
                }
            }
        }
    }

    fn announce(&mut self, notice: &str) -> Result<()> {
        if self.announces_redirects { self.printer.screen.print_line(notice) } else { Ok(()) }
    }

    /// A command without keys, such as SHUTDOWN, is meant for the node that the user has seen in the prompt.
    async fn connect_for(&mut self, words: &Words) -> Result<()> {
        let meant = self.session.place().clone();
        let reached = self.session.connection().await?.place().clone();
        if reached != meant && request::keys_of(words).is_empty() {
            bail!("not sent: {meant} does not answer. The client is now connected to {reached}");
        }
        Ok(())
    }

    async fn await_reply(&mut self, words: &Words) -> Result<Option<Value>> {
        let mut confirmations = self.session.subscriptions.confirmations_for(words);
        loop {
            let value = match self.session.connection().await?.read().await {
                Ok(value) => value,
                Err(_) if is_command(words, "shutdown") => break self.session.disconnect(),
                Err(error) if is_command(words, "exec") => {
                    self.session.transaction = Transaction::Absent;
                    bail!("{error:#}. The transaction may have run or not");
                }
                Err(error) => return Err(error),
            };
            let is_subscribed = confirmations > 0 || !self.session.subscriptions.is_empty();
            let expects_array = is_subscribed && self.session.handshake.protocol == Protocol::Resp2;
            match self.session.subscriptions.note(&value, expects_array) {
                Some(name) => {
                    self.printer.print(&value)?;
                    if is_command(words, name) && confirmations > 0 {
                        confirmations -= 1;
                        if confirmations == 0 {
                            break;
                        }
                    }
                }
                None if matches!(value, Value::Push(_)) => self.printer.print_unasked(&value)?,
                None => return Ok(Some(value)),
            }
        }
        Ok(None)
    }

    /// Prints the help on a command or a group, as the server describes it.
    pub async fn help(&mut self, topic: &[Vec<u8>]) -> Result<()> {
        let mut catalog = None;
        if self.session.is_idle() {
            catalog = Catalog::fetch(self.session.connection().await?).await?;
        }
        self.printer.screen.print(help::text(topic, &catalog.unwrap_or_else(Catalog::built_in)))
    }

    pub fn is_listening(&self) -> bool {
        self.session.is_monitoring || !self.session.subscriptions.is_empty()
    }

    /// Prints what arrives after SUBSCRIBE or MONITOR. After other commands it returns at once.
    pub async fn listen(&mut self, listening: Listening<'_>) -> Result<()> {
        while self.is_listening() {
            // The lines of MONITOR look like replies, so no command may follow it.
            if let Listening::Until(has_input) = listening
                && !self.session.is_monitoring
                && has_input()
            {
                break;
            }
            let Ok(received) = time::timeout(INPUT_POLL, self.session.connection().await?.read()).await else {
                continue;
            };
            let value = received.inspect_err(|_| self.session.disconnect())?;
            if self.session.subscriptions.note(&value, true).is_none() && matches!(value, Value::Push(_)) {
                self.printer.print_unasked(&value)?;
            } else {
                self.printer.print(&value)?;
            }
        }
        Ok(())
    }
}
