"""Finds the public items in rustdoc's JSON of a crate, and the paths by which other crates name them."""

from __future__ import annotations

import json
import sys
from pathlib import Path
from typing import Iterator

from syntax import Json

# The format of Rust 1.95.
FORMAT_VERSION = 57

# The names of Rust's prelude, which need no path.
PRELUDE = {
    *("AsRef", "Box", "Clone", "Copy", "Default", "Eq", "Fn", "FnMut", "FnOnce", "From", "Into", "IntoIterator"),
    *("Iterator", "Option", "Ord", "PartialEq", "PartialOrd", "Result", "Send", "Sized", "String", "Sync"),
    *("TryFrom", "Unpin", "Vec"),
}

# rustdoc gives the module that defines a dependency's item, which is often private. The item is assumed to be at the top
# of its crate, unless the start of its path is listed here. The first match counts.
PUBLIC_MODULES = {
    "bincode::de::read": "rollcall_codec::de::read",
    "bincode::de::BorrowDecoder": "rollcall_codec::de",
    "bincode::de::Decoder": "rollcall_codec::de",
    "bincode::enc::Encoder": "rollcall_codec::enc",
    "bincode::error": "rollcall_codec::error",
    "bincode": "rollcall_codec",
    "bytes": "prost::bytes",
    "clap_builder": "clap",
    "http": "tonic::codegen::http",
    "http_body": "tonic::codegen",
    "hyper_util::rt": "hyper_util::rt",
    "prost::encoding": "prost::encoding",
    "rustls::client::builder": "rustls::client",
    "rustls::crypto": "rustls::crypto",
    "rustls_pki_types": "rustls::pki_types",
    "serde_core::de": "serde::de",
    "tokio::io": "tokio::io",
    "tokio::net": "tokio::net",
    "tokio_rustls::client": "tokio_rustls::client",
    "tonic::body": "tonic::body",
    "tonic::client": "tonic::client",
    "tonic::codec": "tonic::codec",
    "tonic::codegen": "tonic::codegen",
    "tonic::server": "tonic::server",
    "tonic::service::interceptor::InterceptedService": "tonic::codegen",
    "tonic::service": "tonic::service",
    "tonic::transport": "tonic::transport",
    "tower_service": "tonic::codegen",
}


class Crate:
    def __init__(self, file: Path) -> None:
        self.json = json.loads(file.read_text())
        if self.json["format_version"] != FORMAT_VERSION:
            print(f"warning: {file.name} has another format than version {FORMAT_VERSION}", file=sys.stderr)
        root = self.item(self.json["root"])
        self.public_items = list(self.walk(root, root["name"]))

    def item(self, item_id: int) -> Json:
        return self.json["index"][str(item_id)]

    def items(self, item_ids: list[int | None]) -> list[Json]:
        """Leaves out private and hidden items."""
        return [
            self.item(item_id) for item_id in item_ids if item_id is not None and str(item_id) in self.json["index"]
        ]

    def definition(self, item_id: int) -> str:
        """The path through the defining module, which is the same in the JSON of every crate."""
        return "::".join(self.json["paths"][str(item_id)]["path"])

    def walk(self, module: Json, path: str) -> Iterator[tuple[str, Json]]:
        """Yields each item with its path. An item of another crate is yielded as its `use`."""
        for item in self.items(module["inner"]["module"]["items"]):
            name = item["name"]
            use = item["inner"].get("use")
            if use:
                name = use["name"]
                targets = self.items([use["id"]])
                if use["is_glob"]:
                    for target in targets:
                        yield from self.walk(target, path)
                    continue
                item = targets[0] if targets else item
            inner_path = "v1" if (path, name) == ("rollcall_proto", "v1") else f"{path}::{name}"
            if "module" in item["inner"]:
                yield from self.walk(item, inner_path)
            else:
                yield inner_path, item


def foreign_path(definition: str) -> str:
    """The public path of a dependency's item."""
    crate, *modules, name = definition.split("::")
    if crate in ("core", "alloc", "std"):
        is_in_prelude = name in PRELUDE and (name != "Result" or modules == ["result"])
        return name if is_in_prelude else f"std::{modules[0]}::{name}"
    for start, module in PUBLIC_MODULES.items():
        if f"{definition}::".startswith(f"{start}::"):
            return f"{module}::{name}"
    return f"{crate}::{name}"
