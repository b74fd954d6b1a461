"""The peer of vectors.ts: builds an hnswlib graph on one thread, and answers each line `EF` with a pass of all queries."""
import json, sys, time
import hnswlib, numpy


def rows(path):
    words = numpy.fromfile(path, "i4")
    return numpy.ascontiguousarray(words.reshape(-1, words[0] + 1)[:, 1:]).view("f4")


directory, count, m, construction = sys.argv[1], *map(int, sys.argv[2:])
base, queries = rows(f"{directory}/base.fvecs")[:count], rows(f"{directory}/query.fvecs")
graph = hnswlib.Index("cosine", base.shape[1])
graph.init_index(len(base), m, construction)
graph.set_num_threads(1)
began = time.perf_counter()
graph.add_items(base)
print(json.dumps({"seconds": time.perf_counter() - began}), flush=True)
for line in sys.stdin:
    graph.set_ef(int(line))
    began = time.perf_counter()
    found, _ = graph.knn_query(queries, 10)
    print(json.dumps({"seconds": time.perf_counter() - began, "found": found.tolist()}), flush=True)
