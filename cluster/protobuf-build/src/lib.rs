//! The few names of protobuf-build that raft-proto uses. The original runs a bundled `protoc`, which exists for some
//! processors only and needs glibc. This one parses the schema in Rust.

use std::path::PathBuf;

/// Generates `$OUT_DIR/protos` from `eraftpb.proto`.
#[derive(Default)]
pub struct Builder {
    folder: PathBuf,
}

impl Builder {
    /// A builder without a schema.
    pub fn new() -> Self {
        Self::default()
    }

    /// Names the folder of the schema.
    pub fn search_dir_for_protos(&mut self, folder: &str) -> &mut Self {
        self.folder = folder.into();
        self
    }

    /// Does nothing, because the parser has the schema's only import built in.
    pub fn includes(&mut self, _folders: &[String]) -> &mut Self {
        self
    }

    /// Does nothing, for the same reason.
    pub fn include_google_protos(&mut self) -> &mut Self {
        self
    }

    /// Writes the Rust files.
    pub fn generate(&self) {
        let target = PathBuf::from(std::env::var_os("OUT_DIR").expect("cargo sets OUT_DIR")).join("protos");
        std::fs::create_dir_all(&target).expect("OUT_DIR is writable");
        protobuf_codegen_pure::Codegen::new()
            .out_dir(&target)
            .include(&self.folder)
            .input(self.folder.join("eraftpb.proto"))
            .run()
            .expect("the schema of raft-proto is valid");
        std::fs::write(target.join("mod.rs"), "pub mod eraftpb;\n").expect("OUT_DIR is writable");
    }
}
