//! Answers callers: the ports, the access checks, the gRPC services and the HTTP routes.

pub mod access;
pub mod calls;
pub mod http;
pub mod listener;
pub mod services;
pub mod view;
