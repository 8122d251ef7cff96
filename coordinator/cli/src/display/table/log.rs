//! One line for each entry of a log.

use rollcall_ident::escape_controls;

use crate::display::output::{Page, View};
use crate::display::view::{LogEntryView, LogKind};

impl View for LogEntryView {
    fn to_table(&self, page: &Page) -> String {
        let Self { node_name, source, at, kind, text, .. } = self;
        let line = match (kind, source.as_deref()) {
            (LogKind::Line, source) => {
                let source =
                    source.map(|path| if page.is_wide { path } else { path.rsplit('/').next().unwrap_or(path) });
                let columns = [Some(node_name.as_str()), source, at.as_deref(), Some(text)];
                columns.into_iter().flatten().collect::<Vec<_>>().join("  ")
            }
            (LogKind::Note | LogKind::Problem, Some(source)) => format!("{node_name}: {source}: {text}"),
            (LogKind::Note | LogKind::Problem, None) => format!("{node_name}: {text}"),
        };
        escape_controls(&line).into_owned()
    }
}
