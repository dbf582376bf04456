# Stores, recalls and erases the memories of a user over HTTP, with only the standard library.
import json
import os
from urllib.error import HTTPError
from urllib.request import Request, urlopen

URL = os.environ.get("ENGRAM_URL", "http://127.0.0.1:7432")


def post(path, body):
    request = Request(f"{URL}/api/v1/{path}", json.dumps(body).encode(), {"content-type": "application/json"})
    try:
        with urlopen(request, timeout=10) as response:
            return json.load(response)
    except HTTPError as error:
        raise RuntimeError(json.load(error)["error"]) from None


def remember(user, content, **metadata):
    post("memory", {"memory_space": "app", "content": content, "metadata": {**metadata, "user": user}})


def recall(user, text, **match):
    cue = {"text": text, "metadata": {"user": user}, "match": match}
    return [memory["content"] for memory in post("recall", {"spaces": ["app"], "cue": cue})["memories"]]


def forget(user, **match):
    """A request is one step. In a cluster, repeat the call if a step names missing nodes."""
    request = {"metadata": {"user": user}, "match": match, "confirm": True}
    while True:
        step = post("spaces/app/forget", request)
        if step["missing_nodes"]:
            raise RuntimeError(f"not seen: the writes of {step['missing_nodes']}")
        if "next" not in step:
            return
        request["cursor"] = step["next"]


remember("ada", "Likes jazz", score=5, topics=["music"])
remember("ada", "Likes polka a little", score=1, topics=["music", "dance"])
remember("bo", "Likes opera", score=4, topics=["music"])

print(recall("ada", "likes", score={"gte": 3}, topics={"in": ["music", "film"]}))
forget("ada", topics={"ne": "dance"})
print(recall("ada", "likes"), recall("bo", "likes"))

# It prints:
# ['Likes jazz']
# ['Likes polka a little'] ['Likes opera']
