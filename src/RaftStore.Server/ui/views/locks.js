import { html, useRef, useState } from '../lib/preact.js';
import { read } from '../lib/api.js';
import { showKey, showName } from '../lib/bytes.js';
import { apiDuration, number } from '../lib/format.js';
import { link, repeat, usePoll, useTask } from '../lib/hooks.js';
import { Card, Loaded, Table } from './components.js';
import { Author, When } from './history.js';
import { keyLink } from './usage.js';

const LIMIT = 100;
const KEYS_PER_ROW = 3;

const LeaseLink = ({ lease }) => html`<a class="key" href=${link('locks', { lease })}>${lease}</a>`;

/** The .NET client, kvctl and the samples name an owner HOST:PID:RANDOM, or LABEL (HOST:PID:RANDOM). */
function ownerOf({ owner, lease }) {
  const [, label, host, process] = owner.match(/^(?:(.*) \()?([^: ]+):(\d+):[0-9a-f]{16}\)?$/) ?? [];
  return showName(host ? `${label ? `${label} on ` : ''}${host} (process ${process})` : owner) || `unnamed (lease ${lease})`;
}

export const Locks = ({ parameters: { lease } }) => html`
  <${HeldLocks} />
  <div class="grid ${lease ? 'two' : ''}"><${Leases} />${lease && html`<${Lease} key=${lease} id=${lease} />`}</div>`;

function HeldLocks() {
  const [prefix, setPrefix] = useState('');
  const result = usePoll(() => read('v1/locks', { prefix, limit: LIMIT }), 2000, [prefix]);
  const filter = html`<input type="search" aria-label="Lock prefix" placeholder="Name begins with" onInput=${event => setPrefix(event.target.value)} />`;
  return html`
    <${Card} title="Locks" note=${result.data?.more && 'There may be more locks than these'} actions=${filter}>
      <${Loaded} result=${result}>${({ locks }) => html`
        <${Table} columns=${['Name', 'Holder', 'Account', 'Asked', 'Waiters, in order', '#Token', '#Lease', '#Expires in']} empty="Nobody holds a lock."
          rows=${locks.map(({ name, token, holder, waiting, waiters, inQueue }) => [
            html`<span class="key">${name}</span>`,
            html`<b class="wrap" title=${holder.owner}>${ownerOf(holder)}</b>${inQueue && ' (or still waiting)'}`,
            html`<${Author} author=${holder.account} authorKind=${holder.accountKind} />`,
            html`<${When} time=${holder.since} />`,
            html`<span class="wrap">${waiters.map(ownerOf).join(', ') || '–'}
              ${waiting > waiters.length && ` and ${number(waiting - waiters.length)} more`}</span>`,
            token,
            html`<${LeaseLink} lease=${holder.lease} />`,
            apiDuration(holder.remaining),
          ])} />`}
      <//>
    <//>`;
}

/** The first keys of each lease, by id. Each lease takes a request, so they are read one at a time, and read again only every 15 seconds. */
function useLeaseKeys(leases = []) {
  const [known, setKnown] = useState({});
  const listed = useRef();
  listed.current = leases;
  useTask(signal => {
    let last = {};
    repeat(async round => {
      const next = {};
      for (const { id } of listed.current) {
        if (signal.aborted) return;
        if (round % 30 > 0) next[id] = last[id];
        next[id] ??= await read(`v1/leases/${id}`, { keys: true, limit: KEYS_PER_ROW }).catch(error => ({ error }));
      }
      last = next;
      setKnown(next);
    }, 500, signal);
  }, []);
  return known;
}

/** The key NAME/LEASE, with the lease in hexadecimal, holds the lock NAME or waits for it. */
function LeaseKeys({ id, keys, more, error }) {
  if (error?.status === 403) return html`<span class="muted">You may not read its keys</span>`;
  if (!keys) return '…';
  if (keys.length === 0) return '–';
  const suffix = `/${BigInt(id).toString(16)}`;
  const nameOf = key => key.endsWith(suffix) ? `lock ${showKey(key.slice(0, -suffix.length))}` : showKey(key);
  return html`<span class="key wrap">${keys.map(atob).map(nameOf).join(', ')}${more && ', …'}</span>`;
}

function Leases() {
  const result = usePoll(() => read('v1/leases', { limit: LIMIT }), 2000);
  const keysOf = useLeaseKeys(result.data?.leases);
  const open = event => {
    event.preventDefault();
    location.assign(link('locks', { lease: event.target.elements.lease.value.trim() }));
  };
  const finder = html`<form onSubmit=${open}><input name="lease" type="search" aria-label="Lease id" placeholder="Open a lease by id" /></form>`;
  return html`
    <${Card} title="Leases" note=${result.data?.more && `The first ${LIMIT}`} actions=${finder}>
      <${Loaded} result=${result}>${({ leases }) => html`
        <${Table} columns=${['Id', 'Keys or lock', '#Time to live', '#Expires in']} empty="There are no leases."
          rows=${leases.map(({ id, ttl, remaining }) => [
            html`<${LeaseLink} lease=${id} />`,
            html`<${LeaseKeys} id=${id} ...${keysOf[id]} />`,
            apiDuration(ttl),
            apiDuration(remaining),
          ])} />`}
      <//>
    <//>`;
}

function Lease({ id }) {
  const result = usePoll(() => read(`v1/leases/${encodeURIComponent(id)}`, { keys: true, limit: LIMIT }), 5000);
  return html`
    <${Card} title="Lease ${id}" note=${result.data && `Expires in ${apiDuration(result.data.remaining)}`}>
      <${Loaded} result=${result}>${({ keys, more }) => html`
        <${Table} columns=${[more ? `The first ${LIMIT} keys` : 'Keys']} empty="This lease has no keys."
          rows=${keys.map(atob).map(key => [html`<a class="key" href=${keyLink(key)}>${showKey(key)}</a>`])} />`}
      <//>
    <//>`;
}
