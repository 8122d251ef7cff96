//! Tracks a node's highest fence, and detects grants that its journals have lost.

use rollcall_ident::Fence;

/// The fences of a node, across all its services.
#[derive(Debug, Default, Clone, Copy)]
pub struct Fences {
    highest: Fence,
    lost: Fence,
}

impl Fences {
    /// The highest fence seen.
    #[must_use]
    pub fn highest(&self) -> Fence {
        self.highest
    }

    /// The highest fence that the node accepted and its journals have lost, or zero.
    #[must_use]
    pub fn lost(&self) -> Fence {
        self.lost
    }

    /// These fences, for a restored journal that may lack what was done under the grants up to `fence`.
    #[must_use]
    pub fn doubting(self, fence: Fence) -> Self {
        Self { lost: self.lost.max(fence), ..self }
    }

    /// Records a journalled fence.
    pub fn raise(&mut self, fence: Fence) {
        self.highest = self.highest.max(fence);
    }

    /// Records the cluster's highest fence for this node. Returns true if it is higher than the node's own, which means
    /// that the journals are old or have lost records.
    pub fn merge_cluster_fence(&mut self, fence: Fence) -> bool {
        let is_higher = fence > self.highest;
        if is_higher {
            *self = Self { highest: fence, lost: fence };
        }
        is_higher
    }
}
