"""Stores, recalls and reads an error over gRPC. packages/rpc/README.md shows how to generate the stubs."""
import grpc
from google.rpc import error_details_pb2
from grpc_status import rpc_status

from engram.v1 import memory_pb2, memory_pb2_grpc, types_pb2

with grpc.insecure_channel("127.0.0.1:50051") as channel:
    memory = memory_pb2_grpc.MemoryStub(channel)
    draft = types_pb2.MemoryDraft(content="Ada likes tea.", tags=["people"], id="ada-1")
    stored = memory.Store(memory_pb2.StoreRequest(draft=draft))
    print("stored", stored.memory.id, "on", stored.durability.copies, "node")

    found = memory.Recall(memory_pb2.RecallRequest(cue=types_pb2.Cue(text="Who likes tea?")))
    for hit in found.memories:
        print(f"{hit.confidence:.2f} {hit.memory.content}")

    try:
        draft.content = "Ada likes coffee."
        memory.Store(memory_pb2.StoreRequest(draft=draft))
    except grpc.RpcError as error:
        for detail in rpc_status.from_call(error).details:
            info = error_details_pb2.ErrorInfo()
            if detail.Unpack(info):
                print(error.code().name, info.reason, "-", info.metadata["hint"])
