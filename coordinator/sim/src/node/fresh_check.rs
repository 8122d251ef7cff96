//! The check before commit point B, as in `node/agent/src/service/last_check.rs`.

use std::rc::Rc;

use rollcall_steps::Report;

use super::service::Service;

/// Takes each check that the sequence asks for.
pub(super) async fn run(service: Rc<Service>) {
    loop {
        let drains = service.agent.until(|sequence| sequence.check_due(&service.group)).await;
        let before = service.status.borrow().clone();
        service.sample();
        let status = service.status.borrow().clone();
        if status != before {
            service.agent.report(Report::Status(Box::new(status)), None);
            // The periodic sampler still takes `before` for the last report.
            service.resend_status();
        }
        service.agent.change(|sequence| sequence.members[service.index].checked_after = Some(drains));
    }
}
