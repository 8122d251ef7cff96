//! The released API, oldest release first. Each file has only what its release added.

// The compiler checks these items, and nothing uses them. They repeat old signatures, whatever today's lints prefer.
#![allow(warnings, unused_qualifications, clippy::all)]

use rollcall_proto::v1;

#[rustfmt::skip]
mod commit_8619b20;
#[rustfmt::skip]
mod commit_72ce1d5;
#[rustfmt::skip]
mod commit_b7e72c6;
#[rustfmt::skip]
mod commit_1d5ae79;
#[rustfmt::skip]
mod commit_ad26af6;
#[rustfmt::skip]
mod commit_976141e;
