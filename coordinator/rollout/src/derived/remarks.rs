//! Remarks that hold for several nodes.

use std::cmp::Reverse;
use std::collections::BTreeMap;

use rollcall_ident::{NodeName, StableSort as _, natural_key};

use crate::model::answer::NameList;

/// BOUND: the different remarks of one kind.
const MAX_REMARKS: usize = 8;

/// Collects the nodes that have the same remark.
pub(crate) fn by_remark<'a, R: Ord>(remarks: impl Iterator<Item = (R, &'a NodeName)>) -> Vec<(NameList, R)> {
    grouped(remarks).into_iter().take(MAX_REMARKS).map(|(remark, names)| (listed(names), remark)).collect()
}

/// Like [`by_remark`], with the commonest first. The nodes whose remarks are left out come last, without one.
pub(crate) fn by_commonest_remark<'a, R: Ord>(
    remarks: impl Iterator<Item = (R, &'a NodeName)>,
) -> Vec<(NameList, Option<R>)> {
    let mut shown = Vec::from_iter(grouped(remarks));
    shown.stable_sort_by_key(|(_, names)| Reverse(names.len()));
    let left_out: Vec<&NodeName> = shown.drain(shown.len().min(MAX_REMARKS)..).flat_map(|(_, names)| names).collect();
    let rest = (!left_out.is_empty()).then(|| (listed(left_out), None));
    shown.into_iter().map(|(remark, names)| (listed(names), Some(remark))).chain(rest).collect()
}

fn grouped<'a, R: Ord>(remarks: impl Iterator<Item = (R, &'a NodeName)>) -> BTreeMap<R, Vec<&'a NodeName>> {
    let mut nodes = BTreeMap::<R, Vec<&NodeName>>::new();
    remarks.for_each(|(remark, node)| nodes.entry(remark).or_default().push(node));
    nodes
}

fn listed(mut names: Vec<&NodeName>) -> NameList {
    names.stable_sort_by_key(|name| natural_key(name.as_str()));
    NameList::of(names.iter().copied(), names.len())
}
