//! `bind`, and the first moment of a listening server.

use super::site::Site;
use simurgh_tests::kit::{ask, assert_has, wait_until};
use std::net::TcpListener;

#[test]
fn the_first_request_after_a_start_is_answered() {
    let mut site = Site::new("ours");
    for round in 1..=10 {
        assert_eq!(ask(&mut site.start(""), "INCR starts"), round.to_string());
        site.stop();
    }
}

fn a_taken_port_is_an_error_on_an_optional_address_too(program: &str) {
    let mut site = Site::new(program);
    // A machine without IPv6 shows the same rule on a second IPv4 address.
    let taken = TcpListener::bind("[::1]:0").or_else(|_| TcpListener::bind("127.0.0.2:0")).unwrap();
    site.address = taken.local_addr().unwrap();
    assert_has(&site.refusal(&format!("--bind 127.0.0.1 -{}", site.address.ip())), "Address already in use");
}
test_ours_and!(["redis-8.2"], a_taken_port_is_an_error_on_an_optional_address_too);

/// A new network namespace has no IPv6 address, as a container with IPv6 switched off.
fn a_missing_address_is_skipped_only_if_it_is_optional(program: &str) {
    let mut site = Site::new(program);
    site.wrap(&["unshare", "--map-root-user", "--net"]);
    if TcpListener::bind("[::1]:0").is_ok() {
        assert_has(&site.refusal("--bind * ::1"), "Cannot assign requested address");
    }
    assert_has(&site.refusal("--bind -::1"), "not listen anywhere");
    site.spawn("--bind * -::1");
    wait_until("the start", || site.read("output").contains("Ready to accept connections"));
}
test_ours_and!(["redis-8.2"], a_missing_address_is_skipped_only_if_it_is_optional, ignore = "needs user namespaces");

fn a_kernel_without_ipv6_is_no_error_while_another_address_is_left(program: &str) {
    let mut site = Site::new(program);
    site.inject("ipv6 97");
    assert_has(&site.refusal("--bind ::1"), "not listen anywhere");
    assert_eq!(ask(&mut site.start("--bind ::1 127.0.0.1"), "PING"), "PONG");
}
test_ours_and!(["redis-8.2"], a_kernel_without_ipv6_is_no_error_while_another_address_is_left);
