"""Puts, gets, swaps and watches a key. Run: python3 keys.py"""

import http.client
import json
import os
import time
import urllib.error
import urllib.request
import uuid

NODES = os.environ.get("KVCTL_ENDPOINTS", "http://127.0.0.1:7401,http://127.0.0.1:7402,http://127.0.0.1:7403").split(",")
TOKEN = os.environ.get("KVCTL_TOKEN")
OPENER = urllib.request.build_opener(urllib.request.ProxyHandler({}))


class Refused(Exception):
    """The store refused the request. `code` names the error, such as "condition-failed"."""

    def __init__(self, problem):
        super().__init__(problem.get("detail", problem["title"]))
        self.code = problem["type"].removeprefix("urn:raftstore:error:")


def request(method, path, body=None, headers=None):
    """Sends a request, and retries on other nodes. The idempotency key makes a retried write take effect once."""
    headers = {"Content-Type": "application/json", **(headers or {})}
    if TOKEN:
        headers["Authorization"] = f"Bearer {TOKEN}"
    if method != "GET" and not path.endswith("/keepalive"):
        headers["Idempotency-Key"] = uuid.uuid4().hex
    for _ in range(10):
        node = NODES[0]
        try:
            return OPENER.open(urllib.request.Request(node + path, body and body.encode(), headers, method=method), timeout=3)
        except urllib.error.HTTPError as error:
            failure = Refused(json.load(error))
            if error.code not in (429, 500, 503, 504):
                raise failure from None
        except (OSError, http.client.HTTPException) as error:
            failure = error
        NODES[:] = sorted(NODES, key=lambda other: other == node)  # try this node last
        time.sleep(0.3)
    raise ConnectionError(f"{method} {path} failed, and a write may have been applied: {failure}")


def swap(key, etag, value):
    """Writes the value only if the key has not changed since the read that returned the ETag."""
    try:
        request("PUT", f"/v1/kv/{key}", value, {"If-Match": etag}).close()
        return True
    except Refused as error:
        if error.code != "condition-failed":
            raise
        return False


def watch(prefix, after):
    """Yields every change after a revision. If the connection breaks, it continues where it left off."""
    while True:
        with request("GET", f"/v1/watch?prefix={prefix}&encoding=utf8&progress=1s&from_revision={after + 1}") as stream:
            try:
                for line in stream:
                    if line.startswith(b"data:") and line.endswith(b"\n"):
                        message = json.loads(line[5:])
                        yield from message.get("events", [])
                        after = max(after, message.get("revision", 0))
            except (OSError, http.client.HTTPException):
                pass


if __name__ == "__main__":
    revision = json.load(request("PUT", "/v1/kv/demo/color", "blue"))["revision"]

    with request("GET", "/v1/kv/demo/color") as response:
        etag = response.headers["ETag"]
        print("get:", response.read().decode())

    for color in ("green", "red"):  # the second swap has an outdated ETag
        print(f"swap to {color}:", "done" if swap("demo/color", etag, color) else "refused")

    for event in watch("demo/", after=revision):
        print("watch:", event["type"], event["item"]["key"], event["item"].get("value", ""))
        break  # remove this line to keep watching
