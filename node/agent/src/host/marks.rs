//! The marks by which an agent recognises the processes that it or an earlier agent has started.

/// Environment variable that identifies a service's node, group, release and start.
pub(crate) const INSTANCE_MARK: &str = "ROLLCALL_INSTANCE";

/// Environment variable of a writer that holds the id of the pipe it reads.
pub(crate) const WRITER_MARK: &str = "ROLLCALL_LOG_WRITER";

/// Environment variable with the folder of a task's try. It identifies the job's processes.
pub(crate) const TASK_FOLDER: &str = "ROLLCALL_TASK_DIR";

/// The first argument of a task's keeper. The second is the folder of its try.
pub(crate) const KEEPER: &str = "task-keeper";
