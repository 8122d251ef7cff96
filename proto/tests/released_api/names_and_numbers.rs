//! Compares the names, numbers and types of the `.proto` files with those of the previous release.
//!
//! `previous_release.txt` has a line for each service, message and enum: its name, and then its members, with ` | ` between them.
//! `RECORD_API=1` replaces it with today's listing, if that has lost nothing.

use std::collections::BTreeSet;

use prost::Message as _;
use prost_types::field_descriptor_proto::Label;
use prost_types::{
    DescriptorProto, EnumDescriptorProto, FieldDescriptorProto, FileDescriptorSet, MethodDescriptorProto,
};

const RECORDED: &str = include_str!("previous_release.txt");
const PACKAGE: &str = "rollcall.v1";
const SEPARATOR: &str = " | ";

#[test]
fn protos_keep_the_names_and_numbers_of_the_previous_release() {
    let today = listing();
    let lost: Vec<String> = facts_of(RECORDED).difference(&facts_of(&today)).cloned().collect();
    assert!(lost.is_empty(), "the previous release has these, and today's protos don't: {lost:#?}");

    if std::env::var_os("RECORD_API").is_some() {
        let file = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/released_api/previous_release.txt");
        std::fs::write(file, format!("# {PACKAGE} of version {}\n{today}", env!("CARGO_PKG_VERSION"))).unwrap();
    }
}

/// Each definition by itself, and with each of its members.
fn facts_of(listing: &str) -> BTreeSet<String> {
    let mut facts = BTreeSet::new();
    for line in listing.lines().filter(|line| !line.starts_with('#')) {
        let mut parts = line.split(SEPARATOR);
        let definition = parts.next().unwrap_or_default();
        facts.insert(definition.to_owned());
        facts.extend(parts.map(|member| format!("{definition}: {member}")));
    }
    facts
}

fn listing() -> String {
    let descriptors = FileDescriptorSet::decode(rollcall_proto::DESCRIPTOR_SET).expect("the build has encoded it");
    let mut lines = BTreeSet::new();
    for file in descriptors.file.iter().filter(|file| file.package() == PACKAGE) {
        for service in &file.service {
            lines.insert(line_of("service", service.name(), service.method.iter().map(method_text)));
        }
        add_types(&mut lines, "", &file.message_type, &file.enum_type);
    }
    lines.into_iter().collect()
}

/// `scope` is empty, or the name of the enclosing message with a dot.
fn add_types(lines: &mut BTreeSet<String>, scope: &str, messages: &[DescriptorProto], enums: &[EnumDescriptorProto]) {
    for message in messages {
        let name = format!("{scope}{}", message.name());
        lines.insert(line_of("message", &name, message.field.iter().map(|field| field_text(message, field))));
        add_types(lines, &format!("{name}."), &message.nested_type, &message.enum_type);
    }
    for enumeration in enums {
        let values = enumeration.value.iter().map(|value| format!("{} = {}", value.name(), value.number()));
        lines.insert(line_of("enum", &format!("{scope}{}", enumeration.name()), values));
    }
}

fn line_of(keyword: &str, name: &str, members: impl Iterator<Item = String>) -> String {
    let parts: Vec<String> = std::iter::once(format!("{keyword} {name}")).chain(members).collect();
    parts.join(SEPARATOR) + "\n"
}

fn method_text(method: &MethodDescriptorProto) -> String {
    let side = |is_stream, name| format!("{}{}", if is_stream { "stream " } else { "" }, short_name(name));
    let request = side(method.client_streaming(), method.input_type());
    let response = side(method.server_streaming(), method.output_type());
    format!("{}({request}) returns ({response})", method.name())
}

fn field_text(message: &DescriptorProto, field: &FieldDescriptorProto) -> String {
    let oneof = field.oneof_index.and_then(|index| message.oneof_decl.get(usize::try_from(index).ok()?));
    let cardinality = match oneof {
        _ if field.label() == Label::Repeated => "repeated ".to_owned(),
        _ if field.proto3_optional() => "optional ".to_owned(),
        Some(oneof) => format!("oneof {} ", oneof.name()),
        None => String::new(),
    };
    let type_name = match &field.type_name {
        Some(name) => short_name(name).to_owned(),
        None => field.r#type().as_str_name().trim_start_matches("TYPE_").to_lowercase(),
    };
    format!("{cardinality}{type_name} {} = {}", field.name(), field.number())
}

/// Leaves out this API's own package.
fn short_name(full_name: &str) -> &str {
    full_name.trim_start_matches('.').trim_start_matches(PACKAGE).trim_start_matches('.')
}
