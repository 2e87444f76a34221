//! The server with a storage engine. `TEST_ENGINE` chooses another one than fjall, for a binary that has it.

mod backups;
mod beyond_memory;
mod cold_keys;
mod damage;
mod disk_faults;
mod folders;
mod growing;
mod json;
mod kit;
mod large_values;
mod max_size;
mod memory;
mod overwrites;
mod pages;
mod passes;
mod quotas;
mod replication;
mod search;
mod series;
mod space;
mod vectors;
