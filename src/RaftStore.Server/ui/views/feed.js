// A list of revisions, newest first.
import { html, useRef, useState } from '../lib/preact.js';
import { showKey, toBase64Url } from '../lib/bytes.js';
import { count } from '../lib/format.js';
import { extendLog, findUndo, MAX_PREFIX_BYTES, readLog, refreshLog } from '../lib/history.js';
import { link, repeat, useAction, useTask } from '../lib/hooks.js';
import { Badge, Card, Empty, Failure } from './components.js';
import { Author, Differences, DoubtNote, When, Why } from './history.js';
import { keyLink } from './usage.js';

/** A few edits by hand each keep their row. */
const MAX_UNFOLDED = 3;

/** A longer pause ends a run of writes. */
const MAX_RUN_PAUSE_MS = 10_000;

/** Among thousands of writes per second, the deletion of a prefix would leave the feed at once. So it gets a list of its own. */
export const LARGE_DELETION_KEYS = 10;

const nameOf = ({ changes: [first], commonPrefix }) => atob(commonPrefix ?? first.key);

/** Cuts a name after its last separator. */
const folderOf = name => name.replace(/[^/:]*$/, '');

/** The same for revisions whose rows would differ only in number and time. */
const likenessOf = ({ changes: [first], commonPrefix, puts, deletes, authorKind, author, message, undid, revertedTo }) =>
  [first.type, first.key, commonPrefix, puts, deletes, authorKind, author, undid, revertedTo, message].join();

/** Names the row of each revision. One author's run of writes below one top-level prefix is one row, and so are repeats. Other changes may lie between.
 * `repeats` collects the likenesses that have repeated, because a list that is cut to its rows may no longer show that. */
function foldedRowsOf(revisions, repeats) {
  for (const [likeness, alike] of Map.groupBy(revisions, likenessOf)) {
    if (alike.length > MAX_UNFOLDED) repeats.add(likeness);
  }

  const latest = new Map();
  const runs = revisions.map(one => {
    const top = nameOf(one).match(/^\/?[^/:]+[/:]/)?.[0];
    const writer = [one.authorKind, one.author, top, one.undid, one.revertedTo, one.message].join();

    // The writes before and after a deletion are two stories.
    if (one.deletes > 0) latest.delete(writer);
    if (one.deletes > 0 || !top) return null;

    // A heartbeat would make an endless run, which would hide the edits beside it.
    if (repeats.has(likenessOf(one))) return null;
    const time = Date.parse(one.time);
    const run = latest.get(writer)?.time - time <= MAX_RUN_PAUSE_MS ? latest.get(writer) : { row: one.revision, length: 0 };
    latest.set(writer, Object.assign(run, { time, length: run.length + 1 }));
    return run;
  });
  return revisions.map((one, i) => runs[i]?.length > MAX_UNFOLDED ? runs[i].row : likenessOf(one));
}

/** Makes one row of many revisions: a run if they differ, and otherwise the newest with the number of its repeats. */
function summarize(group) {
  if (group.length <= MAX_UNFOLDED) return group;
  const areAlike = group.every(one => likenessOf(one) === likenessOf(group[0]));
  return areAlike ? { ...group[0], repeats: group.length - 1 } : { ...group[0], run: group };
}

const fold = (revisions, rows) => [...Map.groupBy(revisions, (_, i) => rows[i]).values()].flatMap(summarize).sort((a, b) => b.revision - a.revision);

/** Lists the revisions that match `filter`, which has parameters of /v1/changes. Unless it has an `until`, the list is live.
 * The list stands still while somebody points at it, has scrolled into it or has opened a diff, because a click must not hit another revision. */
