//! People, keys, invitations, contexts and the cluster's security.

use rollcall_ident::escape_controls;

use crate::display::output::{Page, Tone, View, cell, key_values, table, wrap};
use crate::display::table::{NONE, minute_utc, or_none, short_minute};
use crate::display::view::{
    CallerView, ContextsView, GrantView, InvitationView, KeyView, List, SecretView, SecurityView, UserView,
};

/// BOUND: callers per list in a table. JSON has more.
const MAX_PENDING: usize = 50;

impl GrantView {
    fn roles_text(&self) -> String {
        if self.roles.is_empty() { NONE.to_owned() } else { self.roles.join(",") }
    }

    fn groups_text(&self) -> String {
        if self.groups.is_empty() { "*".to_owned() } else { self.groups.join(",") }
    }
}

impl View for CallerView {
    fn to_table(&self, page: &Page) -> String {
        let lines = [
            ("name", self.name.clone()),
            ("kind", Some(self.kind.clone())),
            ("roles", Some(self.grant.roles.join(", "))),
            ("groups", Some(self.grant.groups.join(", "))),
            ("key", self.key_id.clone()),
            ("expires", self.expires_at.as_deref().map(minute_utc)),
            ("cluster", self.cluster_id.clone()),
            ("context", self.context.clone()),
        ];
        key_values(page, lines.map(|(key, value)| (key, value.unwrap_or_default())))
    }
}

impl View for SecretView {
    fn to_table(&self, _: &Page) -> String {
        let what = match self.uses {
            None => format!("key {}", self.id),
            Some(1) => format!("invitation {} for 1 use", self.id),
            Some(uses) => format!("invitation {} for {uses} uses", self.id),
        };
        let until = self.expires_at.as_deref().map_or("it is revoked".to_owned(), minute_utc);
        match &self.file {
            Some(file) => format!("{what}, valid until {until}, is in {file}"),
            None => format!("# {what}, valid until {until}"),
        }
    }
}

impl View for List<InvitationView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no invitations".to_owned();
        }
        let rows = self.items.iter().map(|invitation| {
            [
                cell(&invitation.id, Tone::Plain),
                cell(&invitation.kind, Tone::Plain),
                cell(invitation.subject.as_deref().unwrap_or("*"), Tone::Plain),
                cell(invitation.grant.roles_text(), Tone::Plain),
                cell(invitation.grant.groups_text(), Tone::Plain),
                cell(invitation.uses_left, Tone::Plain),
                cell(short_minute(invitation.expires_at.as_deref()), Tone::Plain),
                cell(or_none(invitation.invited_by.as_deref()), Tone::Dim),
            ]
        });
        table(page, ["ID", "KIND", "FOR", "ROLES", "GROUPS", "USES", "EXPIRES (UTC)", "BY"], &["BY", "GROUPS"], rows)
    }
}

impl View for List<KeyView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no keys".to_owned();
        }
        let rows = self.items.iter().map(|key| {
            [
                cell(&key.id, Tone::Plain),
                cell(&key.kind, Tone::Plain),
                cell(&key.name, Tone::Plain),
                cell(key.grant.roles_text(), Tone::Plain),
                cell(key.grant.groups_text(), Tone::Plain),
                cell(short_minute(key.created_at.as_deref()), Tone::Dim),
                cell(short_minute(key.expires_at.as_deref()), Tone::Plain),
                cell(or_none(key.invited_by.as_deref()), Tone::Dim),
            ]
        });
        table(
            page,
            ["ID", "KIND", "NAME", "ROLES", "GROUPS", "SINCE (UTC)", "EXPIRES (UTC)", "BY"],
            &["BY", "GROUPS"],
            rows,
        )
    }
}

impl View for List<UserView> {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no users; `rollcall invite user NAME --role ROLE` invites one".to_owned();
        }
        let rows = self.items.iter().map(|user| {
            [
                cell(&user.name, Tone::Plain),
                if user.suspended { cell("suspended", Tone::Warning) } else { cell("active", Tone::Plain) },
                cell(user.key_count, Tone::Plain),
                cell(user.grant.roles_text(), Tone::Plain),
                cell(user.grant.groups_text(), Tone::Plain),
            ]
        });
        table(page, ["USER", "STATE", "KEYS", "ROLES", "GROUPS"], &["KEYS"], rows)
    }
}

impl View for ContextsView {
    fn to_table(&self, page: &Page) -> String {
        if self.items.is_empty() {
            return "no contexts; `rollcall login` adds one".to_owned();
        }
        let rows = self.items.iter().map(|context| {
            [
                cell(&context.name, Tone::Plain),
                cell(if context.current { "yes" } else { NONE }, Tone::Plain),
                cell(or_none(context.user.as_deref()), Tone::Plain),
                cell(short_minute(context.expires_at.as_deref()), Tone::Dim),
                cell(context.endpoints.join(" "), Tone::Plain),
            ]
        });
        table(page, ["CONTEXT", "CURRENT", "USER", "EXPIRES (UTC)", "PEERS"], &["EXPIRES (UTC)"], rows)
    }
}

impl SecurityView {
    /// Lists the callers that need attention. Each list starts with an empty line.
    pub fn pending_sections(&self, page: &Page) -> String {
        let mut lines = vec![String::new()];
        let sections = [
            ("without a key", &self.without_key, self.without_key_count),
            ("still on an old CA", &self.on_old_ca, self.on_old_ca_count),
        ];
        for (title, callers, count) in sections.into_iter().filter(|(.., count)| *count > 0) {
            lines.push(format!("\n{}", Tone::Warning.paint(&format!("{count} {title}:"))));
            for caller in callers.iter().take(MAX_PENDING) {
                let text = format!("{} {}: {}", caller.kind, caller.name, caller.advice);
                lines.push(format!("  {}", wrap(&escape_controls(&text), page.width.saturating_sub(4)).join("\n    ")));
            }
            if callers.len() > MAX_PENDING {
                lines.push("  … `rollcall cluster status -o json` lists more".to_owned());
            }
        }
        lines.join("\n")
    }
}
