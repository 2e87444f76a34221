//! Connection commands: PING, ECHO, HELLO, AUTH, SELECT, RESET, QUIT.

use simurgh_node::client::Client;
use simurgh_node::client::reply_mode::ReplyMode;
use simurgh_node::client::session::Close;
use simurgh_node::client::transaction::end_watch;
use simurgh_node::replies::{number_field, text_field};
use simurgh_protocol::acl::DEFAULT_USER;
use simurgh_protocol::knobs::Knob;
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::resp::Protocol;
use simurgh_protocol::shared_bytes::SHARED_BYTES_MIN;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;
use std::sync::atomic::Ordering::Relaxed;

/// PING \[message\].
pub fn ping(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.len() > 2 {
        return Err(CommandError::WrongArity("ping"));
    }
    if client.session.is_subscriber && client.reply.protocol() == Protocol::Resp2 {
        client.reply.array(2);
        client.reply.bulk(b"pong");
        client.reply.bulk(args.get(1).unwrap_or_default());
        return Ok(());
    }
    match args.get(1) {
        Some(message) => client.reply.bulk(message),
        None => client.reply.simple("PONG"),
    }
    Ok(())
}

/// ECHO message.
pub fn echo(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    if args.at(1).len() < Knob::SharedString.or(SHARED_BYTES_MIN) {
        client.reply.bulk(args.at(1));
    } else {
        client.reply.bulk_shared(client.effects.request.share_or_copy(args.at(1)));
        client.effects.has_unusual_reply = true;
    }
    Ok(())
}

/// QUIT: closes once the replies so far have been sent.
pub fn quit(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.ok();
    client.session.close = Some(Close::AfterReply);
    Ok(())
}

/// SELECT index.
pub fn select(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let index = parse_i64(args.at(1)).ok_or(CommandError::NotAnInteger)?;
    if i32::try_from(index).is_err() {
        return Err(CommandError::Text("ERR value is out of range, value must between -2147483648 and 2147483647"));
    }
    match usize::try_from(index) {
        Ok(index) if index < client.node.store().layout().databases => client.session.database = index,
        _ => return Err(CommandError::DatabaseOutOfRange),
    }
    client.reply.ok();
    Ok(())
}

/// RESET: restores the state of a new connection.
pub fn reset(client: &mut Client, _args: &Args<'_>, shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.session.transaction = None;
    end_watch(client, shards);
    super::pubsub::reset(client);
    super::client_tracking::end(client);
    if client.session.is_monitor {
        let shared = client.shared.clone();
        client.node.observers().monitors.remove(&shared);
        client.session.is_monitor = false;
    }
    client.session.database = 0;
    client.reply.step_mode(ReplyMode::reset);
    client.session.no_touch = false;
    client.session.durability.reset();
    client.shared.no_touch.store(false, Relaxed);
    client.shared.is_import_source.store(false, Relaxed);
    client.shared.is_read_only.store(false, Relaxed);
    client.choose_expiry();
    client.shared.no_evict.store(false, Relaxed);
    client.shared.texts().name = Vec::new();
    client.reply.set_protocol(Protocol::Resp2);
    client.shared.resp.store(2, Relaxed);
    client.session.sign_out();
    client.reply.simple("RESET");
    Ok(())
}

/// AUTH \[username\] password.
pub fn auth(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let (user, password) = match args.len() {
        2 if client.live().settings.users.default_user().takes_any_password() => {
            return Err(CommandError::Text(
                "ERR AUTH <password> called without any password configured for the default user. Are you sure your \
                 configuration is correct?",
            ));
        }
        2 => (DEFAULT_USER, args.at(1)),
        3 => (args.at(1), args.at(2)),
        _ => return Err(CommandError::Syntax),
    };
    client.session.authenticate(args.at(0), user, password)?;
    client.reply.ok();
    Ok(())
}

/// HELLO \[protover \[AUTH username password\] \[SETNAME clientname\]\].
pub fn hello(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let protocol = match args.get(1).map(parse_i64) {
        None => None,
        Some(Some(2)) => Some(Protocol::Resp2),
        Some(Some(3)) => Some(Protocol::Resp3),
        Some(None) => return Err(CommandError::Text("ERR Protocol version is not an integer or out of range")),
        Some(Some(_)) => return Err(CommandError::Text("NOPROTO unsupported protocol version")),
    };
    let (mut credentials, mut name, mut index) = (None, None, 2);
    while index < args.len() {
        if args.is(index, "AUTH") && index + 2 < args.len() {
            credentials = Some((args.at(index + 1), args.at(index + 2)));
            index += 3;
        } else if args.is(index, "SETNAME") && index + 1 < args.len() {
            name = Some(args.at(index + 1));
            index += 2;
        } else {
            return Err(CommandError::repeats("ERR Syntax error in HELLO option '", args.at(index), "'"));
        }
    }
    name.map(super::client::check_name).transpose()?;
    if let Some((user, password)) = credentials {
        client.session.authenticate(args.at(0), user, password)?;
    }
    if !client.session.authenticated {
        return Err(CommandError::Text(
            "NOAUTH HELLO must be called with the client already authenticated, otherwise the HELLO <proto> AUTH <user> \
             <pass> option can be used to authenticate the client and select the RESP protocol version at the same time",
        ));
    }
    if let Some(name) = name {
        super::client::set_name(client, name)?;
    }
    if let Some(protocol) = protocol {
        client.reply.set_protocol(protocol);
        client.shared.resp.store(if protocol == Protocol::Resp3 { 3 } else { 2 }, Relaxed);
    }
    greet(client);
    Ok(())
}

fn greet(client: &mut Client) {
    let version = client.live().config.names.advertised_version.clone();
    let mode = if client.live().config.cluster.is_some() { "cluster" } else { "standalone" };
    let protocol = if client.reply.protocol() == Protocol::Resp3 { 3 } else { 2 };
    let reply = &mut *client.reply;
    reply.map(7);
    text_field(reply, "server", "redis");
    text_field(reply, "version", version);
    number_field(reply, "proto", protocol);
    number_field(reply, "id", client.shared.id);
    text_field(reply, "mode", mode);
    text_field(reply, "role", if client.node.store().replication().is_replica() { "replica" } else { "master" });
    reply.bulk(b"modules");
    super::module::reply_modules(reply);
}
