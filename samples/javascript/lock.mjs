// Does a job under a fenced lock. Run: node lock.mjs [STEPS]
import { hostname } from "node:os";
import { setTimeout as sleep } from "node:timers/promises";
import { call, Refused } from "./store.mjs";

const ttl = 10_000;
class LockLost extends Error {}

/** Waits for the lock, renews it while `job` runs, and releases it. */
async function withLock(name, job) {
  let deadline = performance.now() + ttl;
  const owner = `${hostname()}:${process.pid}`; // a label for "kvctl locks"
  let { lease, token } = await call("POST", `/v1/locks/${name}`, { body: JSON.stringify({ ttl: `${ttl}ms`, owner, detached: true }) });

  const renewals = setInterval(async () => {
    const sent = performance.now(); // count from the request, because the response may be late
    try {
      await call("POST", `/v1/leases/${lease}/keepalive`);
      deadline = Math.max(deadline, sent + ttl);
    } catch (error) {
      if (error instanceof Refused) deadline = 0; // after any other error, the lock is ours until the deadline
    }
  }, ttl / 3);

  /** Call this before each piece of work. */
  function check() {
    if (performance.now() >= deadline) throw new LockLost();
  }

  /** A fenced write: the store refuses it if the lock was lost, even if this process has not noticed. */
  async function put(key, value) {
    try {
      await call("PUT", `/v1/kv/${key}`, { body: value, headers: { "RaftStore-Fence": `${name}=${token}` } });
    } catch (error) {
      throw error.code === "fence-failed" ? new LockLost() : error;
    }
  }

  try {
    while (!token) { // 0 means that we are in the queue
      check();
      ({ token } = await call("GET", `/v1/locks/${name}?lease=${lease}&wait=1s`));
    }
    return await job({ token, check, put });
  } finally {
    clearInterval(renewals);
    await call("DELETE", `/v1/leases/${lease}`).catch(() => {}); // otherwise the lease has ended, or will expire
  }
}

const steps = Number(process.argv[2] ?? 15);
console.log("waiting for the lock");
try {
  await withLock("demo-job", async (lock) => {
    console.log(`got the lock, token ${lock.token}`);
    for (let step = 1; step <= steps; step++) {
      lock.check();
      await sleep(1000); // your work
      await lock.put("demo-progress", String(step));
      console.log(`step ${step}`);
    }
  });
  console.log("released the lock");
} catch (error) {
  if (!(error instanceof LockLost)) throw error;
  console.error("lost the lock");
  process.exitCode = 1;
}
