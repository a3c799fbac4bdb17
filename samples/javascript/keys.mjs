// Puts, gets, swaps and watches a key. Run: node keys.mjs
import { call, request } from "./store.mjs";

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

/** Yields every change after a revision. If the connection breaks or times out, it continues where it left off. */
async function* watch(prefix, after) {
  for (;;) {
    const stream = await request("GET", `/v1/watch?prefix=${prefix}&encoding=utf8&from_revision=${after + 1}`, { timeout: 30_000 });
    let rest = "";
    try {
      for await (const text of stream.body.pipeThrough(new TextDecoderStream())) {
        const lines = (rest + text).split("\n");
        rest = lines.pop();
        for (const line of lines.filter((line) => line.startsWith("data:"))) {
          const message = JSON.parse(line.slice(5));
          yield* message.events ?? [];
          after = Math.max(after, message.revision ?? 0);
        }
      }
    } catch {
      // Connect again.
    }
  }
}

const { revision } = await call("PUT", "/v1/kv/demo/color", { body: "blue" });

const response = await request("GET", "/v1/kv/demo/color");
const etag = response.headers.get("ETag");
console.log("get:", await response.text());

for (const color of ["green", "red"]) { // the second swap has an outdated ETag
  console.log(`swap to ${color}:`, (await swap("demo/color", etag, color)) ? "done" : "refused");
}

for await (const { type, item } of watch("demo/", revision)) {
  console.log("watch:", type, item.key, item.value ?? "");
  break; // remove this line to keep watching
}
