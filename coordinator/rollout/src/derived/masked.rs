//! Stored records without their secrets, for those who may not read them.
//!
//! Events from before feature level 11 have a run's whole command, and the audit chain keeps them as they are.

use std::collections::BTreeMap;

use rollcall_ident::{mask_arguments, mask_secrets, setting_has_secret};

use crate::model::answer::WaitingOn;
use crate::model::history::Event;
use crate::model::notify::{Notice, NotifyEvent, RolloutFacts, TaskFacts, Topic};
use crate::model::store::StoredRelease;
use crate::model::task::{StepChange, TaskChange, quoted};

impl Event {
    /// The event as every viewer may read it.
    #[must_use]
    pub fn masked(mut self) -> Self {
        match &mut self {
            Self::Task(event) => match &mut event.change {
                TaskChange::Started { job, .. } if event.kind.is_run() => *job = mask_description(job),
                TaskChange::Step { change: StepChange::Left(on), .. } => mask_wait(on),
                _ => {}
            },
            Self::Notify(NotifyEvent::MessageQueued(notice)) => **notice = notice.masked(),
            _ => {}
        }
        self
    }
}

impl Notice {
    /// The notice as every viewer and every receiver may read it.
    #[must_use]
    pub fn masked(&self) -> Self {
        let mut notice = self.clone();
        match &mut notice.topic {
            Topic::Task(facts) => mask_task(facts),
            Topic::Rollout(facts) => mask_reason(facts),
            Topic::Ended(ended) => ended.task.iter_mut().for_each(mask_task),
            _ => {}
        }
        notice
    }
}

impl StoredRelease {
    /// Its settings. One with a secret is empty, like those that its uploader has kept private.
    #[must_use]
    pub fn public_settings(&self) -> BTreeMap<String, String> {
        let mut settings = self.settings.clone();
        settings.iter_mut().filter(|(key, value)| setting_has_secret(key, value)).for_each(|(_, value)| value.clear());
        settings
    }
}

fn mask_task(facts: &mut TaskFacts) {
    mask_reason(facts);
    if facts.kind.is_run() {
        facts.target = mask_description(&facts.target);
    }
}

fn mask_reason<Kind, Target>(facts: &mut RolloutFacts<Kind, Target>) {
    facts.reason = facts.reason.as_deref().map(mask_secrets);
    facts.waiting.iter_mut().for_each(mask_wait);
}

/// A wait quotes the reason of a freeze or a hold.
fn mask_wait(on: &mut WaitingOn) {
    match on {
        WaitingOn::Frozen { reason, .. } | WaitingOn::NodeHeld { reason, .. } => {
            *reason = reason.as_deref().map(mask_secrets);
        }
        WaitingOn::MachineNeeded { on, .. } => mask_wait(&mut on.0),
        _ => {}
    }
}

/// Masks the description of a run, or its beginning.
fn mask_description(text: &str) -> String {
    let (written, mut words): (Vec<&str>, Vec<String>) = split_words(text).into_iter().unzip();
    // The cut may have removed the `@` that ends the password of a URL.
    let added = if text.ends_with('…') { "@" } else { "" };
    words.last_mut().into_iter().for_each(|last| last.push_str(added));
    let mut shown = Vec::new();
    for (index, masked) in mask_arguments(&words).iter().enumerate() {
        let is_last = index + 1 == words.len();
        let own = masked.strip_suffix(added).filter(|_| is_last).unwrap_or(masked);
        shown.push(if *masked == words[index] { written[index].to_owned() } else { quoted(own) });
    }
    shown.join(" ")
}

/// The words of a description, each as it is written there and as the program gets it. It undoes [`quoted`].
fn split_words(text: &str) -> Vec<(&str, String)> {
    let mut words = Vec::new();
    let mut start = 0;
    let mut word = String::new();
    let mut is_in_quotes = false;
    let mut characters = text.char_indices();
    while let Some((position, character)) = characters.next() {
        match character {
            '"' => is_in_quotes = !is_in_quotes,
            ' ' if !is_in_quotes => {
                words.push((&text[start..position], std::mem::take(&mut word)));
                start = position + 1;
            }
            '\\' => match characters.next().map(|(_, escaped)| escaped) {
                Some('n') => word.push('\n'),
                Some('t') => word.push('\t'),
                Some(plain @ ('"' | '\\')) => word.push(plain),
                other => word.extend(std::iter::once('\\').chain(other)),
            },
            _ => word.push(character),
        }
    }
    words.push((&text[start..], word));
    words
}
