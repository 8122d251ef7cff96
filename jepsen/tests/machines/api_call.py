"""Usage: api_call.py PEERS CA_FILE SERVICE METHOD JSON. Prints the last answer."""

import importlib
import sys

import grpc
from client import connect, retried
from google.protobuf import json_format


def main(peers: str, ca_file: str, service: str, method: str, fields: str) -> None:
    messages = importlib.import_module(f"rollcall.v1.{service.lower()}_pb2")
    stubs = importlib.import_module(f"rollcall.v1.{service.lower()}_pb2_grpc")
    described = messages.DESCRIPTOR.services_by_name[f"{service}Service"]
    rpc = described.methods_by_name[method]
    request = json_format.Parse(fields, getattr(messages, rpc.input_type.name)())
    stub = getattr(stubs, f"{service}ServiceStub")(connect(peers, ca_file))
    call = getattr(stub, method)
    try:
        answer = retried(lambda: list(call(request))[-1] if rpc.server_streaming else call(request))
    except grpc.RpcError as error:
        sys.exit(f"{error.code().name}: {error.details()}")
    print(json_format.MessageToJson(answer, preserving_proto_field_name=True))


main(*sys.argv[1:])
