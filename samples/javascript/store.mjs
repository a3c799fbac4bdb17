import { randomUUID } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

const nodes = (process.env.KVCTL_ENDPOINTS ?? "http://127.0.0.1:7401,http://127.0.0.1:7402,http://127.0.0.1:7403").split(",");
const token = process.env.KVCTL_TOKEN;
let current = 0;

/** The store refused the request. `code` names the error, such as "condition-failed". */
export class Refused extends Error {
  constructor(problem) {
    super(problem.detail ?? problem.title);
    this.code = problem.type.replace("urn:raftstore:error:", "");
  }
}

/** Like `fetch`, but fails if no byte arrives for `timeout` milliseconds. A long response may take longer. */
async function fetchUnlessSilent(url, options, timeout) {
  const silence = new AbortController();
  const timer = setTimeout(() => silence.abort(new Error(`${url} is silent`)), timeout).unref();
  const response = await fetch(url, { ...options, signal: silence.signal });
  const watchdog = new TransformStream({
    transform(chunk, output) {
      timer.refresh();
      output.enqueue(chunk);
    },
  });
  return new Response(response.body?.pipeThrough(watchdog), response);
}

/** Sends a request, and retries on other nodes. The idempotency key makes a retried write take effect once. */
export async function request(method, path, { body, headers, timeout = 3000 } = {}) {
  headers = { "Content-Type": "application/json", ...headers };
  if (token) headers.Authorization = `Bearer ${token}`;
  if (method !== "GET" && !path.endsWith("/keepalive")) headers["Idempotency-Key"] = randomUUID();
  let failure;
  for (let attempt = 0; attempt < 10; attempt++) {
    const node = current;
    try {
      const response = await fetchUnlessSilent(nodes[node] + path, { method, body, headers }, timeout);
      if (response.ok) return response;
      failure = new Refused(await response.json());
      if (![429, 500, 503, 504].includes(response.status)) throw failure;
    } catch (error) {
      if (error instanceof Refused) throw error;
      failure = error;
    }
    current = (node + 1) % nodes.length;
    await sleep(300);
  }
  throw new Error(`${method} ${path} failed${method === "GET" ? "" : ", but may have been applied"}: ${failure.cause ?? failure}`, { cause: failure });
}

/** Like `request`, for a response in JSON. */
export const call = async (...args) => (await request(...args)).json();

/** Makes the next request begin with another node. */
export function nextNode() {
  current = (current + 1) % nodes.length;
}
