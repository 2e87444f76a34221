//! Compiles jemalloc from the sources in the crate tikv-jemalloc-sys.
//!
//! That crate's own build takes the size classes only from an environment variable. `cargo install --git` does not read
//! `.cargo/config.toml`, so no variable reaches every way to install.

use std::error::Error;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const OPTIONS: &[&str] = &[
    // Adds size classes of 24, 40 and 56 bytes, which small keys fill better.
    "--with-lg-quantum=3",
    // The C library keeps its own `malloc`.
    "--with-jemalloc-prefix=_rjem_",
    "--with-private-namespace=_rjem_",
    "--enable-stats",
    "--disable-cxx",
    "--disable-doc",
    "--disable-shared",
];

/// The makefile's default target would also compile a second library, which is never linked.
const LIBRARY: &str = "libjemalloc_pic.a";

fn main() -> Result<()> {
    println!("cargo::rerun-if-changed=build.rs");
    // A new version of the sources is named there.
    println!("cargo::rerun-if-changed=Cargo.toml");
    // Clippy links nothing.
    if cfg!(clippy) {
        return Ok(());
    }
    let output = PathBuf::from(env::var("OUT_DIR")?);
    let work = output.join("jemalloc");
    let sources = Sources::find()?;
    sources.copy_to(&work)?;
    configure(&work, &sources.version)?;
    let mut make = Command::new("make");
    make.arg(format!("lib/{LIBRARY}")).env("MAKEFLAGS", env::var("CARGO_MAKEFLAGS")?);
    run(make.current_dir(&work))?;
    fs::copy(work.join("lib").join(LIBRARY), output.join(LIBRARY))?;
    fs::remove_dir_all(work)?;
    println!("cargo::rustc-link-search=native={}", output.display());
    println!("cargo::rustc-link-lib=static=jemalloc_pic");
    Ok(())
}

/// The crate that has jemalloc's sources. `Cargo.lock` has its checksum, and `cargo fetch` and `cargo vendor` include it.
struct Sources {
    folder: PathBuf,
    /// jemalloc's own version.
    version: String,
}

impl Sources {
    fn find() -> Result<Self> {
        println!("cargo::rerun-if-env-changed=JEMALLOC_SOURCES");
        if let Some(folder) = env::var_os("JEMALLOC_SOURCES") {
            return Self::listed_by(&["--no-deps"], Path::new(&folder));
        }
        let options = ["--locked", "--features=sources", "--filter-platform", &env::var("HOST")?];
        Self::listed_by(&options, Path::new(".")).inspect_err(|_| {
            eprintln!(
                "jemalloc's sources are missing. Before a build without a network, run `cargo fetch --locked`, \
                 or set JEMALLOC_SOURCES to the folder of the crate tikv-jemalloc-sys."
            );
        })
    }

    fn listed_by(options: &[&str], folder: &Path) -> Result<Self> {
        let mut cargo = Command::new(env::var("CARGO")?);
        cargo.args(["metadata", "--format-version=1", "--manifest-path"]).arg(folder.join("Cargo.toml")).args(options);
        let metadata: serde_json::Value = serde_json::from_slice(&run(&mut cargo)?)?;
        let mut packages = metadata["packages"].as_array().into_iter().flatten();
        let package = packages.find(|it| it["name"] == "tikv-jemalloc-sys").ok_or("tikv-jemalloc-sys is not listed")?;
        let manifest = package["manifest_path"].as_str().ok_or("tikv-jemalloc-sys has no path")?;
        let versions = package["version"].as_str().and_then(|text| text.split_once('+'));
        let (_, version) = versions.ok_or("tikv-jemalloc-sys names no version of jemalloc")?;
        Ok(Self { folder: Path::new(manifest).with_file_name(""), version: version.to_owned() })
    }

    fn copy_to(&self, work: &Path) -> Result<()> {
        if work.exists() {
            fs::remove_dir_all(work)?;
        }
        copy_folder(&self.folder.join("jemalloc"), work)?;
        copy_folder(&self.folder.join("configure"), work)
    }
}

fn copy_folder(from: &Path, to: &Path) -> Result<()> {
    fs::create_dir_all(to)?;
    for entry in fs::read_dir(from)? {
        let entry = entry?;
        let copy = to.join(entry.file_name());
        if entry.path().is_dir() {
            copy_folder(&entry.path(), &copy)?;
        } else {
            fs::copy(entry.path(), copy)?;
        }
    }
    Ok(())
}

fn configure(work: &Path, version: &str) -> Result<()> {
    let compiler = cc::Build::new().warnings(false).try_get_compiler()?;
    // Empty unless there is a wrapper, such as ccache.
    let wrapped = compiler.cc_env();
    let mut script = Command::new("sh");
    script.arg("./configure").args(OPTIONS).arg(format!("--with-version={version}"));
    script.arg(format!("--build={}", gnu_triple("HOST")?)).arg(format!("--host={}", gnu_triple("TARGET")?));
    script.env("CC", if wrapped.is_empty() { compiler.path().as_os_str() } else { &wrapped });
    // Debug information would only lengthen the build.
    script.env("CFLAGS", compiler.cflags_env()).env("EXTRA_CFLAGS", "-g0");
    // Packagers know these variables from tikv-jemalloc-sys. An example is JEMALLOC_SYS_WITH_LG_PAGE=16.
    for option in ["lg-page", "lg-hugepage", "lg-vaddr", "malloc-conf"] {
        let variable = format!("JEMALLOC_SYS_WITH_{}", option.to_uppercase().replace('-', "_"));
        println!("cargo::rerun-if-env-changed={variable}");
        script.args(env::var(variable).map(|value| format!("--with-{option}={value}")));
    }
    run(script.current_dir(work)).map(drop)
}

/// GNU's tools know RISC-V only without the letters of its extensions.
fn gnu_triple(variable: &str) -> Result<String> {
    let triple = env::var(variable)?;
    Ok(match triple.split_once('-') {
        Some((processor, system)) if processor.starts_with("riscv64") => format!("riscv64-{system}"),
        _ => triple,
    })
}

/// Returns the command's output. Cargo shows its errors if the build fails.
fn run(command: &mut Command) -> Result<Vec<u8>> {
    let program = command.get_program().display().to_string();
    let done = command.output().map_err(|error| format!("jemalloc's build needs `{program}`: {error}"))?;
    if !done.status.success() {
        eprintln!("{command:?}\n{}", String::from_utf8_lossy(&done.stderr));
        return Err(format!("`{program}` has failed ({})", done.status).into());
    }
    Ok(done.stdout)
}
