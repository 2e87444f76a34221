//! How a tool reaches the server of a data folder without a password.
//!
//! The server listens nowhere for it. The tool creates a socket in the data folder, and the server connects to that. So a
//! request needs the right to write there. The server must also check that the socket's creator is root or its own user.
#![expect(clippy::disallowed_methods, reason = "the socket is not part of the simulated disk")]

use crate::waiting::time_since;
use simurgh_kernel::channel::{ChannelFrame, ProcessChannel};
use simurgh_kernel::os::files::socket_path;
use simurgh_kernel::{program, time};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::os::unix::net::{UnixListener, UnixStream};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// How often the server looks for a socket.
const LOOK: Duration = Duration::from_millis(250);
/// The server looks several times in this time.
pub const CONTACT_MIN: Duration = Duration::from_secs(3);

fn is_socket(path: &Path) -> bool {
    fs::symlink_metadata(path).is_ok_and(|found| found.file_type().is_socket())
}

/// The server's side: waits for a tool's socket with this name, and connects to it.
pub async fn next_tool(folder: &Path, name: &str) -> ProcessChannel {
    loop {
        time::sleep(LOOK).await;
        if is_socket(&folder.join(name))
            && let Ok(opened) = File::open(folder)
            && let Ok(channel) = ProcessChannel::connect(&socket_path(folder, &opened, name)).await
        {
            return channel;
        }
    }
}

/// The tool's side: a socket in the data folder. Dropping it removes its file.
pub struct ToolSocket {
    folder: File,
    path: PathBuf,
    listener: UnixListener,
}

impl ToolSocket {
    /// Creates the socket. `purpose` names the tool's work in an error, such as "upgrade".
    pub fn bind(folder: &Path, name: &str, purpose: &str) -> io::Result<Self> {
        let opened = File::open(folder)?;
        let path = socket_path(folder, &opened, name);
        if is_socket(&path) {
            if UnixStream::connect(&path).is_ok() {
                return Err(io::Error::other(format!("another {purpose} is waiting there")));
            }
            fs::remove_file(&path)?;
        }
        // The server must be able to connect to root's socket. Each side checks the other's user instead.
        let listener = program::without_umask(|| UnixListener::bind(&path))?;
        let socket = Self { folder: opened, path, listener };
        socket.listener.set_nonblocking(true)?;
        Ok(socket)
    }

    /// Returns the link to the server and its greeting, or `None` if no server has come within `patience`.
    pub async fn meet_server(self, patience: Duration) -> io::Result<Option<(ProcessChannel, ChannelFrame)>> {
        let (began_ns, owner) = (time::monotonic_ns(), self.folder.metadata()?.uid());
        while time_since(began_ns) < patience {
            if let Ok((stream, _)) = self.listener.accept() {
                let mut peer = ProcessChannel::new(stream)?;
                // macOS no longer knows the user of a peer that has closed.
                let is_trusted = peer.peer_user().is_ok_and(|user| user == owner || program::is_trusted_user(user));
                // Another tool connects too, to see whether the socket is in use. Only a server greets.
                if is_trusted && let Ok(Ok(greeting)) = time::timeout(CONTACT_MIN, peer.receive()).await {
                    return Ok(Some((peer, greeting)));
                }
            }
            time::sleep(Duration::from_millis(5)).await;
        }
        Ok(None)
    }
}

impl Drop for ToolSocket {
    fn drop(&mut self) {
        let _ = fs::remove_file(&self.path);
    }
}
