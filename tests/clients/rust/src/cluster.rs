//! Reads lines `KEY VALUE`, sends each as RPUSH through the cluster client of redis-rs, and prints OK or the error.
//!
//! usage: redis-rs-cluster PORT...

use anyhow::{Context, Result};
use redis::cluster::ClusterClient;
use std::time::Duration;

/// The defaults are too short for a busy machine.
const PATIENCE: Duration = Duration::from_secs(20);

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<()> {
    let nodes = std::env::args().skip(1).map(|port| format!("redis://127.0.0.1:{port}"));
    // Short waits and many of them, so that the library's own retries outlast a failover.
    let client = ClusterClient::builder(nodes)
        .retries(200)
        .retry_wait_formula(200, 1)
        .min_retry_wait(50)
        .connection_timeout(PATIENCE)
        .response_timeout(PATIENCE)
        .build()?;
    // The blocking connection never leaves a primary that stays dead, with Valkey too.
    let mut connection = client.get_async_connection().await?;
    // Lines are read on another thread, since the connection's tasks must run in between.
    while let Some(line) = tokio::task::spawn_blocking(|| std::io::stdin().lines().next()).await? {
        let line = line?;
        let (key, value) = line.split_once(' ').context("a line must be KEY VALUE")?;
        match redis::cmd("RPUSH").arg(key).arg(value).exec_async(&mut connection).await {
            Ok(()) => println!("OK"),
            Err(error) => println!("{:?}: {:?}", error.kind(), error.to_string()),
        }
    }
    Ok(())
}
