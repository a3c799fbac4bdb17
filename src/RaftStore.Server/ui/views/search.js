// Finds keys by any part of their names.
import { html, useEffect, useRef, useState } from '../lib/preact.js';
import { read } from '../lib/api.js';
import { commonFolder, folderOf, showKey, toBase64Url } from '../lib/bytes.js';
import { count, number } from '../lib/format.js';
import { link, useTask } from '../lib/hooks.js';
import { Failure } from './components.js';

const PAGE = 50;
const TYPING_PAUSE_MS = 150;

/** A search within names reads every name. After this many, it asks before it keeps the node busy any longer. */
const MAX_SEARCHED = 200_000;

/** `rest` has the other parameters of the page. Typing keeps them, so that it never closes the editor. */
export function Search({ prefix, rest }) {
  const [input, timer] = [useRef(), useRef()];
  useEffect(() => {
    if (document.activeElement !== input.current || !timer.current) input.current.value = prefix;
  }, [prefix]);
  useTask(signal => {
    signal.onabort = () => clearTimeout(timer.current);
    addEventListener('keydown', event => {
      if (event.key !== '/' || event.target.matches('input, textarea, select')) return;
      event.preventDefault();
      input.current.focus();
    }, { signal });
  }, []);
  const navigate = (delayMs, opensKey) => {
    clearTimeout(timer.current);
    timer.current = setTimeout(() => {
      timer.current = null;
      location.replace(link('keys', { prefix: input.current.value, ...opensKey ? { key: input.current.value, at: rest.at } : rest }));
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

/** Reads the names that the caller may read: first those below the folder that was typed, then all others. It yields after each page.
 * `listed` counts the names that begin with the text. They are no matches, because the list above has them. */
async function* searchNames(text, at, caller) {
  const folder = folderOf(text);
  const contains = (name, part) => showKey(name).toLowerCase().includes(showKey(part).toLowerCase());
  let found = { keys: [], listed: 0, searched: 0, more: true };
  for (const below of new Set([folder, ''])) {
    const isMatch = key => below === folder ? contains(key.slice(folder.length), text.slice(folder.length)) : !key.startsWith(folder) && contains(key, text);
    for (const { start, end } of caller.readableBelow(below)) {
      const query = { start64: toBase64Url(start), end64: end && toBase64Url(end), at, keys_only: true };
      for (let page = { more: true }; page.more;) {
        page = await read('v1/kv', { ...query, cursor: page.cursor });
        const names = page.items.map(item => atob(item.key));
        const listed = found.listed + names.filter(key => key.startsWith(text)).length;

        // A folder that exists is being browsed, not searched for.
        if (text === folder && listed > 0) return;
        const keys = [...found.keys, ...names.filter(key => !key.startsWith(text) && isMatch(key))];
        found = { keys, listed, searched: found.searched + names.length, more: true };
        yield found;
      }
    }
  }
  yield { ...found, more: false };
}

/** What "these keys" are during a search: { prefix } for one match, { prefix, isWider } for the folder of several, {} while there is none,
 * and null if the text is only the beginning of keys. */
function scopeOf(text, { keys = [], listed, more }) {
  if (keys.length === 0) return listed === 0 && more ? {} : null;
  const isExact = keys.length === 1 && listed === 0 && !more;
  return { prefix: showKey(isExact ? keys[0] : commonFolder(listed > 0 ? [...keys, text] : keys)), isWider: !isExact };
}

export function Matches({ prefix, at, selected, caller, onMatch }) {
  const [search] = useState(() => searchNames(prefix, at, caller));
  const [found, setFound] = useState({});
  const [rounds, setRounds] = useState(1);
  const { keys = [], listed, searched = 0, more = true, error } = found;
  const isSearching = more && !error && keys.length < rounds * PAGE && searched < rounds * MAX_SEARCHED;
  useEffect(() => {
    if (isSearching) search.next().then(({ value }) => setFound(value ?? { more: false }), failure => setFound({ error: failure }));
  }, [isSearching, found]);
  useEffect(() => {
    onMatch(scopeOf(prefix, found));
    return () => onMatch(null);
  }, [found]);
  if (error) return html`<${Failure} error=${error} />`;
  const names = `${listed > 0 ? 'other ' : ''}name`;
  return (keys.length > 0 || listed === 0) && html`
    <p class="muted">
      “${showKey(prefix)}” is in ${keys.length > 0 ? count(keys.length, names) : 'no name'}${!caller.readsAll && ' that you may read'}
      ${more ? `, among the first ${number(searched)}` : '.'}${isSearching && '…'}
    </p>
    <ul class="entries">
      ${keys.slice(0, rounds * PAGE).map(showKey).map(key => html`
        <li><a href=${link('keys', { prefix: showKey(prefix), key, at })} aria-current=${key === selected}><span class="key">${key}</span></a></li>`)}
    </ul>
    ${!isSearching && (more || keys.length > rounds * PAGE) && html`<button onClick=${() => setRounds(rounds + 1)}>Find more</button>`}`;
}
