//! Compiles Lua 5.1. mlua could do that, but takes the compiler's flags only from the environment, and
//! `cargo install --git` does not read the variables in `.cargo/config.toml`.

use std::env;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rerun-if-env-changed=CFLAGS");
    // Clippy links nothing.
    if cfg!(clippy) {
        return;
    }
    // On arm64, C compilers fuse a product and a sum and round once. Lua's `%` would then give other results than on x86-64.
    let flags = format!("{} -ffp-contract=off", env::var("CFLAGS").unwrap_or_default());
    #[allow(unsafe_code, reason = "lua-src has no other way to take a flag")]
    // SAFETY: this program has one thread.
    unsafe {
        env::set_var("CFLAGS", flags);
    }
    let lua = lua_src::Build::new().debug(cfg!(feature = "api-checks")).build(lua_src::Lua51);
    println!("cargo::rustc-link-search=native={}", lua.lib_dir().display());
    for library in lua.libs() {
        // The linker meets this library before mlua, so it cannot yet know which parts mlua calls.
        println!("cargo::rustc-link-lib=static:+whole-archive={library}");
    }
}
