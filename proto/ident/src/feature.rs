//! The table of features. A rule asks for a feature by name, and only this table knows its level.

macro_rules! features {
    ($(level $level:literal { $($(#[$doc:meta])+ $name:ident,)* })+) => {
        /// A change in behaviour that all peers make at the same log entry.
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        #[non_exhaustive]
        pub enum Feature {
            $($($(#[$doc])+ $name,)*)+
        }

        impl Feature {
            /// The first feature level that has it.
            #[must_use]
            pub const fn level(self) -> u32 {
                match self {
                    $($(Self::$name => $level,)*)+
                }
            }
        }

        /// The highest feature level of this release.
        pub const FEATURE_LEVEL: u32 = {
            let [.., highest] = [$($level),+];
            highest
        };
    };
}

/// The level of the previous release. Below it, a peer only replays the log, replicates it and raises the level.
pub const SERVING_LEVEL: u32 = 10;

// `scripts/releases.txt` has the level of each release. A released level never changes.
features! {
    level 2 {
        /// A soak ends with a health check that the cluster asks for.
        ConfirmedSoak,
        /// A killed service is recorded, and can pause its rollout.
        KillAction,
        /// A reboot needs the consent of every group on the machine.
        SharedReboots,
        /// The agent fails a step that exceeds `max_reboots`, and starts the earlier release.
        AgentEndsRebootLoop,
        /// Machine ids leave a machine only as hashes.
        HashedMachineIds,
        /// A node that returns to an earlier boot id is refused as a clone.
        CloneDetection,
        /// Only a release that was started and failed is quarantined.
        QuarantineOnlyStarted,
        /// A skipped member stays out of catch-ups, also after a rollback.
        LastingSkips,
        /// The steps ahead of a departed node finish before the rollout pauses.
        StepsBeforeDeparted,
    }
    level 3 {
        /// Digits in versions compare as numbers.
        NaturalOrder,
        /// A new rollout indexes its steps, and sorts names and labels in natural order.
        StepIndexes,
        /// The outcome of a request is kept for a fixed time, whatever the load.
        TimedOutcomes,
        /// An expected revision covers deletions, and only the object of the write.
        ExactRevisions,
        /// A rollout records who ended it, and who paused it by revoking a token.
        RecordedOperators,
        /// The ids of removed nodes are forgotten in batches.
        BatchedTrimming,
    }
    level 4 {
        /// Keys, roles and invitations.
        Access,
    }
    level 5 {
        /// Rollouts that restart services or reboot machines.
        Restarts,
        /// A node runs a command of its own in its turn.
        Locks,
        /// A rollout without a digest uses the one with which the group last reached the release.
        InheritedDigests,
    }
    level 6 {
        /// The end of a suspension revokes the keys that it does not name, and a peer's invitations end with the peer.
        LapsingCredentials,
        /// Stored records can gain fields, and one command carries any policy keys.
        TaggedRecords,
        /// The state, events and rejections hold codes with values in place of text.
        ReasonCodes,
        /// Steps and locks share one record, which uses the budgets until its services are verified and undrained.
        Disruptions,
        /// A full table of outcomes refuses no command that stops or revokes something.
        UrgentCommands,
        /// Agents report what a service runs, votes in and takes down, and what a fetched release contains.
        Facts,
        /// `rollout undo` can return to the release with which the members were adopted.
        UndoToAdopted,
        /// A group keeps the digests of its releases, whatever channels say later.
        PinnedDigests,
        /// What a limited key promotes, quarantines or starts counts only within its limit. On a peer's machine, operators
        /// may only halt.
        GroupIsolation,
        /// A new `hosts_peer` without a matching machine id needs an admin's confirmation.
        ConfirmedHosts,
        /// A replacement keeps to the names that the replaced node's invitation allowed.
        ReplacementNames,
        /// The peers store releases.
        ReleaseStore,
        /// A group names its members, and their agents take the service up.
        Assignments,
        /// Budgets for replica sets and failure domains.
        Placement,
        /// An operator takes a node under repair out of the budgets.
        NodesOut,
        /// Receivers get a message when a rollout or a lock needs a person.
        Notifications,
        /// A rollout records the commands of its operators.
        Decisions,
    }
    level 7 {
        /// An unhealthy member that runs waits for the members that are worse off, and the worst off go first.
        OrderedHealth,
        /// Only a passing check outside a turn takes a member out of a set or a failure domain.
        KeptPlacement,
        /// A member that a rollout has updated counts for that rollout, although its node was out before.
        UpdatedWhileOut,
        /// Steps and locks wait in one queue.
        OneQueue,
        /// A reboot passes the machines that another group's replica set blocks.
        OtherGroupsLanes,
        /// No step installs a lower version unless an operator asked for it, or the group has left the higher one.
        DowngradeGuard,
        /// A step that skips `ready-to-update` and `drain` still passes the agent's other checks.
        ChecksPastHooks,
        /// Commit point B follows a fresh health check.
        FreshCheck,
        /// A member can say that it can't be drained. It then waits without a turn.
        UndrainableMembers,
        /// A turn is given back if a service has become the primary since its drain.
        PromotedAfterDrain,
        /// A member whose sets are unreadable may share one with a member that is out, also without a budget for sets.
        UnreadableSetsBesideOut,
        /// Only those who work on a package's groups may download its releases, if the cluster is new or an admin says so.
        RestrictedDownloads,
        /// A stored release has settings that every viewer may read.
        PublicSettings,
        /// `rollout undo` returns to the adopted release also if the first rollout was stopped before its first step.
        UndoAfterEarlyStop,
        /// Agents report what a release's system packages would change. A step takes the groups that this affects into its
        /// scope, and needs the approval of those that it moves to another version.
        PackagePlans,
        /// A step that has changed system packages succeeds only after the machine's other services have passed a check.
        NeighbourChecks,
        /// A receiver can be changed in place, have a secret header, and be disabled. Its record has the present problem.
        ReceiverChanges,
        /// A cluster has a name and the URL of its page.
        ClusterProfile,
        /// The state records what needs a person. Receivers also hear of its end, of trouble outside rollouts, and of a lost
        /// quorum.
        Concerns,
        /// A step that fails because a service stays unhealthy carries the last lines of that service's logs.
        LogTails,
        /// Patches, runs and drains are rollouts over a fixed list of machines.
        Tasks,
        /// Agents report the updates, restarts and reboots that their machines wait for.
        PendingUpdates,
        /// Turns are silenced in Alertmanager, and its alerts hold and fail rollouts.
        Alerts,
    }
    level 8 {
        /// Patches and runs get the guards of a rollout's steps, and no rollout succeeds while other work has a member down.
        OneTurn,
        /// A task pauses when its starter's key is revoked, and keeps waiting for an approval that it has asked for.
        TaskConsent,
        /// A command runs without a turn.
        RunNow,
        /// Both commit points follow a fresh check of the other members.
        Rechecks,
        /// No turn takes a member down without hooks. A drained machine is compared with its record, can be drained again,
        /// and does the work that it has missed before it is in again.
        DrainFacts,
        /// A member that names no sets may share one with a member that names some, if either is out.
        UnnamedSetsBesideOut,
        /// A patch checks the units that no group covers, in each turn, before the next one and at its end.
        UnitChecks,
        /// A patch may remove old kernels, and its plans have removals and warnings.
        PatchRemovals,
        /// One command takes back a group's latest update, with the unfinished ones that it has replaced.
        WayBack,
        /// A lost set or majority, work that stands still and a lasting error of `doctor` are concerns.
        Vigilance,
        /// A group remembers the group whose versions it takes.
        FollowedGroups,
        /// Agents count the updates that can't be installed, and report what each step has installed.
        UpdateEvidence,
        /// Alerts are told apart by their labels and sources, and a heartbeat shows that an answer is complete. A silence
        /// ends when its member breaks or a person expires it. A connection can have secret headers and a client certificate.
        AlertSources,
        /// A step or a run reloads a unit, and keeps its process.
        Reloads,
        /// A step on one member runs the hook `finalize`, and ends the way back.
        Finalization,
        /// Peers log the names of their hosts.
        PeerNames,
        /// A replacement with another name stays in the groups that had selected the old node by its name.
        ReplacementMemberships,
        /// A notice names a run without the hash of its script.
        TitlesWithoutHashes,
    }
    level 9 {
        /// Peers with one machine id and different hosts are apart. A node that can't be matched may host any one of them.
        UnmatchedHosts,
        /// A live node keeps its name, and a copy of it under another name stays refused.
        NodeCopies,
        /// A node remembers that the peer on its machine was removed.
        LostPeers,
        /// The cluster records an agent that knows a later revision than the log.
        RevertedLog,
        /// Whoever has set or shortened `finalize_after` can't approve the finalization that it starts.
        DelayAuthors,
        /// After `node drain`, an agent before 0.5 must show that `undrain` has run.
        ProvenUndrains,
        /// A finished member that systemd stops on request soaks again, and its rollout or task waits for that.
        PlannedStops,
        /// A pause keeps the member or the wait that has caused it.
        PauseOrigins,
        /// A patch's step has what its agent waits for, and the new configuration files that it has left.
        PatchRemarks,
        /// A patch may leave machines for later and end at a time. The versions that a broken machine got become suspect.
        KeepGoing,
        /// A stored release has its pack's hops, and no automatic rollout takes a forbidden one.
        LoggedHops,
        /// A peer copies a group's release with other versions. If they are only newer, that needs a patch's rights, and a
        /// pending configuration stays pending.
        PlannedUpgrades,
        /// The cluster starts patches by itself, and records since when a machine has had security updates pending.
        Schedules,
    }
    level 10 {
        /// Each turn of a task, and of a schedule's upgrade, needs the present rights of whoever has started it.
        PresentRights,
        /// Whoever has set a schedule may remove or replace it, also if it has come to select other machines.
        OwnSchedules,
        /// An invitation to replace a node voids the earlier ones, and those for the peer of that machine.
        SingleReplacement,
        /// The hops of a group count for each step that changes its package.
        MovedHops,
        /// A schedule takes no member down while one of another generic group with the same package is down.
        SamePackageBudget,
        /// Once a primary's patch needs more than its plan has said, the members of its group go in the order of their roles.
        LateRoleOrder,
        /// An occurrence's result names who has stopped or paused its work.
        NamedHalts,
        /// An occurrence that a clock has begun too early waits for its window.
        EarlyOccurrences,
        /// A schedule's upgrade has the patience of a patch with a slow turn.
        OnePatience,
        /// An occurrence ends with a scan of each machine, and records what that still lacks.
        Remainders,
        /// A receiver can be mail, and a schedule can have a ping.
        MailAndPings,
        /// A window can open on the nth or the last such weekday of a month.
        MonthlyCalendars,
        /// A patch can take several machines without a group down at once.
        UngroupedParallel,
        /// A schedule puts a restart or a reboot off if something would not come back.
        MachineGuards,
        /// A group remembers the releases that were demoted from its channel.
        Demotions,
        /// A rollback takes a patch back, and only a machine that runs a suspect version well frees it.
        PatchRollbacks,
        /// A patched machine that has broken during a further turn pauses its patch as soon as that turn is given back.
        DamageBetweenTurns,
    }
    level 11 {
        /// A finished member whose machine boots gets its `healthy_deadline`, and its work waits for it.
        BootsAfterTurn,
        /// A group that leaves a release quarantines it if a member is still broken by it.
        BrokenReleases,
        /// A channel needs only its highest releases, and the others expire.
        ChannelExpiry,
        /// Any update that waits because of a risk makes its night incomplete, and a refusal to drain needs a person at once.
        WithheldUpdates,
        /// All new work checks the risks before each turn, and compares the machine afterwards. A person can accept either.
        TurnGuards,
        /// Patches and upgrades share their suspect versions, and a night takes either back. A version may get one retry.
        OneWayBack,
        /// A run comes with a masked copy of its arguments, and its events store that.
        MaskedEvents,
        /// A new group's releases are closed to a machine's other accounts, and agents report what starts each service.
        PrivateReleases,
        /// A mail receiver may have a private CA or a relay without TLS, and its record names the recipients that are refused.
        MailDelivery,
        /// `rules/concerns` alone decides what needs a person, and each concern has a typed subject.
        TypedConcerns,
        /// A schedule can follow another, and agents say which versions are in use.
        Staging,
        /// A patch's turn outlasts the trial of a kernel. After a fallback, only that kernel is suspect, and it counts as missing.
        KernelTrials,
        /// A patch can name its packages. Agents refresh their lists and look up a CVE on request, and an installation records
        /// each update's class and first offer.
        UrgentFixes,
    }
}

impl Feature {
    /// Whether a cluster or a program at this feature level has it.
    #[must_use]
    pub const fn is_in(self, level: u32) -> bool {
        self.level() <= level
    }
}
