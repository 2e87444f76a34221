//! Records refusals on the ports whose connections are no clients of the node: HTTP and Sentinel.

use crate::access::audit_line::AuditLine;
use crate::access::log::Attempt;
use crate::node::Node;
use simurgh_kernel::net::Address;
use simurgh_kernel::time;

/// A login or a request that was refused.
pub struct SidePortDenial<'a> {
    /// `http` or `sentinel`.
    pub protocol: &'static str,
    pub remote: &'a Address,
    pub local: &'a Address,
    /// `auth` or `command`.
    pub reason: &'static str,
    pub object: &'a str,
    pub user: &'a [u8],
}

impl SidePortDenial<'_> {
    /// Adds the refusal to ACL LOG and the audit trail.
    pub fn record(self, node: &Node) {
        let Self { protocol, remote, local, reason, object, user } = self;
        let attempt = Attempt { reason, context: protocol, object: object.into(), username: user.into() };
        // Client libraries parse this as a line of CLIENT LIST, and some require these numbers.
        let client = format!(
            "id=0 addr={remote} laddr={local} name={protocol} age=0 idle=0 db=0 sub=0 psub=0 multi=-1 qbuf=0 \
             qbuf-free=0 argv-mem=0 obl=0 oll=0 omem=0 tot-mem=0"
        );
        let len_max = node.configuration.current().config.acl_log_len_max;
        node.acl_log().add(attempt, client, time::wall_ms(), len_max);
        if let Some(trail) = &node.audit {
            let line = AuditLine::new("denied").text("user", user).text("reason", reason).text("object", object);
            trail.record(line.text("address", remote.to_string()).text("protocol", protocol));
        }
    }
}
