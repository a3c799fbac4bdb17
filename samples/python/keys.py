"""Puts, gets, swaps and watches a key, or follows a prefix. Run: python3 keys.py [PREFIX]"""

from __future__ import annotations

import base64
import http.client
import json
import os
import sys
import time
import urllib.error
import urllib.parse
import urllib.request
import uuid
from collections.abc import Iterator
from typing import Any

NODES = os.environ.get("KVCTL_ENDPOINTS", "http://127.0.0.1:7401,http://127.0.0.1:7402,http://127.0.0.1:7403").split(",")
TOKEN = os.environ.get("KVCTL_TOKEN")
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))

Json = dict[str, Any]
Keys = dict[str, bytes]


class Refused(Exception):
    """The store refused the request. `code` names the error, such as "condition-failed"."""

    def __init__(self, problem: Json) -> None:
        super().__init__(problem.get("detail", problem["title"]))
        self.code = problem["type"].removeprefix("urn:raftstore:error:")


def request(method: str, path: str, body: str | None = None, headers: dict[str, str] | None = None) -> http.client.HTTPResponse:
    """Sends a request, and retries on other nodes. The idempotency key makes a retried write take effect once."""
    headers = {"Content-Type": "application/json", **(headers or {})}
    if TOKEN:
        headers["Authorization"] = f"Bearer {TOKEN}"
    if method != "GET" and not path.endswith("/keepalive"):
        headers["Idempotency-Key"] = uuid.uuid4().hex
    failure: Exception
    for _ in range(10):
        node = NODES[0]
        try:
            return OPENER.open(urllib.request.Request(node + path, body.encode() if body else None, headers, method=method), timeout=3)
        except urllib.error.HTTPError as error:
            is_from_proxy = error.headers.get_content_type() != "application/problem+json"
            failure = error if is_from_proxy else Refused(json.load(error))
            if not is_from_proxy and error.code not in (429, 500, 503, 504):
                raise failure from None
        except (OSError, http.client.HTTPException) as error:
            failure = error
        NODES[:] = sorted(NODES, key=lambda other: other == node)  # try this node last
        time.sleep(0.3)
    raise ConnectionError(f"{method} {path} failed{'' if method == 'GET' else ', but may have been applied'}: {failure}")


def swap(key: str, etag: str, value: str) -> bool:
    """Writes the value only if the key has not changed since the read that returned the ETag."""
    try:
        request("PUT", f"/v1/kv/{key}", value, {"If-Match": etag}).close()
        return True
    except Refused as error:
        if error.code != "condition-failed":
            raise
        return False


def decode(item: Json) -> tuple[str, bytes]:
    """The key as text, and the value as bytes."""
    return base64.b64decode(item["key"]).decode(errors="surrogateescape"), base64.b64decode(item.get("value", ""))


def read_all(prefix: str) -> tuple[str, int, Keys]:
    """Returns the cluster's id, a revision, and the keys of a prefix at that revision."""
    keys: Keys = {}
    query = {"prefix": prefix}
    while True:
        with request("GET", "/v1/kv?" + urllib.parse.urlencode(query)) as response:
            page = json.load(response)
        keys.update(map(decode, page["items"]))
        if not page.get("more"):
            return response.headers["RaftStore-Cluster"], page["revision"], keys
        query["cursor"] = page["cursor"]


def watch(prefix: str, after: int, cluster: str | None = None) -> Iterator[Json]:
    """Yields the messages of one connection, which begins after a revision."""
    query = urllib.parse.urlencode({"prefix": prefix, "from_revision": after + 1, "progress": "1s"})
    with request("GET", f"/v1/watch?{query}", headers={"RaftStore-Cluster": cluster} if cluster else None) as stream:
        yield from (json.loads(line[5:]) for line in stream if line.startswith(b"data:") and line.endswith(b"\n"))


def follow(prefix: str) -> Iterator[Keys]:
    """Yields the keys of a prefix as a dict, now and after each change. It waits through outages.

    If the store has compacted changes that were missed, or is another cluster now, it reads the keys again.
    """
    revision = None
    while True:
        try:
            if revision is None:
                cluster, revision, keys = read_all(prefix)
                yield keys
            for message in watch(prefix, revision, cluster):
                if "resume" in message:
                    revision = None
                    break
                for event in message.get("events", []):
                    key, value = decode(event["item"])
                    if event["type"] == "put":
                        keys[key] = value
                    else:
                        keys.pop(key, None)
                revision = max(revision, message.get("revision", 0))
                if message.get("events"):
                    yield keys
            else:  # the node ended the watch, so it may be cut off from the others
                NODES.append(NODES.pop(0))
                raise ConnectionError("the node ended the watch")
        except Refused as error:
            if error.code not in ("compacted", "wrong-cluster"):
                raise
            revision = None
        except (OSError, http.client.HTTPException) as error:
            print("retrying:", error, file=sys.stderr)


def show(keys: Keys) -> str:
    return " ".join(f"{key}={value.decode(errors='replace')}" for key, value in sorted(keys.items()))


if __name__ == "__main__":
    if len(sys.argv) > 1:
        for keys in follow(sys.argv[1]):
            print("keys:", show(keys), flush=True)

    revision = json.load(request("PUT", "/v1/kv/demo/color", "blue"))["revision"]

    with request("GET", "/v1/kv/demo/color") as response:
        etag = response.headers["ETag"]
        print("get:", response.read().decode())

    for color in ("green", "red"):  # the second swap has an outdated ETag
        print(f"swap to {color}:", "done" if swap("demo/color", etag, color) else "refused")

    event = next(event for message in watch("demo/", after=revision) for event in message.get("events", []))
    key, value = decode(event["item"])
    print("watch:", event["type"], key, value.decode())
