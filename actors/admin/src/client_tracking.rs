//! The commands of client-side caching: CLIENT TRACKING, CACHING, GETREDIR and TRACKINGINFO.

use crate::options::{choice, on_or_off};
use simurgh_node::client::Client;
use simurgh_node::registry::tracking_mode::TrackingFlags;
use simurgh_node::replies::{bulk_array, number_field};
use simurgh_protocol::number::parse_i64;
use simurgh_protocol::{Args, CommandError};
use simurgh_storage::Shards;

/// The options of CLIENT TRACKING.
struct Options<'a> {
    is_on: bool,
    mode: TrackingFlags,
    redirect: u64,
    prefixes: Vec<&'a [u8]>,
}

impl<'a> Options<'a> {
    fn read(client: &Client, args: &Args<'a>) -> Result<Self, CommandError> {
        let (mut mode, mut redirect, mut prefixes, mut index) = (TrackingFlags::ON, 0, Vec::new(), 3);
        let switches = [
            ("BCAST", TrackingFlags::BCAST),
            ("OPTIN", TrackingFlags::OPTIN),
            ("OPTOUT", TrackingFlags::OPTOUT),
            ("NOLOOP", TrackingFlags::NOLOOP),
        ];
        while index < args.len() {
            if args.is(index, "REDIRECT") && index + 1 < args.len() {
                if redirect != 0 {
                    return Err(CommandError::Text("ERR A client can only redirect to a single other client"));
                }
                index += 1;
                let id = parse_i64(args.at(index)).ok_or(CommandError::NotAnInteger)?;
                redirect = u64::try_from(id).unwrap_or(0);
                if client.node.clients().get(redirect).is_none() {
                    return Err(CommandError::Text("ERR The client ID you want redirect to does not exist"));
                }
            } else if args.is(index, "PREFIX") && index + 1 < args.len() {
                index += 1;
                prefixes.push(args.at(index));
            } else {
                mode = mode.with(choice(args.at(index), &switches).ok_or(CommandError::Syntax)?);
            }
            index += 1;
        }
        Ok(Self { is_on: on_or_off(args.at(2))?, mode, redirect, prefixes })
    }

    /// Checks the options against each other and against the client's current mode.
    fn check(&self, before: TrackingFlags) -> Result<(), CommandError> {
        let (is_broadcast, is_tracking) = (self.mode.has(TrackingFlags::BCAST), before.has(TrackingFlags::ON));
        let (opts_in, opts_out) = (self.mode.has(TrackingFlags::OPTIN), self.mode.has(TrackingFlags::OPTOUT));
        let text = if !is_broadcast && !self.prefixes.is_empty() {
            "ERR PREFIX option requires BCAST mode to be enabled"
        } else if is_tracking && before.has(TrackingFlags::BCAST) != is_broadcast {
            "ERR You can't switch BCAST mode on/off before disabling tracking for this client, and then re-enabling it with a \
             different mode."
        } else if is_broadcast && (opts_in || opts_out) {
            "ERR OPTIN and OPTOUT are not compatible with BCAST"
        } else if opts_in && opts_out {
            "ERR You can't specify both OPTIN mode and OPTOUT mode"
        } else if (opts_in && before.has(TrackingFlags::OPTOUT)) || (opts_out && before.has(TrackingFlags::OPTIN)) {
            "ERR You can't switch OPTIN/OPTOUT mode before disabling tracking for this client, and then re-enabling it with a \
             different mode."
        } else {
            return Ok(());
        };
        Err(CommandError::Text(text))
    }
}

/// CLIENT TRACKING (ON | OFF) \[REDIRECT client-id\] \[PREFIX prefix ...\] \[BCAST\] \[OPTIN\] \[OPTOUT\] \[NOLOOP\].
pub fn tracking(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let options = Options::read(client, args)?;
    if options.is_on {
        options.check(client.shared.tracking.get())?;
        let node = client.node.clone();
        if options.mode.has(TrackingFlags::BCAST) {
            node.observers().tracking.check_prefixes(&client.shared, &options.prefixes)?;
        }
        node.observers().tracking.begin(&client.shared, options.mode, options.redirect, &options.prefixes);
        client.session.caching.tracks_reads = !options.mode.has(TrackingFlags::BCAST);
        client.effects.watching = true;
    } else {
        end(client);
    }
    client.reply.ok();
    Ok(())
}

/// Stops the client's tracking.
pub(crate) fn end(client: &mut Client) {
    client.node.observers().tracking.end(&client.shared);
    (client.session.caching.tracks_reads, client.session.caching.is_opted) = (false, false);
}

/// CLIENT CACHING (YES | NO): whether the next command's keys are tracked.
pub fn caching(client: &mut Client, args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let mode = client.shared.tracking.get();
    if !mode.has(TrackingFlags::ON) {
        return Err(CommandError::Text(
            "ERR CLIENT CACHING can be called only when the client is in tracking mode with OPTIN or OPTOUT mode enabled",
        ));
    }
    match (args.is(2, "YES"), args.is(2, "NO")) {
        (true, _) if !mode.has(TrackingFlags::OPTIN) => {
            Err(CommandError::Text("ERR CLIENT CACHING YES is only valid when tracking is enabled in OPTIN mode."))
        }
        (_, true) if !mode.has(TrackingFlags::OPTOUT) => {
            Err(CommandError::Text("ERR CLIENT CACHING NO is only valid when tracking is enabled in OPTOUT mode."))
        }
        (false, false) => Err(CommandError::Syntax),
        (true, _) | (_, true) => {
            client.session.caching.is_opted = true;
            client.reply.ok();
            Ok(())
        }
    }
}

/// CLIENT GETREDIR.
pub fn getredir(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    client.reply.integer(client.shared.tracking.redirect_told());
    Ok(())
}

/// CLIENT TRACKINGINFO.
pub fn trackinginfo(client: &mut Client, _args: &Args<'_>, _shards: &mut dyn Shards) -> Result<(), CommandError> {
    let mode = client.shared.tracking.get();
    let flags = [
        (if mode.has(TrackingFlags::ON) { "on" } else { "off" }, true),
        ("bcast", mode.has(TrackingFlags::BCAST)),
        ("optin", mode.has(TrackingFlags::OPTIN)),
        ("caching-yes", mode.has(TrackingFlags::OPTIN) && client.session.caching.is_opted),
        ("optout", mode.has(TrackingFlags::OPTOUT)),
        ("caching-no", mode.has(TrackingFlags::OPTOUT) && client.session.caching.is_opted),
        ("noloop", mode.has(TrackingFlags::NOLOOP)),
        ("broken_redirect", mode.has(TrackingFlags::BROKEN)),
    ];
    let prefixes = client.node.observers().tracking.prefixes_of(&client.shared);
    let reply = &mut client.reply;
    reply.map(3);
    reply.bulk(b"flags");
    let set = flags.iter().filter(|(_, is_set)| *is_set);
    reply.set(set.clone().count());
    set.for_each(|(name, _)| reply.bulk(name.as_bytes()));
    number_field(reply, "redirect", client.shared.tracking.redirect_told());
    reply.bulk(b"prefixes");
    bulk_array(reply, prefixes);
    Ok(())
}
