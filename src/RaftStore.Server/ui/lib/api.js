// Requests to the node that served this page. Paths are relative, so the dashboard also works behind a proxy that adds a path.
import { encode, toBase64Url } from './bytes.js';

const TOKEN = 'raftstore.token';
const SIGN_ON = 'raftstore.sign-on';
const TIMEOUT_MS = 30_000;

let authorization = sessionStorage.getItem(TOKEN);

export const isLoggedIn = () => authorization !== null;
export const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

/** Sends a request. A failure throws an Error with `status` (0 without a response), and the API's `type`, `outcome` and `headers`. */
export async function request(path, { method = 'GET', query = {}, headers = {}, json, body, signal = AbortSignal.timeout(TIMEOUT_MS) } = {}) {
  const url = new URL(`../${path}`, location.href);
  url.search = new URLSearchParams(Object.entries(query).filter(([, value]) => value != null));
  const response = await fetch(url, {
    method,
    signal,
    cache: 'no-store',
    body: json ? JSON.stringify(json) : body,
    headers: { 'X-Requested-With': 'dashboard', ...authorization && { authorization }, ...json && { 'Content-Type': 'application/json' }, ...headers },
  }).catch(() => {
    throw Object.assign(new Error('The node does not respond.'), { status: 0, outcome: method === 'GET' ? undefined : 'unknown' });
  });
  if (response.ok) return response;
  const problem = await response.json().catch(() => ({}));
  const reason = response.status === 414 ? 'This key is too long for a browser. Use kvctl.' : `The node responded with status ${response.status}.`;
  throw Object.assign(new Error(problem.detail ?? reason),
    { status: response.status, type: problem.type?.split(':').pop(), outcome: problem.outcome, headers: response.headers });
}

export const get = async (path, query) => (await request(path, { query })).json();

/** Reads this node's own copy of the store. That needs no quorum, and puts no load on the leader. */
export const read = (path, query) => get(path, { ...query, consistency: 'stale' });

/** A key now, or at a moment. If the key does not exist, `bytes` is null, and the rest describes its deletion, whose `revision` may be 0. */
export async function readKey(key, at) {
  try {
    const response = await request('v1/kv', { query: { key64: toBase64Url(key), at, consistency: 'stale' }, headers: { Prefer: 'author' } });
    const header = name => response.headers.get(`RaftStore-${name}`);
    const [authorKind, name] = (header('Author') ?? 'unknown').split(':');
    return {
      bytes: new Uint8Array(await response.arrayBuffer()),
      revision: Number(header('Mod-Revision')),
      created: Number(header('Create-Revision')),
      version: Number(header('Version')),
      lease: header('Lease'),
      time: header('Time'),
      timeInDoubt: header('Time-In-Doubt') !== null,
      author: name ? decodeURIComponent(name) : authorKind,
      authorKind,
      message: decodeURIComponent(header('Message') ?? ''),
      undid: header('Undid'),
      revertedTo: header('Reverted-To'),
    };
  } catch (error) {
    if (error.type !== 'key-not-found') throw error;
    const revision = Number(error.headers.get('RaftStore-Deleted-Revision'));
    const log = revision && await read('v1/changes', { key64: toBase64Url(key), since: revision - 1, until: revision, changes: 0 }).catch(() => null);
    return { ...log?.revisions?.[0], bytes: null, revision };
  }
}

/** Puts a value, or deletes the key if `bytes` is null, but only if the key is still as in `base`. */
export const writeKey = (key, bytes, base, { lease, ttl, message } = {}) => request('v1/kv', {
  method: bytes ? 'PUT' : 'DELETE',
  query: { key64: toBase64Url(key), lease, ttl },
  headers: { 'If-Match': `"${base.bytes ? base.revision : 0}"`, ...message && { 'RaftStore-Message': encodeURIComponent(message) } },
  body: bytes,
});

