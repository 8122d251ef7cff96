//! Compares the list of RPCs in `proto/README.md` with the API.

use std::collections::BTreeSet;

use prost::Message as _;
use prost_types::FileDescriptorSet;

use crate::page::Page;

/// Fails unless the first columns of the tables below `headings` list exactly the names in `real`.
fn assert_lists(path: &str, headings: &[&str], real: impl IntoIterator<Item = impl Into<String>>) {
    let page = Page::load(path);
    let rows = headings.iter().flat_map(|heading| page.rows(heading));
    let listed: BTreeSet<String> = rows.flat_map(|row| row[0].split(", ")).map(str::to_owned).collect();
    let real: BTreeSet<String> = real.into_iter().map(Into::into).collect();
    assert!(listed == real, "{path}, {headings:?}: missing {:?}, unknown {:?}", &real - &listed, &listed - &real);
}

#[test]
fn api_tables_list_every_rpc_with_its_request_fields() {
    let page = Page::load("proto/README.md");
    let mut files = FileDescriptorSet::decode(rollcall_proto::DESCRIPTOR_SET).unwrap().file;
    files.retain(|file| file.package() == "rollcall.v1");
    assert!(!files.is_empty());
    for service in files.iter().flat_map(|file| &file.service) {
        assert_lists(&page.path, &[service.name()], service.method.iter().map(|method| method.name()));
        let rows = page.rows(service.name());
        let requests = files.iter().flat_map(|file| &file.message_type);
        for request in requests {
            // Several RPCs may share a request type. Each row lists the fields that its RPC uses.
            let users = service.method.iter().filter(|rpc| rpc.input_type().rsplit('.').next() == Some(request.name()));
            let cells: Vec<_> = users.map(|rpc| &rows.iter().find(|row| row[0] == rpc.name()).unwrap()[1]).collect();
            let listed: BTreeSet<&str> = cells.iter().flat_map(|cell| cell.split_terminator(", ")).collect();
            let fields: BTreeSet<&str> = request.field.iter().map(|field| field.name()).collect();
            assert!(cells.is_empty() || listed == fields, "{} has {fields:?}, not {listed:?}", request.name());
        }
    }
}
