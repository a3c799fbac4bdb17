// What fills the store, and who uses it.
import { html, useState } from '../lib/preact.js';
import { get, read } from '../lib/api.js';
import { folderOf, showKey, toBase64Url } from '../lib/bytes.js';
import { rangeOf } from '../lib/caller.js';
import { sum } from '../lib/folding.js';
import { count, rate, size } from '../lib/format.js';
import { MAX_PREFIX_BYTES } from '../lib/history.js';
import { link, usePoll } from '../lib/hooks.js';
import { Bars, Card, Loaded } from './components.js';

/** A key that is too long for a request is shown in its list instead. */
export const keyLink = (key, isPrefix, at) => isPrefix || key.length > MAX_PREFIX_BYTES
  ? link('keys', { prefix: showKey(key.slice(0, MAX_PREFIX_BYTES)), at })
  : link('keys', { prefix: showKey(folderOf(key.slice(0, -1))), key: showKey(key), at });

export function LargestPrefixes({ model: { own, caller }, limit }) {
  const [trail, setTrail] = useState([]);
  const prefix = trail.at(-1) ?? '';
  const measure = name => read('v1/prefixes/largest', { prefix64: toBase64Url(name) });
  const isPartial = !prefix && !caller.readsAll;
  const result = usePoll(() => isPartial ? measureReadable(caller, measure) : measure(prefix), 5000, [prefix, isPartial]);
  const { usedBytes, historyBytes: history } = own.quota ?? {};
  const rowsOf = ({ entries, keys, bytes }) => {
    const shown = entries.slice(0, limit).map(entry => ({ ...entry, key: atob(entry.key) }));
    const rest = shown.reduce((left, entry) => ({ keys: left.keys - entry.keys, bytes: left.bytes - entry.bytes }), { keys, bytes });
    const overhead = usedBytes - history - bytes;
    const labelOf = ({ key, isPrefix }) => isPrefix ? html`<button class="plain key" onClick=${() => setTrail([...trail, key])}>${showKey(key)}</button>`
      : html`<a class="key" href=${keyLink(key)}>${showKey(key)}</a>`;
    return [
      ...shown.map(entry => ({ label: labelOf(entry), note: entry.isPrefix && count(entry.keys, 'key'), value: entry.bytes })),
      ...rest.keys > 0 ? [{ label: 'Other keys', note: count(rest.keys, 'key'), value: rest.bytes }] : [],
      ...history > 0 && !prefix && !isPartial ? [{ label: 'History', note: 'old versions of all keys', value: history }] : [],
      ...overhead > 0 && !prefix && !isPartial ? [{ label: 'Overhead', note: 'index, leases and locks', value: overhead }] : [],
    ].map(row => ({ ...row, text: size(row.value) }));
  };
  const actions = prefix && html`<a href=${keyLink(prefix, true)}>Browse</a><button onClick=${() => setTrail(trail.slice(0, -1))}>Back</button>`;
  return html`
    <${Card} title="What fills the store" note=${prefix ? showKey(prefix) : isPartial ? 'Only prefixes that you may read' : 'Largest prefixes'}
      actions=${actions}>
      <${Loaded} result=${result}>${data => {
        const rows = rowsOf(data);
        return html`<${Bars} rows=${rows} max=${Math.max(...rows.map(row => row.value))}
          empty=${isPartial ? 'You may read no prefix.' : 'There are no keys.'} />`;
      }}<//>
    <//>`;
}

/** Like the sizes of the whole store, with one entry for each prefix that the caller may read. */
async function measureReadable(caller, measure) {
  const prefixes = caller.readableBelow('').filter(({ start, end }) => rangeOf(start).end === end);
  const entries = await Promise.all(prefixes.map(async ({ start }) => ({ ...await measure(start), key: btoa(start), isPrefix: true })));
  return { entries: entries.sort((a, b) => b.bytes - a.bytes), keys: sum(entries, 'keys'), bytes: sum(entries, 'bytes') };
}

/** The hottest keys and the busiest clients of all members. The members sample their requests only while this is on the screen. */
export function Traffic({ gap }) {
  const { data, error } = usePoll(() => get('ui/api/traffic'), 1000);
  const result = { data: data?.durationMs > 0 && data, error };
  const row = (label, { reads, writes }) => {
    const value = 1000 * (reads + (writes ?? 0)) / data.durationMs;
    return { label, note: writes !== undefined && `${Math.round(100 * writes / (reads + writes))}% writes`, value, text: `${rate(value)}/s` };
  };
  const keyRows = ({ keys, hidden }) => [
    ...keys.map(one => row(one.key ? html`<a class="key" href=${keyLink(atob(one.key), one.isPrefix)}>${showKey(atob(one.key))}${one.isPrefix && '…'}</a>`
      : 'Other keys', one)),
    ...hidden > 0 ? [row('Keys that you may not read', { reads: hidden })] : [],
  ].sort((a, b) => b.value - a.value);
  const clientRows = ({ clients }) => clients.map(one => row(one.name ? html`${one.name} <span class="muted">${one.address}</span>` : one.address, one));
  const card = (title, rowsOf, empty) => html`
    <${Card} title=${title} note=${gap || 'Sampled on all members'}>
      <${Loaded} result=${result}>${report => html`
        <${Bars} empty=${gap ? `${gap}. The others had no ${empty}.` : `No ${empty} in the last few seconds.`} rows=${rowsOf(report)} />`}
      <//>
    <//>`;
  return [card('Hottest keys', keyRows, 'requests for keys'), card('Busiest clients', clientRows, 'requests')];
}
