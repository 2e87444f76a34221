//! One client as a line of CLIENT LIST, with the fields of Redis 8.2.
//!
//! Three fields differ from Redis. `fd` is -1, because the kernel crate hides descriptors. `argv-mem` is 0 except for
//! the caller, because arguments stay in the query buffer. Output beyond 16 KiB shows as `oll` and `omem`, which
//! monitoring tools use to find slow readers.

use crate::registry::shared::ClientShared;
use crate::registry::subscriptions::SubscriptionKind;
use crate::registry::tracking_mode::TrackingFlags;
use simurgh_kernel::net::Address;
use simurgh_protocol::command::Command;
use std::io::Write;
use std::net::SocketAddr;
use std::sync::atomic::Ordering::Relaxed;

/// The size of Redis's fixed reply buffer. The excess counts as the output list.
const OUTPUT_OWN: u64 = 16 * 1024;

/// The value of a field. With `Display`, formatting takes most of the time of CLIENT LIST.
trait FieldText {
    fn append_to(&self, out: &mut Vec<u8>);
}

macro_rules! field_text {
    ($($type:ty),+ => |$value:ident, $out:ident| $append:expr) => {$(
        impl FieldText for $type {
            fn append_to(&self, $out: &mut Vec<u8>) {
                let $value = self;
                $append;
            }
        }
    )+};
}

field_text!(i32, i64, u16, u32, u64, usize => |number, out| match u8::try_from(*number) {
    Ok(digit @ 0..10) => out.push(b'0' + digit),
    _ => out.extend_from_slice(itoa::Buffer::new().format(*number).as_bytes()),
});
field_text!(&str, String, std::borrow::Cow<'_, str> => |text, out| out.extend_from_slice(text.as_bytes()));

impl FieldText for Address {
    fn append_to(&self, out: &mut Vec<u8>) {
        if let Self::Tcp(SocketAddr::V4(address)) = self {
            for (octet, separator) in address.ip().octets().into_iter().zip(*b"...:") {
                u16::from(octet).append_to(out);
                out.push(separator);
            }
            return address.port().append_to(out);
        }
        // Writing into memory does not fail.
        let _ = write!(out, "{self}");
    }
}

/// Inlined, so that the label is copied without a call.
#[inline(always)]
fn field(out: &mut Vec<u8>, label: &str, value: &impl FieldText) {
    out.extend_from_slice(label.as_bytes());
    value.append_to(out);
}

fn last_command(client: &ClientShared) -> &'static str {
    let index = (client.last_command.load(Relaxed) as usize).checked_sub(1);
    index.and_then(Command::spec_at).map_or("NULL", |spec| spec.name)
}

pub fn flags(client: &ClientShared) -> String {
    let flags: String = [
        ('O', client.is_monitor.load(Relaxed)),
        ('S', client.is_replica.load(Relaxed)),
        ('M', client.is_primary.load(Relaxed)),
        ('P', client.subscriptions.any()),
        ('x', client.multi.load(Relaxed) >= 0),
        ('b', client.waits()),
        ('t', client.tracking.get().has(TrackingFlags::ON)),
        ('R', client.tracking.get().has(TrackingFlags::BROKEN)),
        ('B', client.tracking.get().has(TrackingFlags::BCAST)),
        ('d', client.has_watched_in_vain()),
        ('A', client.close_asap.load(Relaxed)),
        ('U', matches!(client.address.remote, Address::Unix(_))),
        ('r', client.reads_on_replica()),
        ('e', client.no_evict.load(Relaxed)),
        ('T', client.no_touch.load(Relaxed)),
        ('I', client.is_import_source.load(Relaxed)),
    ]
    .iter()
    .filter(|(_, is_set)| *is_set)
    .map(|(flag, _)| *flag)
    .collect();
    if flags.is_empty() { "N".to_owned() } else { flags }
}

/// The line of a client, for the server's own log.
pub fn line(client: &ClientShared) -> String {
    let mut out = Vec::new();
    write_line(&mut out, client, 0, simurgh_kernel::time::wall_ms());
    String::from_utf8_lossy(&out).trim_end().to_owned()
}

