"""Writes the types and generics of rustdoc's JSON as Rust source."""

from __future__ import annotations

from dataclasses import dataclass, replace
from typing import Any, Callable

Json = Any


@dataclass(frozen=True)
class Syntax:
    """Writes types for a place outside their crate, their `impl` and their function."""

    # Gives the public path of an item's id.
    path_of: Callable[[int], str]
    # What stands for `Self`.
    self_type: str = "Self"
    # What stands for an elided lifetime.
    elided: str = "'_"

    def type(self, node: Json) -> str:
        ((kind, value),) = node.items()
        if kind == "resolved_path":
            return self.path(value)
        if kind == "generic":
            return self.self_type if value == "Self" else str(value)
        if kind == "primitive":
            return "!" if value == "never" else str(value)
        if kind == "tuple":
            return f"({self.types(value)}{',' if len(value) == 1 else ''})"
        if kind == "slice":
            return f"[{self.type(value)}]"
        if kind == "array":
            return f"[{self.type(value['type'])}; {value['len']}]"
        if kind == "borrowed_ref":
            lifetime = self.lifetime(value["lifetime"])
            prefix = "&" if lifetime == "'_" else f"&{lifetime} "
            target = self.type(value["type"])
            if target.startswith(("dyn ", "impl ")) and " + " in target:
                target = f"({target})"
            return prefix + ("mut " if value["is_mutable"] else "") + target
        if kind == "impl_trait":
            return "impl " + " + ".join(self.bounds(value))
        if kind == "dyn_trait":
            parts = [self.trait(trait) for trait in value["traits"]]
            return "dyn " + " + ".join(parts + ([value["lifetime"]] if value["lifetime"] else []))
        if kind == "function_pointer":
            inputs = [argument for _, argument in value["sig"]["inputs"]]
            return binder(value) + "fn" + self.call(inputs, value["sig"]["output"])
        if kind == "qualified_path":
            owner = self.type(value["self_type"])
            # rustdoc gives `T::Name` a trait with an empty path.
            if value["trait"] and value["trait"]["path"]:
                owner = f"<{owner} as {self.path(value['trait'])}>"
            return f"{owner}::{value['name']}"
        raise NotImplementedError(f"a type of the kind {kind}")

    def types(self, nodes: Json) -> str:
        return ", ".join(self.type(node) for node in nodes)

    def lifetime(self, name: str | None) -> str:
        return self.elided if name in (None, "'_") else str(name)

    def call(self, inputs: Json, output: Json) -> str:
        """The `(A) -> B` of a closure or a function pointer, whose elided lifetimes are its own."""
        inner = replace(self, elided="'_")
        return f"({inner.types(inputs)})" + (f" -> {inner.type(output)}" if output else "")

    def path(self, node: Json, more_arguments: tuple[str, ...] = ()) -> str:
        name = self.path_of(node["id"])
        arguments = node["args"] or {"angle_bracketed": {"args": [], "constraints": []}}
        if "parenthesized" in arguments:
            return name + self.call(arguments["parenthesized"]["inputs"], arguments["parenthesized"]["output"])
        parts = [self.argument(argument) for argument in arguments["angle_bracketed"]["args"]]
        parts += [self.constraint(constraint) for constraint in arguments["angle_bracketed"]["constraints"]]
        parts += more_arguments
        return f"{name}<{', '.join(parts)}>" if parts else name

    def argument(self, node: Json) -> str:
        if "lifetime" in node:
            return self.lifetime(node["lifetime"])
        return self.type(node["type"]) if "type" in node else str(node["const"]["expr"])

    def constraint(self, node: Json) -> str:
        binding = node["binding"]
        if "equality" in binding:
            return f"{node['name']} = {self.type(binding['equality']['type'])}"
        return f"{node['name']}: {' + '.join(self.bounds(binding['constraint']))}"

    def trait(self, node: Json) -> str:
        return binder(node) + ("?" if node.get("modifier") == "maybe" else "") + self.path(node["trait"])

    def bounds(self, nodes: Json) -> list[str]:
        return [
            self.trait(node["trait_bound"]) if "trait_bound" in node else node["outlives"]
            for node in nodes
            if "use" not in node
        ]

    def predicates(self, generics: Json) -> list[str]:
        """All bounds as those of a `where` clause."""
        pairs = []
        for parameter in named_parameters(generics):
            kind = parameter["kind"]
            bounds = self.bounds(kind["type"]["bounds"]) if "type" in kind else kind["lifetime"]["outlives"]
            pairs.append((parameter["name"], bounds))
        for predicate in generics["where_predicates"]:
            if "bound_predicate" in predicate:
                bound = predicate["bound_predicate"]
                pairs.append((binder(bound) + self.type(bound["type"]), self.bounds(bound["bounds"])))
            else:
                bound = predicate["lifetime_predicate"]
                pairs.append((bound["lifetime"], bound["outlives"]))
        return [f"{subject}: {' + '.join(bounds)}" for subject, bounds in pairs if bounds]


def binder(node: Json) -> str:
    names = [parameter["name"] for parameter in node["generic_params"]]
    return f"for<{', '.join(names)}> " if names else ""


def named_parameters(generics: Json) -> list[Json]:
    """Leaves out the parameters that stand for an `impl Trait` or an elided lifetime."""
    return [
        parameter
        for parameter in generics["params"]
        if parameter["name"] != "'_" and not parameter["kind"].get("type", {}).get("is_synthetic")
    ]


def parameter_names(generics: Json) -> list[str]:
    return [parameter["name"] for parameter in named_parameters(generics)]
