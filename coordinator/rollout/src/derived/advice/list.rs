//! Several pieces of advice in order, and their sentence.

use std::fmt;

use super::{Action, Advice};
use crate::model::state::State;

/// Advice, best first. What gives up a guarantee is always last, and no command appears twice.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct AdviceList(Vec<Advice>);

impl AdviceList {
    /// Adds advice that is worse than the list's own.
    #[must_use]
    pub fn or(mut self, worse: impl Into<Self>) -> Self {
        worse.into().0.into_iter().for_each(|advice| self.add(advice));
        self
    }

    /// Adds the advice for a further problem. If that is new and has no condition, `lead` gives it one, so that it
    /// does not read as an alternative.
    #[must_use]
    pub(crate) fn and(self, mut further: Self, lead: impl FnOnce() -> &'static str) -> Self {
        further.0.retain(|advice| !self.0.contains(advice));
        let first = further.0.first_mut().filter(|first| first.condition.is_empty() && !first.is_aside());
        if let Some(first) = first.filter(|_| !self.0.is_empty()) {
            lead().clone_into(&mut first.condition);
        }
        self.or(further)
    }

    /// Puts `best` before all advice that changes anything.
    #[must_use]
    pub(crate) fn led_by(self, best: Option<Advice>) -> Self {
        let (asides, others) = self.0.split_at(self.0.iter().take_while(|advice| advice.is_aside()).count());
        Self(asides.to_vec()).or(best).or(Self(others.to_vec()))
    }

    /// Its sentence without the last pieces that keep it from fitting. The best piece always stays.
    #[must_use]
    pub fn sentence_that(&self, fits: impl Fn(&str) -> bool) -> String {
        let sentence_of = |count: usize| Self(self.0.iter().take(count).cloned().collect()).to_string();
        (2..=self.0.len()).rev().map(sentence_of).find(|sentence| fits(sentence)).unwrap_or_else(|| sentence_of(1))
    }

    fn add(&mut self, advice: Advice) {
        let has_arguments = !matches!(advice.action, Action::None | Action::Wait | Action::Manual);
        if self.0.iter().any(|known| *known == advice || (has_arguments && known.action == advice.action)) {
            return;
        }
        let place = match advice.gives_up {
            Some(_) => self.0.len(),
            None => self.0.partition_point(|known| known.gives_up.is_none()),
        };
        self.0.insert(place, advice);
    }

    /// The advice, best first.
    #[must_use]
    pub fn as_slice(&self) -> &[Advice] {
        &self.0
    }

    /// Whether any of its actions matches.
    pub(crate) fn has(&self, matches: impl Fn(&Action) -> bool) -> bool {
        self.0.iter().any(|advice| matches(&advice.action))
    }

    /// Drops the matching actions.
    pub(crate) fn without(mut self, matches: impl Fn(&Action) -> bool) -> Self {
        self.0.retain(|advice| !matches(&advice.action));
        self
    }

    /// Drops the commands for a rollout or a token that `apply` would refuse now.
    ///
    /// Their rules are many, so `apply` itself is asked. Other actions are offered for every member of a large group, and
    /// their callers check the few conditions.
    pub(crate) fn accepted_by(self, state: &State) -> Self {
        self.without(|action| {
            let is_tried = matches!(
                action,
                Action::Resume { .. }
                    | Action::Retry { .. }
                    | Action::Promote { .. }
                    | Action::Next { .. }
                    | Action::Abort { .. }
                    | Action::Stop { .. }
                    | Action::Skip { .. }
                    | Action::SkipDrain { .. }
                    | Action::Kill { .. }
                    | Action::Revoke { .. }
            );
            is_tried && !action.is_accepted_by(state)
        })
    }
}

impl Advice {
    /// This advice, and then worse advice.
    #[must_use]
    pub fn or(self, worse: impl Into<AdviceList>) -> AdviceList {
        AdviceList::from(self).or(worse)
    }

    /// Work that needs a value which only the operator knows, such as a URL. The help of `subcommand` says how to pass it.
    #[must_use]
    pub fn with_help(words: impl Into<String>, subcommand: &str) -> AdviceList {
        Self::manual(words).or(Self::shown_by(format!("rollcall {subcommand} --help"), "how"))
    }

    /// Whether `next` can continue this advice's clause after a comma.
    fn shares_clause_with(&self, next: &Self) -> bool {
        let is_open = self.remark.is_empty() && self.gives_up.is_none() && !self.is_aside();
        is_open && self.condition == next.condition && !next.is_aside()
    }

    /// Whether it only informs, so that it is no alternative to other advice.
    pub(crate) fn is_aside(&self) -> bool {
        matches!(self.action, Action::Look { .. })
    }
}

impl From<Advice> for AdviceList {
    fn from(advice: Advice) -> Self {
        Self(vec![advice])
    }
}

impl From<Option<Advice>> for AdviceList {
    fn from(advice: Option<Advice>) -> Self {
        Self(Vec::from_iter(advice))
    }
}

/// Words alone are [`Advice::manual`].
impl From<String> for AdviceList {
    fn from(words: String) -> Self {
        Advice::manual(words).into()
    }
}

/// Words alone are [`Advice::manual`].
impl From<&str> for AdviceList {
    fn from(words: &str) -> Self {
        Advice::manual(words).into()
    }
}

/// One sentence. Alternatives under one condition form a clause, and semicolons separate the clauses.
impl fmt::Display for AdviceList {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut earlier_condition = None;
        let mut has_remedy = false;
        for clause in self.0.chunk_by(Advice::shares_clause_with) {
            let first = &clause[0];
            let has_new_condition = !first.condition.is_empty() && earlier_condition != Some(&first.condition);
            if earlier_condition.is_some() {
                f.write_str(if has_new_condition || first.is_aside() || !has_remedy { "; " } else { "; or " })?;
            }
            if has_new_condition {
                write!(f, "{} ", first.condition)?;
            }
            first.write_instruction(f)?;
            for (index, advice) in clause.iter().enumerate().skip(1) {
                f.write_str(if index + 1 == clause.len() { ", or " } else { ", " })?;
                advice.write_instruction(f)?;
            }
            earlier_condition = Some(&first.condition);
            has_remedy |= !first.is_aside();
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use rollcall_ident::RolloutId;

    use super::*;

    const ROLLOUT: RolloutId = RolloutId(7);

    #[test]
    fn advice_that_gives_up_a_guarantee_says_so_and_stays_last() {
        let kill = Advice::run(Action::Kill { rollout: ROLLOUT, node: "a".parse().unwrap() });
        assert_eq!(
            kill.or(Advice::wait("wait")).to_string(),
            "wait, or run `rollcall rollout retry r7 --kill --node a`, which loses unsaved data"
        );
    }

    #[test]
    fn each_condition_begins_a_clause_and_no_command_is_repeated() {
        let stop = Advice::run(Action::Stop { rollout: ROLLOUT });
        let list = Advice::manual("repair it")
            .or(Advice::see("rollcall doctor"))
            .or(Advice::run(Action::Abort { rollout: ROLLOUT, update_of: None }).when("to give up,"))
            .or(stop.clone().when("to give up,"))
            .or(stop);
        assert_eq!(
            list.to_string(),
            "repair it; see `rollcall doctor`; to give up, run `rollcall rollout abort r7`, or run `rollcall rollout stop r7`"
        );
    }
}
