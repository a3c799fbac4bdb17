// The key browser. It shows one page of one level at a time, so its speed does not depend on the number of keys.
import { html, useEffect, useRef, useState } from '../lib/preact.js';
import { read, watch } from '../lib/api.js';
import { parseKey, showKey, toBase64Url } from '../lib/bytes.js';
import { count, number, size, time } from '../lib/format.js';
import { link, repeat, usePoll, useTask } from '../lib/hooks.js';
import { Badge, Card, Empty, Failure, Loaded, Pager, Table } from './components.js';
import { MomentForm } from './history.js';
import { Key } from './key.js';
import { keyLink } from './usage.js';
import { Editor } from './value.js';

const PAGE = 50;
const TYPING_PAUSE_MS = 150;
const MAX_CHANGES = 100;

/** A search within names reads every name. After this many, it asks before it keeps the node busy any longer. */
const MAX_SEARCHED = 200_000;

/** Nobody can read faster changes, and the node would have to send them all. */
const MAX_CHANGES_PER_SECOND = 2000;

const folderOf = prefix => prefix.slice(0, prefix.lastIndexOf('/') + 1);

export function Keys({ parameters: { prefix = '', key, at, ...now } }) {
  const create = !at && now.create;
  const [changes, setChanges] = useState(0);
  const [wantsWatch, setWantsWatch] = useState(false);
  const isWatching = wantsWatch && !at;
  const created = name => {
    setChanges(changes + 1);
    location.assign(name ? keyLink(name) : link('keys', { prefix }));
  };
  const actions = html`
    <a class="button" href=${link('changes', { prefix, until: at })}>Who changed these?</a>
    ${!at && html`
      <button aria-pressed=${isWatching} onClick=${() => setWantsWatch(!isWatching)}>Watch</button>
      <a class="button" href=${link('keys', { prefix, create: 1 })}>New key</a>`}`;
  return html`
    ${at && html`<${Past} key=${at} prefix=${prefix} selected=${key} at=${at} />`}
    <div class="grid browser ${key || create ? 'has-detail' : ''}">
      <${Card} title="Keys" actions=${actions}>
        <${Search} prefix=${prefix} at=${at} />
        <${MomentForm} label="As of" action="Go" folder=${prefix} at=${at} linkTo=${fields => link('keys', { prefix, key, at: fields.at })} />
        <${Level} key="${at} ${prefix}" prefix=${parseKey(prefix)} at=${at} selected=${key} changes=${changes} />
        ${prefix && html`<${Matches} key="matches ${changes} ${at} ${prefix}" prefix=${parseKey(prefix)} at=${at} selected=${key} />`}
      <//>
      <div class="stack">
        ${isWatching && html`<${LiveChanges} key="watch ${prefix}" prefix=${parseKey(prefix)} />`}
        ${create ? html`<${Card} title="New key"><${Editor} nameHint=${prefix} base=${{}} bytes=${new Uint8Array()} onDone=${created} /><//>`
          : key ? html`<${Key} key="${at} ${key}" name=${parseKey(key)} at=${at} onChange=${() => setChanges(changes + 1)} />`
          : !isWatching && html`<div class="card"><${Empty}>Select a key to see its value and history. For a deleted key, type it and press Enter.<//></div>`}
      </div>
    </div>`;
}

function Past({ prefix, selected, at }) {
  const { data } = usePoll(() => read('v1/revision', { prefix64: toBase64Url(parseKey(prefix)), at }), null);
  return html`
    <div class="notice warn actions" role="status">
      <span class="grow">
        <b>This is the past, and read-only.</b> You see revision ${data?.revision ?? at}
        ${data?.nextChangeTime && `, which lasted until ${time(data.nextChangeTime)}`}.
      </span>
      <a class="button" href=${link('changes', { prefix, to: at })}>Revert to this…</a>
      <a class="button" href=${link('keys', { prefix, key: selected })}>Back to now</a>
    </div>`;
}

function Search({ prefix, at }) {
  const [input, timer] = [useRef(), useRef()];
  useEffect(() => {
    if (document.activeElement !== input.current || !timer.current) input.current.value = prefix;
  }, [prefix]);
  useTask(signal => {
    signal.onabort = () => clearTimeout(timer.current);
    addEventListener('keydown', event => {
      if (event.key !== '/' || event.target.matches('input, textarea')) return;
      event.preventDefault();
      input.current.focus();
    }, { signal });
  }, []);
  const navigate = (delayMs, opensKey) => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      timer.current = null;
      location.replace(link('keys', { prefix: input.current.value, key: opensKey && input.current.value, at }));
    }, delayMs);
  };
  const submit = event => {
    event.preventDefault();
    navigate(0, true);
  };
  return html`
    <form role="search" onSubmit=${submit}>
      <input ref=${input} class="key" type="search" aria-label="Prefix" placeholder="Prefix, key or part of a name (press /)" spellcheck=${false}
        autocapitalize="off" onInput=${() => navigate(TYPING_PAUSE_MS)} />
    </form>`;
}

function Level({ prefix, at, selected, changes }) {
  const [cursors, setCursors] = useState([]);
  const query = { prefix64: toBase64Url(prefix), at, limit: PAGE, cursor: cursors.at(-1) };
  const result = usePoll(() => read('v1/prefixes', query), at ? null : 3000, [cursors, changes]);
  const folder = folderOf(prefix);
  const parts = folder.match(/[^/]*\//g) ?? [];
  const entry = ({ key: base64, isPrefix, keys, bytes }) => {
    const key = atob(base64);
    return html`
      <li key=${base64}>
        <a href=${isPrefix ? keyLink(key, true, at) : link('keys', { prefix: showKey(prefix), key: showKey(key), at })}
          aria-current=${!isPrefix && showKey(key) === selected}>
          <svg viewBox="0 0 16 16" class=${isPrefix ? 'folder' : ''} aria-hidden="true">
            <path d=${isPrefix ? 'M1.5 3h4.5l1.5 2h7v8h-13z' : 'M3.5 1.5h6l3 3v10h-9zM9.5 1.5v3h3'} />
          </svg>
          <span class="key">${showKey(key.slice(folder.length) || key)}</span><span class="muted">${isPrefix ? count(keys, 'key') : size(bytes)}</span>
        </a>
      </li>`;
  };
  return html`
    <nav class="crumbs" aria-label="Prefix levels">
      <a href=${link('keys', { at })}>All keys</a>
      ${parts.map((part, i) => html`<a class="key" href=${keyLink(parts.slice(0, i + 1).join(''), true, at)}>${showKey(part)}</a>`)}
      <span class="muted">${result.data && count(result.data.keys, 'key')}</span>
    </nav>
    ${result.error?.status === 403 ? html`
      <${Empty}>You may not read all of these keys. Type a prefix that your role allows, and then any part of a name.<//>` : html`
      <${Loaded} result=${result}>${({ entries, cursor }) => html`
        ${entries.length > 0 ? html`<ul class="entries">${entries.map(entry)}</ul>`
          : html`<p class="muted">${prefix ? 'No key begins with this.' : 'There are no keys.'}</p>`}
        <${Pager} cursors=${cursors} next=${cursor} onChange=${setCursors} />`}
      <//>`}`;
}

/** Searches below the folder that was typed, or everywhere if there is no such folder. It yields after each page, and leaves out what Level lists. */
async function* searchNames(prefix, at) {
  const level = await read('v1/prefixes', { prefix64: toBase64Url(folderOf(prefix)), at, limit: 1 });
  const folder = level.keys > 0 ? folderOf(prefix) : '';
  const part = showKey(prefix.slice(folder.length));
  const isMatch = key => !key.startsWith(prefix) && showKey(key.slice(folder.length)).toLowerCase().includes(part.toLowerCase());
  let found = { keys: [], searched: 0, more: part !== '' };
  while (found.more) {
    const { items, more, cursor } = await read('v1/kv', { prefix64: toBase64Url(folder), at, keys_only: true, cursor: found.cursor });
    const keys = [...found.keys, ...items.map(item => atob(item.key)).filter(isMatch)];
    found = { part, keys, searched: found.searched + items.length, more, cursor };
    yield found;
  }
}

function Matches({ prefix, at, selected }) {
  const [search] = useState(() => searchNames(prefix, at));
  const [{ part, keys = [], searched = 0, more = true, error }, setFound] = useState({});
  const [rounds, setRounds] = useState(1);
  const isSearching = more && !error && keys.length < rounds * PAGE && searched < rounds * MAX_SEARCHED;
  useEffect(() => {
    if (isSearching) search.next().then(({ value }) => setFound(value ?? { more: false }), failure => setFound({ error: failure }));
  }, [isSearching, searched]);
  if (error) return error.status !== 403 && html`<${Failure} error=${error} />`;
  return part && html`
    <p class="muted">“${part}” is inside ${number(keys.length)} of ${more && 'the first '}${count(searched, 'name')}${isSearching ? '…' : '.'}</p>
    <ul class="entries">
      ${keys.slice(0, rounds * PAGE).map(showKey).map(key => html`
        <li><a href=${link('keys', { prefix: showKey(prefix), key, at })} aria-current=${key === selected}><span class="key">${key}</span></a></li>`)}
    </ul>
    ${!isSearching && (more || keys.length > rounds * PAGE) && html`<button onClick=${() => setRounds(rounds + 1)}>Find more</button>`}`;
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
