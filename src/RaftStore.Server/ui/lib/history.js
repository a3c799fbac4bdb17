// Finds moments, reads the log of changes, and reverts.
import { read, request, sleep } from './api.js';
import { toBase64Url } from './bytes.js';

/** A whole key may be too long for a URL. */
export const MAX_PREFIX_BYTES = 10 << 10;

const UNITS_MS = { ms: 1, s: 1e3, m: 6e4, h: 36e5, d: 864e5 };

/** A page of the log examines 100,000 changes. One search covers a million, and then asks before it keeps the node busy any longer. */
const MAX_PAGES = 10;
const MAX_PAGE_REVISIONS = 1000;

/** A large revert can outlast several request timeouts. After this many attempts, the user decides whether to go on. */
const MAX_ATTEMPTS = 10;

/** The revision of what a user typed, for a prefix. An age counts from the browser's clock, because a node's clock may be the wrong one. */
export async function findRevision(text, prefix) {
  const ageMs = [...text.matchAll(/(\d+) ?(ms|s|m|h|d)/g)].reduce((sum, [, amount, unit]) => sum + amount * UNITS_MS[unit], 0);
  const when = /^(\d+ ?(ms|s|m|h|d) ?)+$/.test(text) ? Math.max(0, Date.now() - ageMs)
    : /^\d\d?:\d\d(:\d\d)?$/.test(text) ? Date.parse(`${new Date().toDateString()} ${text}`)
    : /^\d{4}-\d\d-\d\d[T ]\d\d:\d\d/i.test(text) ? Date.parse(text.toUpperCase().replace(' ', 'T')) : NaN;
  if (Number.isNaN(when) && !/^-?\d+$/.test(text)) {
    throw new Error('Give a revision (42), revisions back (-10), an age (90s, 10m, 2h or 7d), or a local time (14:30, or 2026-03-01 14:30:05).');
  }
  if (when > Date.now()) throw new Error('That time is in the future. For an earlier day, add the date: 2026-03-01 14:30.');
  const find = async at => (await read('v1/revision', { prefix64: toBase64Url(prefix), at })).revision;
  return find(text.startsWith('-') ? Math.max(0, await find() + Number(text)) : Number.isNaN(when) ? text : new Date(when).toISOString());
}

/** Keeps the newest revisions that fit in `limit` rows. `rowsOf` names the row of each revision in a list. */
function trimLog(log, { limit, rowsOf }) {
  const seen = new Set();
  const end = rowsOf(log.revisions).findIndex((row, i) => seen.add(row).size > limit || i === MAX_PAGES * MAX_PAGE_REVISIONS);
  if (end < 0) return log;
  return { ...log, revisions: log.revisions.slice(0, end), next: log.revisions[end].revision };
}

/** Fills the rows with revisions, newest first. If older ones may follow, `next` is their `until`. `head` is the store's revision at the first request. */
export async function readLog(query, rows) {
  const log = { revisions: [], next: query.until };
  for (let pages = 0; pages < MAX_PAGES; pages++) {
    const limit = rows.isFolded ? MAX_PAGE_REVISIONS : rows.limit;
    const response = await request('v1/changes', { query: { ...query, until: log.next, limit, consistency: 'stale' } });
    const page = await response.json();
    log.head ??= Number(response.headers.get('RaftStore-Revision'));
    log.revisions.push(...page.revisions);
    Object.assign(log, { next: page.next, since: page.since });
    if (!log.next || new Set(rows.rowsOf(log.revisions)).size >= rows.limit) break;
  }
  return trimLog(log, rows);
}

/** Adds the revisions since a log was read, and keeps the newest rows. It reads only what is new, however long the first search was. */
export async function refreshLog(log, query, rows) {
  const newer = await readLog({ ...query, since: log.head }, rows).catch(error => {
    if (error.type !== 'compacted') throw error;
  });
  if (!newer) return readLog(query, rows);
  const revisions = newer.next ? newer.revisions : [...newer.revisions, ...log.revisions];
  return trimLog({ ...log, head: newer.head, revisions, next: newer.next ?? log.next }, rows);
}

/** Adds older rows. */
export async function extendLog(log, query, rows) {
  const older = await readLog({ ...query, until: log.next }, rows).catch(error => {
    if (error.type !== 'compacted') throw error;
    return { revisions: [], since: log.next };
  });
  return { ...log, revisions: [...log.revisions, ...older.revisions], next: older.next, since: older.since };
}

/** The revision that undid a revision of a prefix as a whole; undefined if none did. */
export async function findUndo(prefix, revision) {
  const { revisions } = await read('v1/changes', { prefix64: toBase64Url(prefix), since: revision - 1, until: revision, changes: 0 });
  return revisions[0]?.undoneBy;
}

/** Carries out a preview, and retries while the outcome is unknown. The preview keeps the idempotency key until the outcome is known, also for a later call.
 * Without it, a retry would fail with 412 because of its own first attempt. */
export async function applyRevert(query, preview, undo) {
  const headers = { 'Idempotency-Key': preview.idempotencyKey ??= crypto.getRandomValues(new Uint32Array(4)).join('-') };
  const json = undo ? { undo: Number(undo) } : { to: String(preview.to), unchangedSince: preview.revision };
  for (let attempt = 1; ; attempt++) {
    try {
      return await (await request('v1/revert', { method: 'POST', query, headers, json })).json();
    } catch (error) {
      // An error without a type is not from the API, but from the network or a proxy.
      if (error.type && error.outcome !== 'unknown') preview.idempotencyKey = null;
      if (!preview.idempotencyKey || attempt === MAX_ATTEMPTS) throw error;
    }
    await sleep(1000);
  }
}
