//! A client of the previous release keeps working. `proto/README.md` has the promise.

mod client;
mod names_and_numbers;
