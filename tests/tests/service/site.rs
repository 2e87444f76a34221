//! A working folder and a server started in it. Only the address is preset, so that defaults can be tested.

use simurgh_tests::client::TestClient;
use simurgh_tests::failing_disk::shim;
use simurgh_tests::kit::{assert_has, wait_until};
use simurgh_tests::server::{HARNESS_VARIABLES, Program, free_address};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::{Child, Command, ExitStatus, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};

pub struct Site {
    pub program: PathBuf,
    pub folder: PathBuf,
    pub address: SocketAddr,
    /// Words in front of the program, such as `prlimit --nofile=100`.
    pub wrapper: Vec<String>,
    /// The standard input of the process.
    pub input: Option<std::os::fd::OwnedFd>,
    child: Option<Child>,
}

pub fn program(name: &str) -> PathBuf {
    std::path::absolute(Program::parse(name).unwrap().path().unwrap()).unwrap()
}

impl Site {
    pub fn new(name: &str) -> Self {
        static MADE: AtomicU32 = AtomicU32::new(0);
        let number = MADE.fetch_add(1, Ordering::Relaxed);
        let folder = std::env::temp_dir().join(format!("simurgh-service-{}-{number}", std::process::id()));
        std::fs::create_dir_all(&folder).unwrap();
        Self {
            program: program(name),
            folder,
            address: free_address().unwrap(),
            wrapper: Vec::new(),
            input: None,
            child: None,
        }
    }

    pub fn wrap(&mut self, words: &[&str]) {
        self.wrapper = words.iter().map(|&word| word.to_owned()).collect();
    }

    /// Makes system calls fail, as `failing_disk/shim.c` describes. The file `mounts` becomes the mount table.
    pub fn inject(&mut self, failures: &str) {
        self.write("failing", failures);
        let paths =
            [("LD_PRELOAD", shim().unwrap()), ("FAILING_DISK", "failing".into()), ("MOUNT_TABLE", "mounts".into())];
        self.wrapper = paths.map(|(name, path)| format!("{name}={}", self.folder.join(path).display())).into();
    }

    pub fn write(&self, name: &str, bytes: impl AsRef<[u8]>) {
        let path = self.folder.join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }

    pub fn read(&self, name: &str) -> String {
        String::from_utf8_lossy(&std::fs::read(self.folder.join(name)).unwrap_or_default()).into()
    }

    /// The server logs on a thread of its own, so a line can come after the reply that follows it.
    #[track_caller]
    pub fn wait_for_output(&self, text: &str) {
        wait_until(text, || self.read("output").contains(text));
    }

    pub fn has(&self, name: &str) -> bool {
        self.folder.join(name).exists()
    }

    fn command(&self, arguments: &str) -> Command {
        let mut command = Command::new("env");
        command.args(HARNESS_VARIABLES.map(|name| format!("-u{name}"))).args(&self.wrapper).arg(&self.program);
        command.args(arguments.split_whitespace()).args(["--port", &self.address.port().to_string()]);
        if !arguments.contains("--bind") {
            command.args(["--bind", "127.0.0.1"]);
        }
        command.current_dir(&self.folder);
        command
    }

    /// Fails unless `check-config` foresees whether our server starts. It cannot know what a service manager will pass.
    #[track_caller]
    fn assert_foreseen(&self, arguments: &str, starts: bool) {
        if self.program != program("ours") || self.input.is_some() {
            return;
        }
        let output = self.command(&format!("check-config {arguments}")).output().unwrap();
        let text = String::from_utf8_lossy(&output.stdout);
        let is_doubted = !starts && text.contains("a start would fail right now");
        assert!(output.status.success() == starts || is_doubted, "check-config {arguments}:\n{text}");
    }

    /// Starts the process with the blank-separated `arguments`. What it prints goes to the file `output`.
    pub fn spawn(&mut self, arguments: &str) {
        self.kill();
        let output = std::fs::File::create(self.folder.join("output")).unwrap();
        let mut command = self.command(arguments);
        let input = self.input.as_ref().map_or_else(Stdio::null, |input| input.try_clone().unwrap().into());
        command.stdin(input).stdout(output.try_clone().unwrap()).stderr(output);
        self.child = Some(command.spawn().unwrap());
    }

    /// Starts the server and connects as soon as its port is open.
    #[track_caller]
    pub fn start(&mut self, arguments: &str) -> TestClient {
        self.kill();
        self.assert_foreseen(arguments, true);
        // Another process may take the port between the look for it and its use.
        for _ in 0..3 {
            self.address = free_address().unwrap();
            self.spawn(arguments);
            let mut client = None;
            wait_until("the port", || {
                client = TestClient::connect(self.address).ok();
                client.is_some() || self.status().is_some_and(|status| !status.success())
            });
            match client {
                Some(client) => return client,
                None => assert_has(&self.read("output"), "Address already in use"),
            }
        }
        panic!("no port stays free");
    }

    /// What the server prints when it refuses to start.
    #[track_caller]
    pub fn refusal(&mut self, arguments: &str) -> String {
        self.spawn(arguments);
        wait_until("a refusal", || self.status().is_some() || self.read("output").contains("Ready to accept"));
        assert_eq!(self.status().and_then(|status| status.code()), Some(1));
        self.assert_foreseen(arguments, false);
        self.read("output")
    }

    pub fn pid(&self) -> u32 {
        self.child.as_ref().unwrap().id()
    }

    pub fn signal(&self, name: &str) {
        simurgh_tests::signal::signal(name, &self.pid().to_string());
    }

    fn status(&mut self) -> Option<ExitStatus> {
        self.child.as_mut().unwrap().try_wait().unwrap()
    }

    #[track_caller]
    pub fn end(&mut self) -> ExitStatus {
        wait_until("the end", || self.status().is_some());
        self.status().unwrap()
    }

    #[track_caller]
    pub fn stop(&mut self) {
        self.signal("TERM");
        assert!(self.end().success());
    }

    fn kill(&mut self) {
        if let Some(mut child) = self.child.take() {
            let _ = child.kill();
            let _ = child.wait();
        }
    }
}

impl Drop for Site {
    fn drop(&mut self) {
        self.kill();
        if std::thread::panicking() {
            eprintln!("{} printed:\n{}", self.program.display(), self.read("output"));
        }
        let _ = std::fs::remove_dir_all(&self.folder);
    }
}