/// Writes one line of CLIENT LIST.
pub fn write_line(out: &mut Vec<u8>, client: &ClientShared, argument_bytes: usize, now_ms: i64) {
    let pushed = client.inbox.pushed() as u64 + client.stream_behind.load(Relaxed);
    let waiting = client.output.load(Relaxed) + pushed;
    let capacity = client.output_capacity.load(Relaxed);
    let excess = waiting.saturating_sub(OUTPUT_OWN);
    let (input, input_free) = (client.query_buffer.load(Relaxed), client.query_buffer_free.load(Relaxed));
    let multi_memory = client.multi_memory.load(Relaxed);
    let own = client.memory_beside() + argument_bytes;
    let total = own as u64 + input + input_free + multi_memory + capacity + pushed;
    field(out, "id=", &client.id);
    field(out, " addr=", &client.address.remote);
    field(out, " laddr=", &client.address.local);
    field(out, " fd=", &-1);
    field(out, " name=", &String::from_utf8_lossy(&client.texts().name));
    field(out, " age=", &client.age_seconds(now_ms));
    field(out, " idle=", &client.idle_seconds(now_ms));
    field(out, " flags=", &flags(client));
    if client.may_redirect.load(Relaxed) {
        field(out, " capa=", &"r");
    }
    field(out, " db=", &client.database.load(Relaxed));
    field(out, " sub=", &client.subscriptions.count(SubscriptionKind::Channel));
    field(out, " psub=", &client.subscriptions.count(SubscriptionKind::Pattern));
    field(out, " ssub=", &client.subscriptions.count(SubscriptionKind::ShardChannel));
    field(out, " multi=", &client.multi.load(Relaxed));
    // After a watched key has changed, no watches are reported.
    field(out, " watch=", &if client.has_watched_in_vain() { 0 } else { client.watch.load(Relaxed) });
    field(out, " qbuf=", &input);
    field(out, " qbuf-free=", &input_free);
    field(out, " argv-mem=", &argument_bytes);
    field(out, " multi-mem=", &multi_memory);
    field(out, " rbs=", &capacity);
    field(out, " rbp=", &client.output_peak.load(Relaxed));
    field(out, " obl=", &waiting.min(OUTPUT_OWN));
    field(out, " oll=", &excess.div_ceil(OUTPUT_OWN));
    field(out, " omem=", &excess);
    field(out, " tot-mem=", &total);
    field(out, " events=", if waiting > 0 { &"rw" } else { &"r" });
    field(out, " cmd=", &last_command(client));
    client.with_user_name(|name| field(out, " user=", &String::from_utf8_lossy(name)));
    field(out, " redir=", &client.tracking.redirect_told());
    field(out, " resp=", &client.resp.load(Relaxed));
    field(out, " lib-name=", &String::from_utf8_lossy(&client.texts().lib_name));
    field(out, " lib-ver=", &String::from_utf8_lossy(&client.texts().lib_ver));
    field(out, " io-thread=", &client.core());
    field(out, " tot-net-in=", &client.net_input.load(Relaxed));
    field(out, " tot-net-out=", &client.net_output.load(Relaxed));
    field(out, " tot-cmds=", &client.commands.load(Relaxed));
    out.push(b'\n');
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::registry::test_client;

    #[test]
    fn a_line_has_the_fields_of_redis_in_their_order() {
        let client = test_client(7);
        client.texts().name = b"me".to_vec();
        client.output.store(OUTPUT_OWN + 5, Relaxed);
        let mut out = Vec::new();
        write_line(&mut out, &client, 10, 3_999);
        let line = String::from_utf8(out).expect("text");
        let names: Vec<&str> =
            line.split(' ').filter_map(|field| field.split_once('=')).map(|(name, _)| name).collect();
        assert_eq!(
            names.join(" "),
            "id addr laddr fd name age idle flags db sub psub ssub multi watch qbuf qbuf-free argv-mem multi-mem rbs rbp obl \
             oll omem tot-mem events cmd user redir resp lib-name lib-ver io-thread tot-net-in tot-net-out tot-cmds"
        );
        assert!(
            line.starts_with("id=7 addr=127.0.0.1:50000 laddr=127.0.0.1:6379 fd=-1 name=me age=2 idle=2 flags=N db=0 ")
        );
        assert!(line.contains(" obl=16384 oll=1 omem=5 "), "{line}");
        assert!(line.contains(" cmd=NULL user=default redir=-1 resp=2 lib-name= lib-ver= io-thread=1 "), "{line}");
        assert!(line.ends_with(" tot-cmds=0\n"));
    }

    #[test]
    fn flags_stand_in_the_order_of_redis() {
        let client = test_client(7);
        assert_eq!(flags(&client), "N");
        client.no_touch.store(true, Relaxed);
        client.no_evict.store(true, Relaxed);
        assert_eq!(flags(&client), "eT");
        client.is_monitor.store(true, Relaxed);
        client.multi.store(0, Relaxed);
        assert_eq!(flags(&client), "OxeT");
    }
}
