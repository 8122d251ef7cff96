//! Remarks that hold for several nodes.

use std::collections::BTreeMap;

use rollcall_ident::{NodeName, natural_key};

use crate::model::answer::NameList;

/// BOUND: the different remarks of one kind.
const MAX_REMARKS: usize = 8;

/// Collects the nodes that have the same remark.
pub(crate) fn by_remark<'a, R: Ord>(remarks: impl Iterator<Item = (R, &'a NodeName)>) -> Vec<(NameList, R)> {
    let mut nodes = BTreeMap::<R, Vec<&NodeName>>::new();
    remarks.for_each(|(remark, node)| nodes.entry(remark).or_default().push(node));
    let list = |(remark, mut names): (R, Vec<&NodeName>)| {
        names.sort_by_cached_key(|name| natural_key(name.as_str()));
        (NameList::of(names.iter().copied(), names.len()), remark)
    };
    nodes.into_iter().take(MAX_REMARKS).map(list).collect()
}