/** Watches until the signal aborts, and resumes after a broken connection. EventSource cannot do this, because it cannot send a token.
 * A hidden tab closes its connection: over HTTP/1.1, all tabs share six connections, so six watches would block every other request. */
export async function watch(query, signal, onEvents, onError) {
  let lastId = null;
  for (; !signal.aborted; await sleep(document.hidden ? 250 : 2000)) {
    if (document.hidden) continue;
    const attempt = new AbortController();
    const ended = AbortSignal.any([signal, attempt.signal]);
    document.addEventListener('visibilitychange', () => attempt.abort(), { signal: ended });
    try {
      const headers = lastId ? { 'Last-Event-ID': lastId } : {};
      const response = await request('v1/watch', { query: { ...query, keys_only: true }, headers, signal: ended });
      const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
      let rest = '';
      for (let chunk; !(chunk = await reader.read()).done;) {
        const messages = (rest + chunk.value).split('\n\n');
        rest = messages.pop();
        const data = messages.map(message => JSON.parse(message.match(/^data: (.*)$/m)?.[1] ?? '{}'));
        lastId = data.findLast(one => one.revision)?.revision ?? lastId;
        onEvents(data.flatMap(one => one.events ?? []));
      }
    } catch (error) {
      if (ended.aborted) continue;
      lastId = error.type === 'compacted' ? null : lastId;
      onError?.(error);
    }
    attempt.abort();
  }
}

/** Logs in with a password, or with a token if there is no user name. A token lasts as long as the tab. */
export async function logIn(user, secret) {
  try {
    const token = user ? (await (await request('v1/auth/login', { method: 'POST', json: { user, password: secret } })).json()).token : secret.trim();
    authorization = `Bearer ${token}`;
  } catch (error) {
    // Issuing a token needs a quorum, but checking a password does not. The password is never stored, so a reload asks for it again.
    if (error.status < 500) throw error;
    authorization = `Basic ${btoa(String.fromCharCode(...encode(`${user}:${secret}`)))}`;
  }

  await get('v1/status').catch(error => {
    logOut();
    throw error;
  });
  if (authorization.startsWith('Bearer')) sessionStorage.setItem(TOKEN, authorization);
}

/** Sends the browser to an issuer. What is needed to check its return stays in this tab. */
export async function startSignOn(issuer) {
  const redirectUri = new URL('.', location.href).href;
  const { url, ...start } = await (await request('v1/auth/sign-on/start', { method: 'POST', json: { issuer, redirectUri } })).json();
  sessionStorage.setItem(SIGN_ON, JSON.stringify({ ...start, issuer, redirectUri, page: location.hash }));
  location.assign(url);
}

/** If the browser has just returned from an issuer, exchanges its code for a login. A code that this tab has not asked for is refused. */
export async function finishSignOn() {
  const returned = new URLSearchParams(location.search);
  if (!returned.has('state')) return;
  const { state, iss, page = '', ...started } = JSON.parse(sessionStorage.getItem(SIGN_ON)) ?? {};
  sessionStorage.removeItem(SIGN_ON);
  history.replaceState(null, '', location.pathname + page);
  if (returned.get('state') !== state || (returned.get('iss') ?? iss) !== iss) throw new Error('This sign-on did not begin in this tab. Try again.');
  if (!returned.has('code')) throw new Error(`${started.issuer} has refused the sign-on: ${returned.get('error_description') ?? returned.get('error')}`);
  const response = await request('v1/auth/sign-on/finish', { method: 'POST', json: { ...started, code: returned.get('code') } });
  await logIn('', (await response.json()).token);
}

/** Forgets the token, and ends its login in the cluster. Resolves to an Error if the token may still be valid. */
export function logOut() {
  const ending = authorization?.startsWith('Bearer') ? request('v1/auth/logout', { method: 'POST' }) : null;
  authorization = null;
  sessionStorage.removeItem(TOKEN);
  return ending?.then(() => null, error => error.status === 401 ? null
    : new Error(`This tab has forgotten your token, but it may still be valid. ${error.message}`));
}
