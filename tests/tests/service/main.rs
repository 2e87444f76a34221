//! The server as an administrator runs it: configuration files, start scripts, signals and limits.
//! A test that loops over `both()` makes the same assertions about Redis 8.2 and about our binary.

mod activation;
mod backends;
mod check_config;
mod command_line;
mod command_walk;
mod commands;
mod compression;
mod data_folder;
mod defrag;
mod documented_limits;
mod files;
mod footprint;
mod group_tools;
mod guides;
mod health;
mod indexes;
mod input_limits;
mod large_values;
mod limits;
mod listening;
mod loading_memory;
mod manual;
mod memory_limits;
mod network;
mod passwords;
mod process;
mod script_limits;
mod search;
mod site;
mod stalls;
mod statistics;
mod stock;
