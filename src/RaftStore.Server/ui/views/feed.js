// A list of revisions, newest first.
import { html, useMemo, useRef, useState } from '../lib/preact.js';
import { commonFolder, folderOf, showKey, toBase64Url } from '../lib/bytes.js';
import { fold, LARGE_DELETION_KEYS, nameOf, sum } from '../lib/folding.js';
import { count } from '../lib/format.js';
import { extendLog, findUndo, MAX_PREFIX_BYTES, readLog, refreshLog } from '../lib/history.js';
import { link, repeat, useAction, useTask } from '../lib/hooks.js';
import { Badge, Card, Empty, Failure } from './components.js';
import { Author, Differences, DoubtNote, When, Why } from './history.js';
import { keyLink } from './usage.js';

/** Lists the revisions that match `filter`, which has parameters of /v1/changes. Unless it has an `until`, the list is live.
 * `rowsOf` folds them. Without an `empty` text, an empty list is not shown at all.
 * The list stands still while somebody points at it, has scrolled into it or has opened a diff, because a click must not hit another revision. */
export function Feed({ title, note, empty, prefix, filter, limit, rowsOf, caller }) {
  const repeats = useRef(new Set()).current;
  const rows = { limit, isFolded: rowsOf, rowsOf: revisions => rowsOf?.(revisions, repeats) ?? revisions.map(one => one.revision) };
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
  const shown = useMemo(() => log ? fold(log.revisions, rows.rowsOf(log.revisions)) : [], [log]);
  return (empty || shown.length > 0) && html`
    <${Card} title=${title} note=${note} actions=${actions}>
      <${Failure} error=${error || readError} />
      ${!log ? !readError && html`<${Empty}>Searching…<//>` : shown.length === 0
        ? html`<${Empty}>${empty}${log.next && ` after revision ${log.next}`}.<//>` : html`
        <ol class="feed" ref=${list}>
          ${shown.map(one => html`
            <${one.run ? Run : Revision} key=${one.revision} change=${one} caller=${caller} onOpen=${() => setIsPaused(true)} />`)}
        </ol>
        <${DoubtNote} changes=${log.revisions} />`}
      ${log?.next ? html`<button disabled=${busy} onClick=${extend}>${busy ? 'Searching…' : `Older ${title.toLowerCase()}`}</button>`
        : log?.since > 1 && !filter.since && html`<p class="muted">The history up to revision ${log.since} has been compacted.</p>`}
    <//>`;
}

function Run({ change, caller }) {
  const { run, revision } = change;
  const oldest = run.at(-1).revision;
  const prefix = useMemo(() => commonFolder(run.map(nameOf)).slice(0, MAX_PREFIX_BYTES), [run]);
  const [puts, deletes] = ['puts', 'deletes'].map(field => sum(run, field));
  const authors = new Set(run.map(one => `${one.authorKind} ${one.author}`)).size;
  return html`
    <li>
      <header>
        ${deletes > 0 && html`<${Badge} tone="bad">${count(deletes, 'key')} ${change.changes[0].type === 'expire' ? 'expired' : 'deleted'}<//>`}
        ${puts > 0 && html`<${Badge} tone="good">${count(puts, 'write')}<//>`}
        ${authors > 1 ? html`<span>${authors} authors</span>` : html`<${Author} ...${change} />`}
        <span class="muted">revisions ${oldest} to ${revision}</span><${When} ...${change} />
        ${run.every(one => one.message === change.message) && html`<${Why} ...${change} />`}
      </header>
      <div class="summary">
        <span class="grow">${prefix ? html`<a class="key" href=${keyLink(prefix, true)}>${showKey(prefix)}…</a>` : 'No common prefix'}</span>
        <a href=${link('changes', { prefix: showKey(prefix), until: revision, unfolded: 1 })}>${count(run.length, 'revision')}</a>
        <a href=${keyLink(prefix, true, oldest - 1)}>Before</a>
        ${caller.mayWriteBelow(prefix) && html`<a href=${link('changes', { prefix: showKey(prefix), to: oldest - 1 })}>Revert…</a>`}
      </div>
    </li>`;
}

function Revision({ change, caller, onOpen }) {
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
          ${name ? html`<a class="key" href=${keyLink(name, !isOneKey)}>${showKey(prefix)}${!isOneKey && '…'}</a>` : 'No common prefix'}
        </span>
        ${repeats && html`<a href=${link('changes', { prefix: showKey(prefix), until: revision, unfolded: 1 })}>${count(repeats, 'earlier repeat')}</a>`}
        <button class="plain" aria-expanded=${isOpen} onClick=${toggle}>${isOpen ? 'Hide diff' : 'Diff'}</button>
        <a href=${isOneKey ? keyLink(name, false, revision - 1) : keyLink(folderOf(prefix), true, revision - 1)}>Before</a>
        ${!undoneBy && caller.mayWriteBelow(prefix) && html`<a href=${link('changes', { prefix: showKey(prefix), undo: revision })}>Undo…</a>`}
      </div>
      ${isOpen && html`<${Differences} prefix=${prefix} from=${revision - 1} to=${revision} />`}
    </li>`;
}
