//! The Redis workload: a Redis Cluster whose acknowledged writes must stay readable.

pub mod client;
pub mod deployment;
pub mod evidence;
pub mod form;
pub mod ledger;
pub mod link;
pub mod live;
pub mod load;
pub mod read_back;
pub mod releases;
pub mod sampler;
pub mod scale;
pub mod shards;
pub mod slots;
pub mod topology;
pub mod writer;
