//! A password that the server no longer needs is nowhere in its memory.

use super::ok;
use crate::service::site::Site;
use simurgh_tests::client::TestClient;
use simurgh_tests::kit::{ask, assert_has, connect_raw, read, send_pipeline, start, wait_for_info};
use simurgh_tests::server::free_address;
use std::collections::BTreeSet;
use std::fs::File;
use std::io::Write;
use std::os::unix::fs::FileExt;
use std::time::{Duration, Instant};

/// Every password holds this, followed by four letters that say how it came.
const MARK: &str = "Zq7wiped-";
const BLOCK_BYTES: usize = 256;
/// The buffers of a ring are not wiped.
const OPTIONS: &str = "redis.conf --threads 2 --io-backend epoll";

/// The mark lies after the bytes that an allocator may overwrite in freed memory.
fn password(way: &str) -> String {
    format!("sixteen-bytes-in{MARK}{way}")
}

/// The four bytes after each `mark` in the writable memory of the site's server.
fn found_after(site: &Site, mark: &str) -> BTreeSet<String> {
    let memory = File::open(format!("/proc/{}/mem", site.pid())).unwrap();
    let mut found = BTreeSet::new();
    for line in site.read(&format!("/proc/{}/maps", site.pid())).lines().filter(|line| line.contains(" rw")) {
        let mut ends = line.split(['-', ' ']).map(|end| u64::from_str_radix(end, 16).unwrap());
        let (start, end) = (ends.next().unwrap(), ends.next().unwrap());
        let mut bytes = vec![0; (end - start) as usize];
        // A mapping may have gone meanwhile.
        let length = memory.read_at(&mut bytes, start).unwrap_or(0);
        // `contains` is quick even without optimisation.
        let blocks = bytes[..length].chunks(BLOCK_BYTES).enumerate().filter(|(_, it)| it.contains(&mark.as_bytes()[0]));
        for at in blocks.flat_map(|(number, block)| number * BLOCK_BYTES..number * BLOCK_BYTES + block.len()) {
            if let Some(rest) = bytes[at..].strip_prefix(mark.as_bytes()) {
                found.insert(rest.iter().take(4).map(|&byte| char::from(byte)).collect());
            }
        }
    }
    found
}

/// Other threads may need a moment to let go of a password.
#[track_caller]
fn assert_only(site: &Site, wanted: &[&str]) {
    let deadline = Instant::now() + Duration::from_secs(10);
    while !found_after(site, MARK).iter().eq(wanted) && Instant::now() < deadline {
        std::thread::sleep(Duration::from_millis(100));
    }
    assert_eq!(Vec::from_iter(found_after(site, MARK)), wanted);
}

/// A connection of its own, so that no later request overwrites the bytes of this one.
fn connect_as_admin(site: &Site) -> TestClient {
    super::sign_in(site, "admin")
}

#[test]
fn passwords_of_requests_are_wiped_and_a_value_is_found() {
    let target = start(&["--requirepass", &password("migr")]);
    let mut site = Site::new("ours");
    site.write("redis.conf", "user admin on nopass ~* +@all\nrename-command hello greet\n");
    let mut client = site.start(OPTIONS);
    ok(&mut client, "MSET moved 1 kept Zq7stored-data");
    let migrate = format!("MIGRATE 127.0.0.1 {} moved 0 60000 COPY REPLACE AUTH", target.address.port());
    for (request, way, reply) in [
        ("ACL SETUSER app on +@all >", "user", "OK"),
        ("AUTH app ", "user", "OK"),
        ("GREET 2 AUTH app ", "user", "server"),
        ("AUTH app ", "typo", "WRONGPASS"),
        (&format!("{migrate} "), "migr", "OK"),
        ("ACL SETUSER app <", "user", "OK"),
    ] {
        let request = format!("{request}{}", password(way));
        let mut client = connect_as_admin(&site);
        assert_has(&ask(&mut client, &request.split(' ').collect::<Vec<_>>()), reply);
        assert_only(&site, &[]);
        ask(&mut client, &request);
        assert_only(&site, &[]);
    }

    let (rule, long) = (format!(">{}", password("pipe")), "x".repeat(500));
    let setuser = ["ACL", "SETUSER", "app", &rule];
    send_pipeline(&mut client, &[&["MULTI"], &setuser, &["SET", "long", &long], &["EXEC"], &setuser, &["QUIT"]]);
    assert_eq!([(); 7].map(|()| read(&mut client)), ["OK", "QUEUED", "QUEUED", "OK OK", "OK", "OK", "closed"]);
    assert_only(&site, &[]);
    assert!(found_after(&site, "Zq7stored-").contains("data"));
}

