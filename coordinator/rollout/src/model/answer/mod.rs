//! What the state machine answers: replies, rejections, what something waits on, and the reasons inside them.

mod name_list;
mod reason;
mod rejection;
mod reply;
mod waiting_on;

pub use name_list::NameList;
pub use reason::{Cause, Reason, Time};
pub use rejection::{MaintenanceRejection, Rejection};
pub use reply::Reply;
pub(crate) use waiting_on::failure_of;
pub use waiting_on::{InnerWait, Waiting, WaitingOn};
