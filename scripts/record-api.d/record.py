"""Adds a file to the record, with the facts of a commit that no other file has.

Usage: record.py COMMIT SUITE_FOLDER RUSTDOC_JSON...
"""

from __future__ import annotations

import re
import sys
from collections import defaultdict
from pathlib import Path
from typing import Iterator

from crate import Crate
from facts import Fact, facts_of

LINE_WIDTH = 120
CONTINUATION = "\n    | "
# One of the traits in `{Clone} {From<u8>}`.
TRAIT = re.compile(r"\{.*?\}")
HEADER = """\
//! What commit {commit} added to the public API.
//!
//! LONG: `scripts/record-api` writes one file for each release.

use super::v1;

"""


def parse(text: str) -> Iterator[Fact]:
    statements = re.findall(r"^(\w+)! \{ (.*?) => (.*) \}$", text.replace(CONTINUATION, " | "), re.MULTILINE)
    for macro, subjects, claims in statements:
        for subject in TRAIT.findall(subjects) if macro == "impls" else [subjects]:
            for claim in claims.split(" | "):
                yield Fact(macro, subject, claim)


def with_joined_traits(facts: set[Fact]) -> set[Fact]:
    """Gives each type one fact for all its traits. Most types have the same traits, and can then share a statement."""
    traits_of = defaultdict(list)
    for fact in sorted(facts):
        if fact.macro == "impls":
            traits_of[fact.claim].append(fact.subject)
    joined = {Fact("impls", " ".join(traits), owner) for owner, traits in traits_of.items()}
    return joined | {fact for fact in facts if fact.macro != "impls"}


def statement(macro: str, subject: str, claims: list[str]) -> str:
    lines = [f"{macro}! {{ {subject} => {claims[0]}"]
    for claim in claims[1:]:
        if len(lines[-1]) + len(claim) + 2 * len(CONTINUATION) <= LINE_WIDTH:
            lines[-1] += f" | {claim}"
        else:
            lines.append(claim)
    return CONTINUATION.join(lines) + " }\n"


def render(facts: set[Fact]) -> str:
    claims_of = defaultdict(list)
    for fact in sorted(with_joined_traits(facts)):
        claims_of[fact.macro, fact.subject].append(fact.claim)
    return "".join(statement(macro, subject, claims) for (macro, subject), claims in claims_of.items())


def main() -> None:
    commit, suite, *documents = sys.argv[1:]
    record = Path(suite, "record")
    files = [*record.glob("commit_*.rs"), Path(suite, "exceptions.txt")]
    known = {fact for file in files for fact in parse(file.read_text())}
    new = facts_of([Crate(Path(document)) for document in documents]) - known
    if not new:
        print(f"The record has everything of {commit}.")
        return
    file = record / f"commit_{commit}.rs"
    text = HEADER.format(commit=commit) + render(new)
    with file.open("x") as output:
        output.write(text)
    with (record / "mod.rs").open("a") as modules:
        modules.write(f"#[rustfmt::skip]\nmod commit_{commit};\n")
    print(f"Recorded {len(new)} facts in {file}. Check them with `scripts/test released_api`.")


if __name__ == "__main__":
    main()
