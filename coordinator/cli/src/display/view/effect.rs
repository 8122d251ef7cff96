//! What a write has done to rollouts and to the quarantine.

use rollcall_proto::v1;
use serde::Serialize;

use super::common::empty_as_none;

/// The effects of a write. `null` if the peer can't tell.
#[derive(Debug, Default, Serialize)]
pub struct EffectsView(Option<Vec<EffectView>>);

/// One effect, as `Effect` of the API describes it.
#[derive(Debug, Serialize)]
pub struct EffectView {
    pub kind: String,
    pub rollout_id: Option<String>,
    pub group: Option<String>,
    pub release: Option<String>,
    pub code: Option<String>,
    pub text: String,
}

/// The result of a write, with its effects.
#[derive(Debug, Serialize)]
pub struct WithEffects<'a, T> {
    #[serde(flatten)]
    pub view: &'a T,
    pub effects: &'a EffectsView,
}

impl From<Option<v1::Effects>> for EffectsView {
    fn from(effects: Option<v1::Effects>) -> Self {
        let view = |v1::Effect { kind, rollout_id, group, release, code, text }| EffectView {
            kind,
            rollout_id: empty_as_none(rollout_id),
            group: empty_as_none(group),
            release: empty_as_none(release),
            code: empty_as_none(code),
            text,
        };
        Self(effects.map(|effects| effects.items.into_iter().map(view).collect()))
    }
}

impl EffectsView {
    /// The known effects, in the order in which they happened.
    pub fn iter(&self) -> impl Iterator<Item = &EffectView> {
        self.0.iter().flatten()
    }

    /// The effects that are not about one of the rollouts that the command has `named` itself.
    pub fn beside<'a>(&'a self, named: &'a [&str]) -> impl Iterator<Item = &'a EffectView> {
        self.iter().filter(|effect| effect.rollout_id.as_deref().is_none_or(|id| !named.contains(&id)))
    }
}

impl EffectView {
    /// One line for people.
    pub fn line(&self) -> String {
        match (self.kind.as_str(), &self.rollout_id) {
            ("started" | "rolls_back", Some(id)) => {
                format!("{}; `rollcall rollout status {id} --watch` shows it", self.text)
            }
            _ => self.text.clone(),
        }
    }
}
