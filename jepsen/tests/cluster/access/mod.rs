//! Who gets into a cluster, tested through the ports of real peers.

mod access_cluster;
mod enrolment;
mod http;
mod people;
mod revocation;
mod securing;
mod sessions;
mod store;
mod table;
