//! Decides which hooks of a service go with a package transaction, and what that transaction must respect.

use std::fs::File;

use rollcall_ident::{GroupName, ReleaseIdent, RolloutId};
use rollcall_packages::{Claim, Folders, Plan, Protected, Requester, Wanted, Wish};
use rollcall_steps::{Hook, Member};

use crate::context::service::ServiceContext;
use crate::tools::hooks::{HookRun, Worker};
use crate::tools::package_worker::{Job, PROGRAM, Task, pins_of};
use crate::tools::releases::Release;

impl ServiceContext {
    /// Identifies the installation of a release by a rollout.
    #[must_use]
    pub fn occasion(rollout: Option<RolloutId>, release: &ReleaseIdent) -> Requester {
        Requester { rollout: rollout.map(|id| id.to_string()).unwrap_or_default(), release: release.bare().to_string() }
    }

    /// Where the service and its neighbours keep the records of their transactions.
    #[must_use]
    pub fn package_folders(&self) -> Folders {
        let node = self.layout.node();
        let others = self.neighbours().into_iter().map(|member| node.service(&member.group).transactions());
        Folders {
            group: self.group.to_string(),
            records: self.layout.transactions(),
            other_records: others.collect(),
            ..Folders::for_patches(crate::host::disk::patch_records(node.root()))
        }
    }

    fn neighbours(&self) -> Vec<Member> {
        self.node.sequencer.members_beside(&self.group)
    }

    /// The release that is a neighbour's target: that of an approved rollout, or else the one that it runs.
    fn target_of(&self, neighbour: &Member) -> Option<Release> {
        let orders = neighbour.orders.as_ref().filter(|it| !it.prefetch_for.is_some_and(|it| it.awaits_approval));
        let ordered = orders.and_then(|orders| self.store.load(&orders.prefetch.as_ref()?.release).ok());
        ordered.or_else(|| self.store.load(neighbour.state.current.as_ref()?).ok())
    }

    /// A wish for these packages that respects the neighbours' targets, except those of `going_back`.
    #[must_use]
    pub fn wish_for(&self, packages: Vec<Wanted>, occasion: Requester, going_back: &[GroupName]) -> Wish {
        let mut claims = Vec::new();
        for neighbour in self.neighbours() {
            let (group, is_waived) = (neighbour.group.to_string(), going_back.contains(&neighbour.group));
            let pins = self.target_of(&neighbour).map(|release| pins_of(&release)).unwrap_or_default();
            claims.extend(pins.into_iter().map(|package| Claim { group: group.clone(), package, is_waived }));
        }
        let of_groups = self.units_of_neighbours().into_iter().map(|(unit, _)| unit).collect();
        Wish { packages, claims, protected: Protected { spared: self.node.spared_units.clone(), of_groups }, occasion }
    }

    /// What the agent installs for the release, if it installs anything.
    ///
    /// An older release installs packages in its own hooks. The agent acts before them only where they would leave a part
    /// of its own installation behind, or change a package that it installs for a neighbour.
    #[must_use]
    pub fn wish_of(&self, release: &Release, rollout: Option<RolloutId>) -> Option<Wish> {
        let packages = Some(pins_of(release)).filter(|pins| !pins.is_empty() && !release.ident.is_placeholder())?;
        let occasion = Self::occasion(rollout, &release.ident);
        let is_shared = || {
            let targets = self.neighbours().into_iter().filter_map(|neighbour| self.target_of(&neighbour));
            let mut names = targets.flat_map(|target| target.manifest.packages).flat_map(|pin| pin.names().to_vec());
            names.any(|name| packages.iter().any(|own| own.names.contains(&name)))
        };
        // The worker then names the damage.
        let has_way_back = || self.package_folders().has_way_back_to(&packages, &occasion).unwrap_or(true);
        let is_own_work =
            !release.manifest.packages.is_empty() || (self.unit.is_some() && (has_way_back() || is_shared()));
        is_own_work.then(|| self.wish_for(packages, occasion, &[]))
    }

    /// The task for a hook of the release that installs nothing.
    #[must_use]
    pub fn resolve_task(release: &Release) -> Option<Task> {
        (!release.manifest.packages.is_empty()).then(|| Task::Resolve(pins_of(release)))
    }

    /// The plan that was checked and downloaded for this release and rollout.
    #[must_use]
    pub fn plan_prepared_for(&self, rollout: Option<RolloutId>, release: &ReleaseIdent) -> Option<Plan> {
        self.unit.as_ref()?;
        // Without its plan, an installation fails and says why.
        let plan =
            self.package_folders().prepared_plan().inspect_err(|error| tracing::error!(%error, "can't read a plan"));
        plan.ok()?.filter(|plan| plan.occasion == Self::occasion(rollout, release))
    }

    /// Puts the task before the hook of `run`. `lock` is the package manager's, if the agent holds it.
    #[must_use]
    pub fn with_task(&self, run: HookRun, task: Task, lock: Option<&File>) -> HookRun {
        let is_alone = matches!(task, Task::GoBack(..) | Task::StartOwedUnits);
        let hook = Some(run.path.clone()).filter(|hook| hook.exists() && !is_alone);
        let arguments = Job::Work { folders: self.package_folders(), task, hook }.to_arguments();
        debug_assert!(matches!(run.hook, Hook::Preflight | Hook::Install), "only these hooks run as the agent's user");
        let input = lock.and_then(|lock| lock.try_clone().ok());
        HookRun { path: PROGRAM.into(), worker: Some(Worker { arguments, input }), ..run }
    }
}
