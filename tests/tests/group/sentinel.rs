//! Sentinel's commands and events, on the port for clients and on a port of their own.

use crate::nodes::{GroupNode, free_port, three};
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, connect, read};

#[test]
fn every_node_names_the_primary_and_tells_of_a_new_one() {
    let [a, b, c] = three("");
    let port = |node: &GroupNode| node.server.address.port();
    assert_eq!(c.ask("SENTINEL GET-MASTER-ADDR-BY-NAME mymaster"), format!("127.0.0.1 {}", port(&a)));
    assert_eq!(c.ask("SENTINEL GET-MASTER-ADDR-BY-NAME other"), "NilArray");
    assert_eq!(c.ask("SENTINEL MASTER other"), "ERR No such master with that name");
    assert_has(&c.ask("SENTINEL MASTERS"), "flags master");
    assert_has(&a.ask("SENTINEL REPLICAS mymaster"), &format!("port {}", port(&b)));
    let mut subscriber = connect(&c.server);
    ask(&mut subscriber, "SUBSCRIBE +switch-master");
    assert_eq!(a.ask(&format!("FAILOVER TO 127.0.0.1 {}", port(&b))), "OK");
    let expected = format!("message +switch-master mymaster 127.0.0.1 {} 127.0.0.1 {}", port(&a), port(&b));
    assert_eq!(read(&mut subscriber), expected);
}

#[test]
fn the_sentinel_port_has_its_own_password_and_reaches_no_data() {
    let port = free_port();
    let a = GroupNode::start("a", &format!("--group-sentinel-port {port} --group-sentinel-password watch"));
    assert_has(&a.ask("SENTINEL MASTERS"), "ERR unknown command 'SENTINEL'");
    assert_eq!(a.ask("GROUP CREATE"), "OK");
    let mut client = TestClient::connect(([127, 0, 0, 1], port).into()).unwrap();
    assert_has(&ask(&mut client, "SENTINEL MASTERS"), "NOAUTH");
    assert_has(&ask(&mut client, "AUTH wrong"), "WRONGPASS");
    assert_eq!(ask(&mut client, "AUTH watch"), "OK");
    assert_has(&ask(&mut client, "INFO"), "redis_mode:sentinel");
    assert_has(&ask(&mut client, "SENTINEL MASTER mymaster"), &format!("port {}", a.server.address.port()));
    assert_has(&ask(&mut client, "GET k"), "unknown command");
    assert_eq!(ask(&mut client, "PSUBSCRIBE *"), "psubscribe * 1");
    assert_eq!(a.ask("PUBLISH private text"), "0");
    let _b = a.start_beside("b", "");
    assert_has(&read(&mut client), "pmessage * +slave slave 127.0.0.1:");
}
