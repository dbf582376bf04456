"""Searches with tantivy or hnswlib on one thread: peer.py NAME DIRECTORY.

Each line of input is a value of `ef`, and starts one round. Each line of output has its CPU time and its hits.
"""
import json
import sys
import time
from pathlib import Path

name, directory = sys.argv[1], Path(sys.argv[2])
work = json.loads((directory / "work.json").read_text())
texts, limit = work["texts"], work["limit"]


def open_tantivy():
    import tantivy

    schema = tantivy.SchemaBuilder()
    schema.add_text_field("content", tokenizer_name="en_stem", index_option="freq")
    index = tantivy.Index(schema.build())
    writer = index.writer(heap_size=2_000_000_000, num_threads=1)
    for text in texts:
        writer.add_document(tantivy.Document(content=text))
    writer.commit()
    writer.wait_merging_threads()
    index.reload()
    searcher = index.searcher()
    assert searcher.num_segments == 1, "a document has the number of its text only in a single segment"

    def search(cue):
        hits = searcher.search(index.parse_query(cue, ["content"]), limit, count=False).hits
        return [address.doc for _, address in hits]

    return lambda _ef: [search(cue) for cue in work["cues"]]


def open_hnswlib():
    import hnswlib
    import numpy

    vectors = numpy.fromfile(directory / "vectors.f32", dtype="float32").reshape(len(texts), -1)
    cues = numpy.array(work["cues"], dtype="float32")
    index = hnswlib.Index(space="ip", dim=vectors.shape[1])
    index.init_index(len(texts), M=16, ef_construction=200)
    index.set_num_threads(1)
    index.add_items(vectors)

    def search_all(ef):
        index.set_ef(ef)
        return index.knn_query(cues, k=limit)[0].tolist()

    return search_all


search_all = open_tantivy() if name == "tantivy" else open_hnswlib()
for line in sys.stdin:
    began = time.process_time()
    hits = search_all(int(line))
    print(json.dumps({"micros": (time.process_time() - began) * 1e6 / len(hits), "hits": hits}), flush=True)
