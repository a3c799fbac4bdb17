// The key browser. It shows one page of one level at a time, so its speed does not depend on the number of keys.
import { html, useState } from '../lib/preact.js';
import { read, watch } from '../lib/api.js';
import { folderOf, parseKey, showKey, toBase64Url } from '../lib/bytes.js';
import { rangeOf } from '../lib/caller.js';
import { count, number, size, time } from '../lib/format.js';
import { link, repeat, usePoll, useTask } from '../lib/hooks.js';
import { Badge, Card, Empty, Failure, Loaded, Pager, Table } from './components.js';
import { Editor } from './editor.js';
import { MomentForm } from './history.js';
import { Key } from './key.js';
import { Matches, Search } from './search.js';
import { keyLink } from './usage.js';

const PAGE = 50;
const MAX_CHANGES = 100;

/** Nobody can read faster changes, and the node would have to send them all. */
const MAX_CHANGES_PER_SECOND = 2000;

export function Keys({ parameters: { prefix = '', key, at, ...now }, model: { caller } }) {
  const create = !at && now.create;
  const [changes, setChanges] = useState(0);
  const [wantsWatch, setWantsWatch] = useState(false);
  const [matched, setMatched] = useState(null);
  const isWatching = wantsWatch && !at;

  // The text may be a search instead of a prefix. Changes and reverts are then about what it has found.
  const scope = key && !key.startsWith(prefix) ? { prefix: key } : matched ?? { prefix };
  const created = name => {
    setChanges(changes + 1);
    location.assign(name ? keyLink(name) : link('keys', { prefix }));
  };
  const actions = html`
    ${scope.prefix !== undefined && html`<a class="button" href=${link('changes', { prefix: scope.prefix, until: at })}>Who changed these?</a>`}
    ${!at && html`
      <button aria-pressed=${isWatching} onClick=${() => setWantsWatch(!isWatching)}>Watch</button>
      ${caller.mayWriteBelow(parseKey(folderOf(prefix))) && html`<a class="button" href=${link('keys', { prefix, create: 1 })}>New key</a>`}`}`;
  return html`
    ${at && html`<${Past} key=${at} prefix=${prefix} scope=${scope} selected=${key} at=${at} caller=${caller} />`}
    <div class="grid browser ${key || create ? 'has-detail' : ''}">
      <${Card} title="Keys" actions=${actions}>
        <${Search} prefix=${prefix} rest=${{ key, create, at }} />
        <${MomentForm} label="As of" action="Go" folder=${prefix} at=${at} linkTo=${fields => link('keys', { prefix, key, at: fields.at })} />
        <${Level} key="${at} ${prefix}" prefix=${parseKey(prefix)} at=${at} selected=${key} changes=${changes} caller=${caller} />
        ${prefix && html`
          <${Matches} key="matches ${changes} ${at} ${prefix}" prefix=${parseKey(prefix)} at=${at} selected=${key} caller=${caller} onMatch=${setMatched} />`}
      <//>
      <div class="stack">
        ${isWatching && html`<${LiveChanges} key="watch ${prefix}" prefix=${parseKey(prefix)} />`}
        ${create ? html`<${Card} title="New key"><${Editor} nameHint=${prefix} base=${{}} bytes=${new Uint8Array()} onDone=${created} /><//>`
          : key ? html`<${Key} key="${at} ${key}" name=${parseKey(key)} at=${at} caller=${caller} onChange=${() => setChanges(changes + 1)} />`
          : !isWatching && html`<div class="card"><${Empty}>Select a key to see its value and history. For a deleted key, type it and press Enter.<//></div>`}
      </div>
    </div>`;
}

function Past({ prefix, scope, selected, at, caller }) {
  const { data } = usePoll(() => read('v1/revision', { prefix64: toBase64Url(parseKey(prefix)), at }), null);
  return html`
    <div class="notice warn actions" role="status">
      <span class="grow">
        <b>This is the past, and read-only.</b> You see revision ${data?.revision ?? at}
        ${data?.nextChangeTime && `, which lasted until ${time(data.nextChangeTime)}`}.
      </span>
      ${scope.prefix !== undefined && !scope.isWider && caller.mayWriteBelow(parseKey(scope.prefix)) && html`
        <a class="button" href=${link('changes', { prefix: scope.prefix, to: at })}>Revert to this…</a>`}
      <a class="button" href=${link('keys', { prefix, key: selected })}>Back to now</a>
    </div>`;
}

function Level({ prefix, at, selected, changes, caller }) {
  const [cursors, setCursors] = useState([]);
  const query = { prefix64: toBase64Url(prefix), at, colons: true, limit: PAGE, cursor: cursors.at(-1) };
  const result = usePoll(() => read('v1/prefixes', query), at ? null : 3000, [cursors, changes]);
  const folder = folderOf(prefix);
  const parts = folder.match(/[^/:]*[/:]/g) ?? [];
  const entry = ({ key: base64, isPrefix, keys, bytes }) => {
    const key = atob(base64);
    return html`
      <li key=${base64}>
        <a href=${isPrefix ? keyLink(key, true, at) : link('keys', { prefix: showKey(prefix), key: showKey(key), at })}
          aria-current=${!isPrefix && showKey(key) === selected}>
          <svg viewBox="0 0 16 16" class=${isPrefix ? 'folder' : ''} aria-hidden="true">
            <path d=${isPrefix ? 'M1.5 3h4.5l1.5 2h7v8h-13z' : 'M3.5 1.5h6l3 3v10h-9zM9.5 1.5v3h3'} />
          </svg>
          <span class="key">${showKey(key.slice(folder.length) || key)}</span>
          <span class="muted">${isPrefix ? count(keys, 'key') : size(bytes - key.length)}</span>
        </a>
      </li>`;
  };
  return html`
    <nav class="crumbs" aria-label="Prefix levels">
      <a href=${link('keys', { at })}>All keys</a>
      ${parts.map((part, i) => html`<a class="key" href=${keyLink(parts.slice(0, i + 1).join(''), true, at)}>${showKey(part)}</a>`)}
      <span class="muted">${result.data?.keys > 0 && `${count(result.data.keys, 'key')} at `}${result.data && `revision ${result.data.revision}`}</span>
    </nav>
    ${result.error?.status === 403 ? html`<${Readable} ranges=${caller.readableBelow(prefix)} prefix=${prefix} at=${at} />` : html`
      <${Loaded} result=${result}>${({ entries, cursor }) => html`
        ${entries.length > 0 ? html`<ul class="entries">${entries.map(entry)}</ul>`
          : !prefix && html`<p class="muted">There are no keys.</p>`}
        <${Pager} cursors=${cursors} next=${cursor} onChange=${setCursors} />`}
      <//>`}`;
}

/** What a caller may read of a prefix, if that is not all of it. */
function Readable({ ranges, prefix, at }) {
  const entry = ({ start, end }) => {
    const isPrefix = rangeOf(start).end === end;
    return isPrefix || end === `${start}\0` ? html`<li><a href=${keyLink(start, isPrefix, at)}><span class="key">${showKey(start)}</span></a></li>`
      : html`<li class="key">${showKey(start)} up to ${end ? showKey(end) : 'the last key'}</li>`;
  };
  return ranges.length > 0 ? html`<p class="muted">You may read only these:</p><ul class="entries">${ranges.map(entry)}</ul>`
    : prefix === folderOf(prefix) && html`<p class="muted">You may read no keys${prefix && ` that begin with ${showKey(prefix)}`}.</p>`;
}

function LiveChanges({ prefix }) {
  const [state, setState] = useState({ changes: [], total: 0 });
  useTask(signal => {
    const flooded = new AbortController();
    const next = { changes: [], total: 0, isLive: false, error: null };
    let [second, inSecond] = [0, 0];
    watch({ prefix64: toBase64Url(prefix) }, AbortSignal.any([signal, flooded.signal]), events => {
      const at = Date.now();
      [second, inSecond] = at - second < 1000 ? [second, inSecond + events.length] : [at, events.length];
      const changes = [...events.slice(-MAX_CHANGES).reverse().map(event => ({ ...event, at })), ...next.changes].slice(0, MAX_CHANGES);
      Object.assign(next, { changes, total: next.total + events.length, isLive: true, error: null });
      if (inSecond > MAX_CHANGES_PER_SECOND) {
        flooded.abort();
        next.error = new Error(`The watch stopped at more than ${number(MAX_CHANGES_PER_SECOND)} changes per second. Watch a longer prefix.`);
      }
    }, error => next.error = error);
    repeat(() => setState({ ...next }), 250, signal);
  }, []);
  return html`
    <${Card} title="Live changes" note=${state.isLive && `${count(state.total, 'change')} since the watch began`}>
      <${Failure} error=${state.error} />
      <${Table} columns=${['Time', 'Change', 'Key', '#Revision']} empty=${state.isLive ? 'Waiting for changes…' : 'Connecting…'}
        rows=${state.changes.map(({ at, type, item }) => [
          time(at),
          html`<${Badge} tone=${type === 'put' ? 'good' : 'bad'}>${type}<//>`,
          html`<a class="key" href=${link('keys', { prefix: showKey(prefix), key: showKey(atob(item.key)) })}>${showKey(atob(item.key))}</a>`,
          item.modRevision,
        ])} />
    <//>`;
}
