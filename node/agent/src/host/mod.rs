//! The lowest floor: the files, the processes and systemd of the machine. Nothing here knows a hook or a release's contents.

pub mod backoff;
pub mod disk;
pub(crate) mod marks;
pub mod process;
pub mod selinux;
pub mod systemd;
pub(crate) mod task;
