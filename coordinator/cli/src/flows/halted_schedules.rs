//! Names the schedules that a change of keys or roles halts.

use crate::display::table::schedule::command_line;
use crate::display::view::ScheduleView;
use crate::input::args::ReadArgs;
use crate::input::failure::Failure;
use crate::remote::app::App;
use crate::remote::schedules;

/// Makes the change, and warns of each schedule that has halted with it.
pub async fn naming_halted<Answer>(
    change: impl Future<Output = Result<Answer, Failure>>,
    app: &App,
) -> Result<Answer, Failure> {
    // The change must not depend on this read.
    let before = fetch_all(app).await.unwrap_or_default();
    let answer = change.await?;
    let working: Vec<&str> =
        before.iter().filter(|schedule| schedule.halted.is_none()).map(|schedule| schedule.name.as_str()).collect();
    if !working.is_empty() {
        warn_of_halted(&working, app).await;
    }
    Ok(answer)
}

async fn fetch_all(app: &App) -> Result<Vec<ScheduleView>, Failure> {
    Ok(schedules::fetch(None, &ReadArgs::default(), app).await?.items)
}

async fn warn_of_halted(names: &[&str], app: &App) {
    // The caller may have revoked their own key.
    let Ok(after) = fetch_all(app).await else {
        let names = names.join(", ");
        return app.output.note(&format!("warning: this may have halted {names}; `rollcall schedule list` shows that"));
    };
    for schedule in after.iter().filter(|schedule| names.contains(&schedule.name.as_str())) {
        if let Some(why) = &schedule.halted {
            app.output.note(&format!(
                "warning: the schedule {} has halted, because {why}. To take it over, run:\n  {}",
                schedule.name,
                command_line(schedule)
            ));
        }
    }
}