#[test]
fn passwords_of_the_configuration_are_wiped_once_they_are_replaced() {
    let directives = ["requirepass", "masterauth", "group-secret", "group-sentinel-password", "tls-key-file-pass"];
    let mut site = Site::new("ours");
    let lines = directives.map(|name| format!("{name} \"{}\"\n", password("file"))).concat();
    site.write("redis.conf", format!("aclfile users.acl\ninclude more.conf\n{lines}"));
    site.write("more.conf", format!("group-second-secret {}\n", password("more")));
    site.write("users.acl", format!("user admin on nopass ~* +@all\nuser app on >{}\n", password("acls")));
    let _idle = site.start(OPTIONS);
    let mut client = connect_as_admin(&site);
    assert_only(&site, &["file", "more"]);
    ok(&mut client, "ACL LOAD");
    assert_only(&site, &["file", "more"]);

    let primary = start(&["--requirepass", &password("next")]);
    for name in directives.into_iter().chain(["group-second-secret"]) {
        assert_eq!(ask(&mut client, &["CONFIG", "SET", name, &password("next")]), "OK");
    }
    ok(&mut client, "CONFIG REWRITE");
    assert_only(&site, &["next"]);
    ok(&mut client, &format!("REPLICAOF 127.0.0.1 {}", primary.address.port()));
    wait_for_info(&mut client, "master_link_status", "up");
    assert_has(&ask(&mut connect_as_admin(&site), "CONFIG GET *"), &password("next"));
    let mut admin = connect_as_admin(&site);
    for command in ["MULTI", "CONFIG GET masterauth", "INFO"] {
        ask(&mut admin, command);
    }
    assert_has(&ask(&mut admin, "EXEC"), &password("next"));
    for name in directives.into_iter().chain(["group-second-secret"]) {
        ok(&mut client, &format!("CONFIG SET {name} other"));
    }
    assert_only(&site, &[]);
}

#[test]
fn passwords_of_http_headers_are_wiped() {
    // "sixteen-bytes-inZq7wiped-http" in Base64, alone and after "app:".
    const ENCODED: [&str; 2] =
        ["c2l4dGVlbi1ieXRlcy1pblpxN3dpcGVkLWh0dHA=", "YXBwOnNpeHRlZW4tYnl0ZXMtaW5acTd3aXBlZC1odHRw"];
    let (mut site, address) = (Site::new("ours"), free_address().unwrap());
    site.write("redis.conf", format!("http-port {}\nuser app on +@all >{}\n", address.port(), password("http")));
    assert_eq!(ask(&mut site.start(OPTIONS), "PING"), "PONG");
    for (path, header, encoded) in [
        ("/console/history", "Console-Authorization: YXBw", ENCODED[0]),
        ("/metrics", "Authorization: Basic", ENCODED[1]),
    ] {
        let mut stream = connect_raw(address);
        let request = format!("GET {path} HTTP/1.0\r\nHost: localhost\r\n{header} {encoded}\r\n\r\n");
        stream.write_all(request.as_bytes()).unwrap();
        assert_has(&std::io::read_to_string(stream).unwrap(), "200 OK");
        assert_only(&site, &[]);
        assert_eq!(found_after(&site, &encoded[16..]), BTreeSet::new());
    }
}
