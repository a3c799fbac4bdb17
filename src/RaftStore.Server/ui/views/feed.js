// A list of revisions, newest first.
import { html, useRef, useState } from '../lib/preact.js';
import { showKey, toBase64Url } from '../lib/bytes.js';
import { count } from '../lib/format.js';
import { extendLog, readLog, refreshLog } from '../lib/history.js';
import { link, repeat, useAction, useTask } from '../lib/hooks.js';
import { Badge, Card, Empty, Failure } from './components.js';
import { Author, Differences, DoubtNote, When } from './history.js';
import { keyLink, parentOf } from './usage.js';

/** A whole key may be too long for a URL. */
const MAX_PREFIX_BYTES = 1024;

/** A few edits by hand each keep their row. */
const MAX_UNFOLDED = 3;

/** The same for revisions whose rows would differ only in number and time. */
const likenessOf = ({ changes: [first], commonPrefix, puts, deletes, authorKind, author }) =>
  [first.type, first.key, commonPrefix, puts, deletes, authorKind, author].join();

/** Lets the newest of many repeats stand for them all, even if other changes lie between them. */
const fold = (revisions, rowOf) => [...Map.groupBy(revisions, rowOf).values()]
  .flatMap(alike => alike.length > MAX_UNFOLDED ? { ...alike[0], repeats: alike.length - 1 } : alike)
  .sort((a, b) => b.revision - a.revision);

/** Lists the revisions that match `filter`, which has parameters of /v1/changes. Unless it has an `until`, the list is live.
 * The list stands still while somebody points at it, has scrolled into it or has opened a diff, because a click must not hit another revision. */
export function Feed({ title, note, empty, prefix, filter, limit, foldsRepeats }) {
  const rows = { limit, rowOf: foldsRepeats ? likenessOf : one => one.revision };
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
          ${fold(log.revisions, rows.rowOf).map(one => html`<${Revision} key=${one.revision} ...${one} onOpen=${() => setIsPaused(true)} />`)}
        </ol>
        <${DoubtNote} changes=${log.revisions} />`}
      ${log?.next ? html`<button disabled=${busy} onClick=${extend}>${busy ? 'Searching…' : `Older ${title.toLowerCase()}`}</button>`
        : log?.since > 1 && !filter.since && html`<p class="muted">The history up to revision ${log.since} has been compacted.</p>`}
    <//>`;
}

function Revision({ revision, puts, deletes, changes: [first], commonPrefix, repeats, onOpen, ...change }) {
  const [isOpen, setIsOpen] = useState(false);
  const isOneKey = puts + deletes === 1;
  const name = atob(commonPrefix ?? first.key);
  const prefix = name.slice(0, MAX_PREFIX_BYTES);
  const toggle = () => {
    onOpen();
    setIsOpen(!isOpen);
  };
  return html`
    <li>
      <header>
        ${deletes > 0 && html`<${Badge} tone="bad">${count(deletes, 'key')} ${first.type === 'expire' ? 'expired' : 'deleted'}<//>`}
        ${puts > 0 && html`<${Badge} tone="good">${count(puts, 'key')} written<//>`}
        <${Author} ...${change} /><span class="muted">revision ${revision}</span><${When} ...${change} />
      </header>
      <div class="summary">
        <span class="grow">
          ${name ? html`<a class="key" href=${keyLink(prefix, !isOneKey)}>${showKey(prefix)}${!isOneKey && '…'}</a>` : 'No common prefix'}
        </span>
        ${repeats && html`<a href=${link('changes', { prefix: showKey(prefix), until: revision, unfolded: 1 })}>${count(repeats, 'earlier repeat')}</a>`}
        <button class="plain" aria-expanded=${isOpen} onClick=${toggle}>${isOpen ? 'Hide diff' : 'Diff'}</button>
        <a href=${isOneKey ? keyLink(prefix, false, revision - 1) : keyLink(prefix.endsWith('/') ? prefix : parentOf(prefix), true, revision - 1)}>Before</a>
        <a href=${link('changes', { prefix: showKey(prefix), undo: revision })}>Undo…</a>
      </div>
      ${isOpen && html`<${Differences} prefix=${prefix} from=${revision - 1} to=${revision} />`}
    </li>`;
}
