//! Tells the page which commands its user may run, so that it offers no button that would be refused.
//!
//! Trying a command would fill ACL LOG, and ACL DRYRUN is for administrators. The question comes in headers, because a proxy
//! would write the name of a key in a URL to its log.
//!
//! | header | holds |
//! | --- | --- |
//! | `Console-Commands` | names such as `hset,xgroup\|create`; the answer lists the allowed ones |
//! | `Console-Database` | the number of the database |
//! | `Console-Name` | a key or channel in Base64; without it, a write is allowed if it is for some key |

use crate::http::request::HttpRequest;
use crate::http::response::HttpResponse;
use base64ct::{Base64, Encoding};
use simurgh_node::Node;
use simurgh_protocol::acl::{AclRequest, AclUser};
use simurgh_protocol::command::{Categories, Lookup};
use simurgh_queries::OwnedWords;

const COMMANDS_MAX: usize = 64;

pub(super) fn answer(node: &Node, request: &HttpRequest, user: &AclUser) -> HttpResponse {
    let Some(question) = Question::parse(request) else {
        return HttpResponse::text(400, "This page needs valid Console-Commands, Console-Database and Console-Name");
    };
    let allowed: Vec<&str> =
        question.commands.iter().copied().filter(|command| question.is_allowed(node, user, command)).collect();
    HttpResponse::text(200, allowed.join(","))
}

struct Question<'a> {
    commands: Vec<&'a str>,
    database: usize,
    name: Option<Vec<u8>>,
}

impl<'a> Question<'a> {
    fn parse(request: &'a HttpRequest) -> Option<Self> {
        let commands: Vec<&str> = request.header("console-commands")?.split(',').collect();
        let database = request.header("console-database")?.parse().ok()?;
        let name = request.header("console-name").map(Base64::decode_vec).transpose().ok()?;
        (commands.len() <= COMMANDS_MAX).then_some(Self { commands, database, name })
    }

    fn is_allowed(&self, node: &Node, user: &AclUser, full_name: &str) -> bool {
        let mut words: Vec<&[u8]> = full_name.splitn(2, '|').map(str::as_bytes).collect();
        let Lookup::Found(command) = node.configuration().renames.lookup(words[0], words.get(1).copied()) else {
            return false;
        };
        let is_read_only =
            node.store().replication().is_replica() && node.configuration().current().config.replication.is_read_only;
        let is_write = command.spec().categories.contains(Categories::WRITE);
        if is_read_only && is_write {
            return false;
        }
        match &self.name {
            Some(name) => {
                words.push(name);
                let words = OwnedWords::new(words);
                let databases = node.store().layout().databases;
                user.check(&AclRequest { command, args: words.args(), database: self.database, databases }).is_ok()
            }
            None if is_write => user.may_write_some_key(command, self.database),
            None => user.allows_command(command),
        }
    }
}
