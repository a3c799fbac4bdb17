// Uses a store as the documentation of the npm package etcd3 shows. Arguments: endpoints.
const assert = require("node:assert");
const { Etcd3 } = require("etcd3");

async function main() {
  const client = new Etcd3({ hosts: process.argv.slice(2) });
  await client.put("foo").value("bar");
  assert.equal(await client.get("foo").string(), "bar");
  assert.deepEqual(await client.getAll().prefix("f").strings(), { foo: "bar" });

  const watcher = await client.watch().key("foo").create();
  const change = new Promise((resolve) => watcher.on("put", resolve));
  await client.put("foo").value("seen");
  assert.equal((await change).value.toString(), "seen");
  await watcher.cancel();

  const lease = client.lease(10);
  await lease.put("leased").value("value");
  await lease.revoke();
  assert.equal(await client.get("leased").string(), null);

  let isLocked = false;
  await client.lock("resource").do(async () => { isLocked = true; });
  assert(isLocked);

  const chosen = await client.if("foo", "Value", "==", "seen").then(client.put("foo").value("then")).else(client.put("foo").value("else")).commit();
  assert(chosen.succeeded);
  await client.stm().transact((tx) => tx.get("foo").string().then((value) => tx.put("foo").value(`${value}!`)));
  assert.equal(await client.get("foo").string(), "then!");

  const election = client.election("singleton");
  const campaign = election.campaign("me");
  await new Promise((resolve) => campaign.on("elected", resolve));
  assert.equal(await election.leader(), "me");
  await campaign.resign();
  client.close();
  console.log("ok");
}

main().then(() => process.exit(0), (error) => { console.error(error); process.exit(1); });
