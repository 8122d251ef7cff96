//! Chooses the old kernels that a patch removes.

use super::outcome::Omission;
use crate::error::Result;
use crate::plan::listed;

/// What becomes of the old kernels.
#[derive(Debug, Default, PartialEq, Eq)]
pub(super) struct OldKernels {
    /// The packages of those that go.
    pub removed: Vec<String>,
    /// Why each other one stays, as a clause.
    pub kept: Vec<String>,
}

impl OldKernels {
    /// Each of `kernels` lists packages that need each other. `dependents_of` names the others that need a set of packages.
    pub fn choose(
        kernels: Vec<Vec<String>>,
        ban_on: impl Fn(&str) -> Option<Omission>,
        dependents_of: impl Fn(&[String]) -> Result<Vec<String>>,
    ) -> Result<Self> {
        let mut chosen = Self::default();
        let mut open = Vec::new();
        for packages in kernels {
            match packages.iter().find_map(|name| Some((name, ban_on(name)?))) {
                Some((name, ban)) => chosen.kept.push(format!("{name} is {ban}")),
                None => open.push(packages),
            }
        }
        // An old package of modules may go too, and then frees its kernel.
        loop {
            let (open_count, mut needed) = (open.len(), Vec::new());
            for packages in std::mem::take(&mut open) {
                let dependents = dependents_of(&[&chosen.removed[..], &packages].concat())?;
                if dependents.is_empty() {
                    chosen.removed.extend(packages);
                } else {
                    needed.push(format!("{} needs {}", listed(dependents), packages[0]));
                    open.push(packages);
                }
            }
            if open.len() == open_count {
                chosen.kept.extend(needed);
                return Ok(chosen);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_kernel_that_nothing_needs_goes() {
        let needs = [("driver", "kernel-1"), ("old-driver", "kernel-2"), ("modules-3", "kernel-3")];
        let dependents_of = |names: &[String]| {
            let is_removed = |name: &str| names.iter().any(|removed| removed == name);
            let broken = needs.iter().filter(|(user, needed)| is_removed(needed) && !is_removed(user));
            Ok(broken.map(|(user, _)| (*user).to_owned()).collect())
        };
        let kernels = ["kernel-1", "kernel-2", "kernel-3 modules-3", "kernel-4 modules-4", "old-driver"];
        let kernels = kernels.map(|packages| packages.split(' ').map(str::to_owned).collect());
        let ban_on = |name: &str| (name == "modules-4").then_some(Omission::Held);
        let chosen = OldKernels::choose(kernels.into(), ban_on, dependents_of).unwrap();
        assert_eq!(chosen.removed, ["kernel-3", "modules-3", "old-driver", "kernel-2"]);
        assert_eq!(chosen.kept, ["modules-4 is held", "driver needs kernel-1"]);
    }
}
