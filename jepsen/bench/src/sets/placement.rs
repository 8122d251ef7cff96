//! Places replica sets on the members of a simulated fleet.

use rollcall_jepsen::redis::shards::Shards;

use crate::fleet::node_name;

/// The members of each set, by their numbers.
pub struct Placement {
    pub member_count: usize,
    sets: Vec<Vec<usize>>,
}

impl Placement {
    /// One set for each member. Neighbours in the order share it, so most steps that come next are blocked.
    pub fn shards(member_count: usize) -> Self {
        let members: Vec<usize> = (0..member_count).collect();
        Self { member_count, sets: members.chunks(3).map(<[usize]>::to_vec).collect() }
    }

    /// At least `sets_each` sets for each member. In each round, every member leads one partition, and its two replicas
    /// are one member further away than in the round before.
    pub fn partitions(member_count: usize, sets_each: usize) -> Self {
        let partition = |round: usize, leader: usize| {
            let replica = |number: usize| (leader + 1 + (round + number) % (member_count - 1)) % member_count;
            vec![leader, replica(0), replica(1)]
        };
        let rounds = 0..sets_each.div_ceil(3);
        let sets = rounds.flat_map(|round| (0..member_count).map(move |leader| partition(round, leader))).collect();
        Self { member_count, sets }
    }

    /// The names of each member's sets.
    pub fn names(&self) -> Vec<Vec<String>> {
        let mut names = vec![Vec::new(); self.member_count];
        for (number, members) in self.sets.iter().enumerate() {
            members.iter().for_each(|member| names[*member].push(format!("orders-{number}")));
        }
        names
    }

    /// The node names of each set. Sets with the same members appear once.
    pub fn by_node_name(&self) -> Shards {
        Shards(self.sets.iter().map(|members| members.iter().copied().map(node_name).collect()).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn partitions_have_three_members_and_are_spread_evenly() {
        let placement = Placement::partitions(10, 100);
        assert!(placement.by_node_name().0.iter().all(|set| set.len() == 3));
        assert!(placement.names().iter().all(|names| names.len() == 102));
    }
}
