// What fills the store, and who uses it.
import { html, useState } from '../lib/preact.js';
import { get, read } from '../lib/api.js';
import { showKey, toBase64Url } from '../lib/bytes.js';
import { count, rate, size } from '../lib/format.js';
import { link, usePoll } from '../lib/hooks.js';
import { Bars, Card, Loaded } from './components.js';

const MAX_RANKED = 10;

export const parentOf = key => key.slice(0, key.slice(0, -1).lastIndexOf('/') + 1);
export const keyLink = (key, isPrefix, at) => link('keys', { prefix: showKey(isPrefix ? key : parentOf(key)), key: !isPrefix && showKey(key), at });

export function LargestPrefixes({ monitor, limit }) {
  const [trail, setTrail] = useState([]);
  const prefix = trail.at(-1) ?? '';
  const result = usePoll(() => read('v1/prefixes/largest', { prefix64: toBase64Url(prefix) }), 5000, [prefix]);
  const { usedBytes, historyBytes: history } = monitor.self.quota ?? {};
  const rowsOf = ({ entries, keys, bytes }) => {
    const shown = entries.slice(0, limit).map(entry => ({ ...entry, key: atob(entry.key) }));
    const rest = shown.reduce((left, entry) => ({ keys: left.keys - entry.keys, bytes: left.bytes - entry.bytes }), { keys, bytes });
    const overhead = usedBytes - history - bytes;
    const labelOf = ({ key, isPrefix }) => isPrefix ? html`<button class="plain key" onClick=${() => setTrail([...trail, key])}>${showKey(key)}</button>`
      : html`<a class="key" href=${keyLink(key)}>${showKey(key)}</a>`;
    return [
      ...shown.map(entry => ({ label: labelOf(entry), note: entry.isPrefix && count(entry.keys, 'key'), value: entry.bytes })),
      ...rest.keys > 0 ? [{ label: 'Other keys', note: count(rest.keys, 'key'), value: rest.bytes }] : [],
      ...history > 0 && !prefix ? [{ label: 'History', note: 'old versions of all keys', value: history }] : [],
      ...overhead > 0 && !prefix ? [{ label: 'Overhead', note: 'index, leases and locks', value: overhead }] : [],
    ].map(row => ({ ...row, text: size(row.value) }));
  };
  const actions = prefix && html`<a href=${keyLink(prefix, true)}>Browse</a><button onClick=${() => setTrail(trail.slice(0, -1))}>Back</button>`;
  return html`
    <${Card} title="What fills the store" note=${prefix ? showKey(prefix) : 'Largest prefixes'} actions=${actions}>
      <${Loaded} result=${result}>${data => {
        const rows = rowsOf(data);
        return html`<${Bars} rows=${rows} max=${Math.max(...rows.map(row => row.value))} empty="There are no keys." />`;
      }}<//>
    <//>`;
}

/** The hottest keys and the busiest clients of all members. The members sample their requests only while this is on the screen. */
export function Traffic({ model: { members }, monitor }) {
  const ids = members.filter(member => member.status?.phase === 'running').map(member => member.id);
  const result = usePoll(async () => {
    const outcomes = await Promise.allSettled(ids.map(id => get(monitor.pathOf(id, 'v1/traffic'))));
    if (outcomes.length > 0 && outcomes.every(outcome => outcome.reason)) throw outcomes[0].reason;
    return outcomes.map(outcome => outcome.value).filter(report => report?.durationMs > 0);
  }, 2000, [ids.join()]);
  const empty = 'No requests for keys in the last few seconds.';
  const keyLabel = ({ key, isPrefix }) => html`<a class="key" href=${keyLink(atob(key), isPrefix)}>${showKey(atob(key))}${isPrefix && '…'}</a>`;
  const clientLabel = ({ name, address }) => name ? html`${name} <span class="muted">${address}</span>` : address;
  const note = `Sampled on ${count(result.data?.length || ids.length, 'member')}`;
  return html`
    <${Card} title="Hottest keys" note=${note}>
      <${Loaded} result=${result}>${reports => html`<${Bars} empty=${empty} rows=${rank(reports, 'keys', key => [key.key, key.isPrefix], keyLabel)} />`}<//>
    <//>
    <${Card} title="Busiest clients" note=${note}>
      <${Loaded} result=${result}>
        ${reports => html`<${Bars} empty=${empty} rows=${rank(reports, 'clients', client => [client.name, client.address], clientLabel)} />`}
      <//>
    <//>`;
}

/** Adds up the members' rates for each key or client. */
function rank(reports, list, identify, labelOf) {
  const rates = reports.flatMap(report => report[list].map(item => ({ item, perSecond: 1000 / report.durationMs })));
  return [...Map.groupBy(rates, ({ item }) => identify(item).join()).values()].map(group => {
    const [reads, writes] = ['reads', 'writes'].map(kind => group.reduce((sum, { item, perSecond }) => sum + item[kind] * perSecond, 0));
    const value = reads + writes;
    return { label: labelOf(group[0].item), note: `${Math.round(100 * writes / value)}% writes`, value, text: `${rate(value)}/s` };
  }).sort((a, b) => b.value - a.value).slice(0, MAX_RANKED);
}
