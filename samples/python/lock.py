"""Does a job under a fenced lock. Run: python3 lock.py [STEPS]"""

import http.client
import json
import os
import socket
import sys
import threading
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
            is_from_proxy = error.headers.get_content_type() != "application/problem+json"
            failure = error if is_from_proxy else Refused(json.load(error))
            if not is_from_proxy and error.code not in (429, 500, 503, 504):
                raise failure from None
        except (OSError, http.client.HTTPException) as error:
            failure = error
        NODES[:] = sorted(NODES, key=lambda other: other == node)  # try this node last
        time.sleep(0.3)
    raise ConnectionError(f"{method} {path} failed, and a write may have been applied: {failure}")


class LockLost(Exception):
    """Somebody else may hold the lock now."""


class Lock:
    """Waits for the lock, renews it in the background, and releases it at the end of the `with` block."""

    def __init__(self, name, ttl=10):
        self.name, self.ttl = name, ttl

    def __enter__(self):
        self._deadline = time.monotonic() + self.ttl
        owner = f"{socket.gethostname()}:{os.getpid()}"  # a label for "kvctl locks"
        claim = json.load(request("POST", f"/v1/locks/{self.name}", json.dumps({"ttl": f"{self.ttl}s", "owner": owner, "detached": True})))
        self._lease, self.token = claim["lease"], claim["token"]
        self._released = threading.Event()
        threading.Thread(target=self._renew, daemon=True).start()
        try:
            while not self.token:  # 0 means that we are in the queue
                self.check()
                self.token = json.load(request("GET", f"/v1/locks/{self.name}?lease={self._lease}&wait=1s"))["token"]
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self._released.set()
        try:
            request("DELETE", f"/v1/leases/{self._lease}").close()
        except (Refused, OSError):
            pass  # the lease has ended, or will expire

    def check(self):
        """Call this before each piece of work."""
        if time.monotonic() >= self._deadline:
            raise LockLost

    def put(self, key, value):
        """A fenced write: the store refuses it if the lock was lost, even if this process has not noticed."""
        try:
            request("PUT", f"/v1/kv/{key}", value, {"RaftStore-Fence": f"{self.name}={self.token}"}).close()
        except Refused as error:
            if error.code == "fence-failed":
                raise LockLost from None
            raise

    def _renew(self):
        while not self._released.wait(self.ttl / 3):
            sent = time.monotonic()  # count from the request, because the response may be late
            try:
                request("POST", f"/v1/leases/{self._lease}/keepalive").close()
                self._deadline = sent + self.ttl
            except Refused:
                self._deadline = float("-inf")
                return
            except OSError:
                pass  # the lock is ours until the deadline


if __name__ == "__main__":
    steps = int(sys.argv[1]) if len(sys.argv) > 1 else 15
    print("waiting for the lock", flush=True)
    try:
        with Lock("demo-job") as lock:
            print("got the lock, token", lock.token, flush=True)
            for step in range(1, steps + 1):
                lock.check()
                time.sleep(1)  # your work
                lock.put("demo-progress", str(step))
                print("step", step, flush=True)
        print("released the lock")
    except LockLost:
        sys.exit("lost the lock")
