//! What the user gets: views for `-o json`, tables and group files. Nothing here calls a peer.

pub mod group_file;
pub mod output;
pub mod table;
pub mod view;