export function Feed({ title, note, empty, prefix, filter, limit, foldsRepeats }) {
  const repeats = useRef(new Set()).current;
  const rows = { limit, rowsOf: revisions => foldsRepeats ? foldedRowsOf(revisions, repeats) : revisions.map(one => one.revision) };
  const query = { prefix64: toBase64Url(prefix), changes: 1, ...filter };
  const [{ log, error: readError, isHeld }, setState] = useState({});
  const [isPaused, setIsPaused] = useState(false);
  const [run, { busy, error }] = useAction();
  const [list, wantsUpdates] = [useRef(), useRef()];
  wantsUpdates.current = !isPaused && !filter.until;
  useTask(signal => {
    const isInUse = () => list.current?.matches(':hover, :has(:focus-visible)') || list.current?.getBoundingClientRect().top < 0;
    let last = log;
    repeat(async () => {
      if (last && !wantsUpdates.current) return;
      const next = await (!last ? readLog(query, rows) : isInUse() ? Promise.resolve(last) : refreshLog(last, query, rows)).catch(failure => failure);
      if (signal.aborted || (last && !wantsUpdates.current)) return;
      const held = isInUse();
      last = held || next instanceof Error ? last : next;
      setState({ log: last, isHeld: held, error: next instanceof Error && next });
    }, 1000, signal);
  }, [isPaused]);
  const extend = () => {
    setIsPaused(true);
    run(async () => setState({ log: await extendLog(log, query, rows) }));
  };
  const actions = !filter.until && html`
    <span class="muted">${isPaused ? 'Paused' : isHeld ? 'Held' : 'Live'}</span>
    <button disabled=${busy} onClick=${() => setIsPaused(!isPaused)}>${isPaused ? 'Resume' : 'Pause'}</button>`;
  return html`
    <${Card} title=${title} note=${note} actions=${actions}>
      <${Failure} error=${error || readError} />
      ${!log ? !readError && html`<${Empty}>Searching…<//>` : log.revisions.length === 0
        ? html`<${Empty}>${empty}${log.next && ` after revision ${log.next}`}.<//>` : html`
        <ol class="feed" ref=${list}>
          ${fold(log.revisions, rows.rowsOf(log.revisions)).map(one => html`
            <${one.run ? Run : Revision} key=${one.revision} change=${one} onOpen=${() => setIsPaused(true)} />`)}
        </ol>
        <${DoubtNote} changes=${log.revisions} />`}
      ${log?.next ? html`<button disabled=${busy} onClick=${extend}>${busy ? 'Searching…' : `Older ${title.toLowerCase()}`}</button>`
        : log?.since > 1 && !filter.since && html`<p class="muted">The history up to revision ${log.since} has been compacted.</p>`}
    <//>`;
}

function Run({ change }) {
  const { run, revision } = change;
  const oldest = run.at(-1).revision;
  let prefix = nameOf(change).slice(0, MAX_PREFIX_BYTES);
  for (const name of run.map(nameOf)) {
    while (!name.startsWith(prefix)) prefix = folderOf(prefix.slice(0, -1));
  }
  return html`
    <li>
      <header>
        <${Badge} tone="good">${count(run.reduce((sum, one) => sum + one.puts, 0), 'write')}<//>
        <${Author} ...${change} /><span class="muted">revisions ${oldest} to ${revision}</span><${When} ...${change} /><${Why} ...${change} />
      </header>
      <div class="summary">
        <span class="grow"><a class="key" href=${keyLink(prefix, true)}>${showKey(prefix)}…</a></span>
        <a href=${link('changes', { prefix: showKey(prefix), until: revision, unfolded: 1 })}>${count(run.length, 'revision')}</a>
        <a href=${keyLink(prefix, true, oldest - 1)}>Before</a>
        <a href=${link('changes', { prefix: showKey(prefix), to: oldest - 1 })}>Revert…</a>
      </div>
    </li>`;
}

function Revision({ change, onOpen }) {
  const { revision, puts, deletes, changes: [first], repeats } = change;
  const [isOpen, setIsOpen] = useState(false);
  const [undoneBy, setUndoneBy] = useState(change.undoneBy);
  const isOneKey = puts + deletes === 1;
  const name = nameOf(change);
  const prefix = name.slice(0, MAX_PREFIX_BYTES);

  // A list reads only what is new, and that of large deletions does not show their undos.
  useTask(signal => {
    if (deletes < LARGE_DELETION_KEYS || undoneBy) return;
    repeat(async () => setUndoneBy(await findUndo(prefix, revision).catch(() => undefined)), 5000, signal);
  }, [undoneBy]);
  const toggle = () => {
    onOpen();
    setIsOpen(!isOpen);
  };
  return html`
    <li>
      <header>
        ${deletes > 0 && html`<${Badge} tone=${undoneBy ? '' : 'bad'}>${count(deletes, 'key')} ${first.type === 'expire' ? 'expired' : 'deleted'}<//>`}
        ${undoneBy && html`<${Badge} tone="good">undone in revision ${undoneBy}<//>`}
        ${puts > 0 && html`<${Badge} tone="good">${count(puts, 'key')} written<//>`}
        <${Author} ...${change} /><span class="muted">revision ${revision}</span><${When} ...${change} /><${Why} ...${change} />
      </header>
      <div class="summary">
        <span class="grow">
          ${name ? html`<a class="key" href=${keyLink(prefix, !isOneKey)}>${showKey(prefix)}${!isOneKey && '…'}</a>` : 'No common prefix'}
        </span>
        ${repeats && html`<a href=${link('changes', { prefix: showKey(prefix), until: revision, unfolded: 1 })}>${count(repeats, 'earlier repeat')}</a>`}
        <button class="plain" aria-expanded=${isOpen} onClick=${toggle}>${isOpen ? 'Hide diff' : 'Diff'}</button>
        <a href=${isOneKey ? keyLink(prefix, false, revision - 1) : keyLink(folderOf(prefix), true, revision - 1)}>Before</a>
        ${!undoneBy && html`<a href=${link('changes', { prefix: showKey(prefix), undo: revision })}>Undo…</a>`}
      </div>
      ${isOpen && html`<${Differences} prefix=${prefix} from=${revision - 1} to=${revision} />`}
    </li>`;
}
