#!/usr/bin/python3
"""Uses a store as the documentation of python-etcd3 shows. Arguments: host and port."""
import sys

import etcd3

client = etcd3.client(host=sys.argv[1], port=int(sys.argv[2]))

client.put("bar", "doot")
assert client.get("bar")[0] == b"doot"
assert client.delete("bar")

events, cancel = client.watch_prefix("watched/")
for number in range(3):
    client.put(f"watched/{number}", str(number))
seen = [next(events).value for _ in range(3)]
cancel()
assert seen == [b"0", b"1", b"2"], seen

client.put("doot", "testing")
succeeded, _ = client.transaction(
    compare=[client.transactions.value("doot") == "testing", client.transactions.version("doot") > 0],
    success=[client.transactions.put("doot", "success")],
    failure=[client.transactions.put("doot", "failure")],
)
assert succeeded and client.get("doot")[0] == b"success"

with client.lock("machine", ttl=10) as lock:
    assert lock.is_acquired()

lease = client.lease(10)
client.put("leased", "value", lease)
lease.refresh()
assert lease.keys == [b"leased"] and 0 < lease.remaining_ttl <= 10
lease.revoke()
assert client.get("leased")[0] is None

assert len(list(client.members)) == 3
assert client.status().version
client.compact(client.get_prefix_response("watched/").header.revision)
client.defragment()
assert not list(client.list_alarms())
print("ok")
