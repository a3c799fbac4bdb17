// Puts, gets, swaps and watches a key, or follows a prefix. Run: node keys.mjs [PREFIX]
import { call, nextNode, Refused, request } from "./store.mjs";

/** Writes the value only if the key has not changed since the read that returned the ETag. */
async function swap(key, etag, value) {
  try {
    await call("PUT", `/v1/kv/${key}`, { body: value, headers: { "If-Match": etag } });
    return true;
  } catch (error) {
    if (error.code !== "condition-failed") throw error;
    return false;
  }
}

/** The key as text, and the value as a Buffer. */
const decode = ({ key, value = "" }) => [Buffer.from(key, "base64").toString(), Buffer.from(value, "base64")];

/** Returns the cluster's id, a revision, and the keys of a prefix at that revision. */
async function readAll(prefix) {
  const keys = new Map();
  for (const query = new URLSearchParams({ prefix }); ;) {
    const response = await request("GET", `/v1/kv?${query}`);
    const page = await response.json();
    for (const item of page.items) keys.set(...decode(item));
    if (!page.more) return [response.headers.get("RaftStore-Cluster"), page.revision, keys];
    query.set("cursor", page.cursor);
  }
}

/** Yields the messages of one connection, which begins after a revision. */
async function* watch(prefix, after, cluster) {
  const query = new URLSearchParams({ prefix, from_revision: after + 1, progress: "1s" });
  const stream = await request("GET", `/v1/watch?${query}`, { headers: cluster && { "RaftStore-Cluster": cluster } });
  let rest = "";
  for await (const text of stream.body.pipeThrough(new TextDecoderStream())) {
    const lines = (rest + text).split("\n");
    rest = lines.pop();
    yield* lines.filter((line) => line.startsWith("data:")).map((line) => JSON.parse(line.slice(5)));
  }
  nextNode(); // this one may be cut off from the others
  throw new Error("the node ended the watch");
}

/**
 * Yields the keys of a prefix as a Map, now and after each change. It waits through outages.
 * If the store has compacted changes that were missed, or is another cluster now, it reads the keys again.
 */
async function* follow(prefix) {
  for (let revision = null, cluster, keys; ;) {
    try {
      if (revision === null) {
        [cluster, revision, keys] = await readAll(prefix);
        yield keys;
      }
      for await (const message of watch(prefix, revision, cluster)) {
        if (message.resume) {
          revision = null;
          break;
        }
        for (const { type, item } of message.events ?? []) {
          const [key, value] = decode(item);
          if (type === "put") keys.set(key, value);
          else keys.delete(key);
        }
        revision = Math.max(revision, message.revision ?? 0);
        if (message.events) yield keys;
      }
    } catch (error) {
      if (["compacted", "wrong-cluster"].includes(error.code)) revision = null;
      else if (error instanceof Refused) throw error;
      else console.error("retrying:", error.message);
    }
  }
}

if (process.argv.length > 2) {
  for await (const keys of follow(process.argv[2])) {
    console.log("keys:", Array.from(keys, ([key, value]) => `${key}=${value}`).sort().join(" "));
  }
}

const { revision } = await call("PUT", "/v1/kv/demo/color", { body: "blue" });

const response = await request("GET", "/v1/kv/demo/color");
const etag = response.headers.get("ETag");
console.log("get:", await response.text());

for (const color of ["green", "red"]) { // the second swap has an outdated ETag
  console.log(`swap to ${color}:`, (await swap("demo/color", etag, color)) ? "done" : "refused");
}

for await (const { events } of watch("demo/", revision)) {
  if (!events) continue;
  console.log("watch:", events[0].type, decode(events[0].item).join(" "));
  break;
}
