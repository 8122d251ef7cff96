"""Turns public items into facts. `proto/tests/released_api/facts.rs` has a macro that checks each kind of fact."""

from __future__ import annotations

from dataclasses import replace
from typing import Iterator, NamedTuple

from crate import Crate, foreign_path
from syntax import Json, Syntax, parameter_names

# Stable Rust can't name these.
UNSTABLE_TRAITS = {"Freeze", "StructuralPartialEq", "TrivialClone", "UnsafeUnpin"}


class Fact(NamedTuple):
    """Written as `macro! { subject => claim }`."""

    macro: str
    subject: str
    claim: str


def facts_of(crates: list[Crate]) -> set[Fact]:
    public_paths = {
        crate.definition(item["id"]): path
        for crate in crates
        for path, item in crate.public_items
        if "use" not in item["inner"]
    }
    return {fact for crate in crates for fact in Reader(crate, public_paths).facts()}


def where(predicates: list[str]) -> str:
    return f" where [{', '.join(predicates)}]" if predicates else ""


def is_async_trait_method(function: Json) -> bool:
    return "'async_trait" in parameter_names(function["generics"])


def without_async_trait(function: Json) -> Json:
    """Turns the expansion of `#[async_trait]` back into an `async fn`."""

    def arguments(path: Json) -> Json:
        return path["args"]["angle_bracketed"]

    # The output is `Pin<Box<dyn Future<Output = …>>>`.
    box = arguments(function["sig"]["output"]["resolved_path"])["args"][0]["type"]
    future = arguments(box["resolved_path"])["args"][0]["type"]["dyn_trait"]["traits"][0]["trait"]
    output = arguments(future)["constraints"][0]["binding"]["equality"]["type"]
    (_, receiver), *inputs = function["sig"]["inputs"]
    receiver = {"borrowed_ref": {**receiver["borrowed_ref"], "lifetime": None}}
    return {
        "header": {**function["header"], "is_async": True},
        "generics": {"params": [], "where_predicates": []},
        "sig": {"inputs": [("self", receiver), *inputs], "output": output},
    }


def function_claim(item: Json, syntax: Syntax) -> str:
    function = item["inner"]["function"]
    if is_async_trait_method(function):
        function = without_async_trait(function)
    names = parameter_names(function["generics"])
    inputs = [(name, syntax.type(node)) for name, node in function["sig"]["inputs"]]
    output_syntax = syntax
    # A method's result borrows from `self`. The check is a free function, which has to say so.
    borrowing = replace(syntax, elided="'this")
    result = function["sig"]["output"] or {"tuple": []}
    if inputs and inputs[0][0] == "self" and "'this" in borrowing.type(result):
        names.insert(0, "'this")
        inputs[0] = ("self", borrowing.type(function["sig"]["inputs"][0][1]))
        output_syntax = borrowing
    qualifier = "".join(f"{word} " for word in ("const", "async") if function["header"][f"is_{word}"])
    generics = f"[{' '.join(names)}]" if names else ""
    arguments = ", ".join(f"{'this' if name == 'self' else name}: {text}" for name, text in inputs)
    predicates = where(syntax.predicates(function["generics"]))
    return f"{{{qualifier}fn {item['name']}{generics}({arguments}) -> {output_syntax.type(result)}{predicates}}}"


