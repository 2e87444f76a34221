//! Plug-ins in Lua and WebAssembly, on a server that was built with the feature `wasm`.

mod commands;
mod examples;
mod failures;
mod fixture;
mod guide;
mod misbehaving;
mod misbehaving_lua;
mod persistence;