class Reader:
    """Reads the facts of one crate."""

    def __init__(self, crate: Crate, public_paths: dict[str, str]) -> None:
        def path_of(item_id: int) -> str:
            definition = crate.definition(item_id)
            return public_paths.get(definition) or foreign_path(definition)

        self.crate = crate
        self.syntax = Syntax(path_of)

    def facts(self) -> Iterator[Fact]:
        for path, item in self.crate.public_items:
            ((kind, inner),) = item["inner"].items()
            module, name = path.rsplit("::", 1)
            if kind in ("use", "macro") or self.syntax.path_of(item["id"]) != path:
                yield Fact("names", module, name)
            elif kind == "function":
                yield Fact("functions", f"[] ({module})", function_claim({**item, "name": name}, self.syntax))
            elif kind in ("constant", "static"):
                yield Fact("constants", f"({module})", f"{name}: {self.syntax.type(inner['type'])}")
            elif kind == "struct":
                yield from self.of_struct(path, item)
                yield from self.of_impls(inner["impls"])
            elif kind == "enum":
                yield from self.of_enum(path, inner)
                yield from self.of_impls(inner["impls"])
            elif kind == "trait":
                yield from self.of_trait(path, inner)
                yield from self.of_impls(inner["implementations"])
            else:
                raise NotImplementedError(f"{path} is of the kind {kind}")

    def fields(self, field_ids: list[int | None]) -> list[str]:
        fields = self.crate.items(field_ids)
        return [f"{field['name']}: {self.syntax.type(field['inner']['struct_field'])}" for field in fields]

    def of_struct(self, path: str, item: Json) -> Iterator[Fact]:
        struct = item["inner"]["struct"]
        shape = {"tuple": []} if struct["kind"] == "unit" else struct["kind"]
        field_ids = shape["plain"]["fields"] if "plain" in shape else shape["tuple"]
        has_private_fields = shape["plain"]["has_stripped_fields"] if "plain" in shape else None in field_ids
        names = parameter_names(struct["generics"])
        subject = f"[{' '.join(names)}] ({path}<{', '.join(names)}>)" if names else f"({path})"
        for field in self.fields(field_ids):
            yield Fact("fields", subject, field)
        if not has_private_fields and "non_exhaustive" not in item["attrs"]:
            yield Fact("literals", "struct", path)

    def of_enum(self, path: str, enum: Json) -> Iterator[Fact]:
        for item in self.crate.items(enum["variants"]):
            variant = item["inner"]["variant"]
            shape = variant["kind"]
            if shape == "plain":
                detail = f" = {variant['discriminant']['value']}" if variant["discriminant"] else ""
            elif "tuple" in shape:
                fields = self.crate.items(shape["tuple"])
                detail = f"({self.syntax.types(field['inner']['struct_field'] for field in fields)})"
            else:
                detail = f" {{ {', '.join(self.fields(shape['struct']['fields']))} }}"
            yield Fact("variants", path, item["name"] + detail)

    def of_trait(self, path: str, trait: Json) -> Iterator[Fact]:
        syntax = replace(self.syntax, self_type="This")
        bound = where([f"This: {path}"])
        methods = [item for item in self.crate.items(trait["items"]) if "function" in item["inner"]]
        for method in methods:
            yield Fact("functions", f"[This] (<This>){bound}", function_claim(method, syntax))
        for supertrait in syntax.bounds(trait["bounds"]):
            yield Fact("generic_impls", f"[This] This{bound}", f"{{{supertrait}}}")
        # A service's trait gains a method with each new RPC, which is no break.
        if not any(is_async_trait_method(method["inner"]["function"]) for method in methods):
            required = [self.declaration(method) for method in methods if not method["inner"]["function"]["has_body"]]
            yield Fact("implementable", path, " ".join(required))

    def declaration(self, method: Json) -> str:
        signature = method["inner"]["function"]["sig"]
        arguments = ", ".join(f"{name}: {self.syntax.type(node)}" for name, node in signature["inputs"])
        return f"fn {method['name']}({arguments}) -> {self.syntax.type(signature['output'] or {'tuple': []})};"

    def of_impls(self, impl_ids: list[int | None]) -> Iterator[Fact]:
        for item in self.crate.items(impl_ids):
            impl = item["inner"]["impl"]
            if impl["blanket_impl"] or impl["is_negative"]:
                continue
            if impl["trait"]:
                yield from self.of_trait_impl(impl)
            else:
                yield from self.of_inherent_impl(impl)

    def of_inherent_impl(self, impl: Json) -> Iterator[Fact]:
        owner = self.syntax.type(impl["for"])
        syntax = replace(self.syntax, self_type=owner)
        names = " ".join(parameter_names(impl["generics"]))
        subject = f"[{names}] (<{owner}>){where(syntax.predicates(impl['generics']))}"
        for item in self.crate.items(impl["items"]):
            if "function" in item["inner"]:
                yield Fact("functions", subject, function_claim(item, syntax))
            else:
                constant = item["inner"]["assoc_const"]
                yield Fact("constants", f"(<{owner}>)", f"{item['name']}: {syntax.type(constant['type'])}")

    def of_trait_impl(self, impl: Json) -> Iterator[Fact]:
        if self.crate.definition(impl["trait"]["id"]).split("::")[-1] in UNSTABLE_TRAITS:
            return
        # A bound can't elide a lifetime.
        syntax = replace(self.syntax, elided="'static")
        owner = syntax.type(impl["for"])
        syntax = replace(syntax, self_type=owner)
        associated_types = tuple(
            f"{item['name']} = {syntax.type(item['inner']['assoc_type']['type'])}"
            for item in self.crate.items(impl["items"])
            if "assoc_type" in item["inner"]
        )
        trait = syntax.path(impl["trait"], associated_types)
        names = " ".join(parameter_names(impl["generics"]))
        if names:
            subject = f"[{names}] {owner}{where(syntax.predicates(impl['generics']))}"
            yield Fact("generic_impls", subject, f"{{{trait}}}")
        else:
            yield Fact("impls", f"{{{trait}}}", owner)
