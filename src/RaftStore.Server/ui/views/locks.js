import { html, useEffect, useRef, useState } from '../lib/preact.js';
import { read } from '../lib/api.js';
import { showKey, showName } from '../lib/bytes.js';
import { apiDuration, count, number } from '../lib/format.js';
import { link, repeat, usePoll, useTask } from '../lib/hooks.js';
import { Card, Loaded, Pager, Table } from './components.js';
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

export const Locks = ({ parameters: { lease }, model: { caller } }) => html`
  ${lease && html`<${Lease} key=${lease} text=${lease} />`}
  <${HeldLocks} caller=${caller} />
  <${Leases} caller=${caller} />`;

function HeldLocks({ caller }) {
  const [search, setSearch] = useState('');
  const [cursors, setCursors] = useState([]);
  const result = usePoll(() => read('v1/locks', { search, limit: LIMIT, cursor: cursors.at(-1) }), 2000, [search, cursors]);
  const { matches, cursor } = result.data ?? {};
  const edit = event => {
    setSearch(event.target.value);
    setCursors([]);
  };
  const filter = html`<input type="search" aria-label="Find a lock" placeholder="Part of a name or holder" onInput=${edit} />`;
  const readable = caller.readsAll ? '' : ' that you may read';
  const counted = `${count(matches, 'lock')}${readable}${cursors.length > 0 ? ' from here on' : ''}`;
  const total = result.data && (matches === undefined ? 'Too many to count' : counted);
  const empty = search || cursor || cursors.length > 0 ? `No lock${readable} matches${cursor ? ' on this page' : ''}.` : `Nobody holds a lock${readable}.`;
  return html`
    <${Card} title="Locks" note=${total} actions=${filter}>
      <${Loaded} result=${result}>${({ locks }) => html`
        <${Table} columns=${['Name', 'Holder', 'Account', 'Asked', 'Waiters, in order', '#Token', '#Lease', '#Expires in']} empty=${empty}
          rows=${locks.map(({ name, token, holder, waiting, waiters, inQueue }) => [
            html`<span class="key wrap">${showName(name)}</span>`,
            html`<b class="wrap" title=${holder.owner}>${ownerOf(holder)}</b>${inQueue && ' (or still waiting)'}`,
            html`<${Author} author=${holder.account} authorKind=${holder.accountKind} />`,
            html`<${When} time=${holder.since} />`,
            html`<span class="wrap">${waiters.map(ownerOf).join(', ') || '–'}
              ${waiting > waiters.length && ` and ${number(waiting - waiters.length)} more`}</span>`,
            token,
            html`<${LeaseLink} lease=${holder.lease} />`,
            apiDuration(holder.remaining),
          ])} />
        ${locks.length > 0 && html`<p class="muted">To free a lock, stop its holder. If you cannot, open its lease and revoke that.</p>`}`}
      <//>
      <${Pager} cursors=${cursors} next=${cursor} onChange=${setCursors} what=" locks" />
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

function Leases({ caller }) {
  const [cursors, setCursors] = useState([]);
  const result = usePoll(() => read('v1/leases', { limit: LIMIT, after: cursors.at(-1) }), 2000, [cursors]);
  const keysOf = useLeaseKeys(result.data?.leases);
  const open = event => {
    event.preventDefault();
    location.assign(link('locks', { lease: event.target.elements.lease.value.trim() }));
  };
  const finder = html`<form onSubmit=${open}><input name="lease" type="search" aria-label="Lease id" placeholder="Open a lease by id" /></form>`;
  return html`
    <${Card} title="Leases" note=${result.data && count(result.data.total, 'lease')} actions=${finder}>
      ${!caller.readsAll && html`<p class="muted">These are everybody's leases. To find yours, open one of your keys or locks.</p>`}
      <${Loaded} result=${result}>${({ leases }) => html`
        <${Table} columns=${['Id', 'Keys or lock', '#Time to live', '#Expires in']} empty="There are no ${cursors.length > 0 ? 'further ' : ''}leases."
          rows=${leases.map(({ id, ttl, remaining }) => [
            html`<${LeaseLink} lease=${id} />`,
            html`<${LeaseKeys} id=${id} ...${keysOf[id]} />`,
            apiDuration(ttl),
            apiDuration(remaining),
          ])} />`}
      <//>
      <${Pager} cursors=${cursors} next=${result.data?.more && result.data.leases.at(-1).id} onChange=${setCursors} what=" leases" />
    <//>`;
}

/** A lock's key ends with its lease in hexadecimal, so an id that is no decimal one is tried as that. */
async function readLease(text) {
  const readId = id => read(`v1/leases/${encodeURIComponent(id)}`, { keys: true, limit: LIMIT });
  const hex = text.match(/(?:^|0x|\/)([0-9a-f]+)$/i)?.[1];
  try {
    return await readId(text);
  } catch (error) {
    if (error.status !== 404 || !hex) throw error;
    return readId(BigInt(`0x${hex}`)).catch(() => Promise.reject(error));
  }
}

function Lease({ text }) {
  const result = usePoll(() => readLease(text), 2000);
  useEffect(() => void scrollTo(0, 0), []);
  return html`
    <${Card} title="Lease ${result.data?.id ?? text}" note=${result.data && `Expires in ${apiDuration(result.data.remaining)}`}
      actions=${html`<a href=${link('locks')}>Close</a>`}>
      <${Loaded} result=${result}>${({ id, keys, more }) => html`
        <p>To delete its keys and free its locks, run <code>kvctl lease revoke ${id}</code>. A holder that still runs may not notice at once.</p>
        <${Table} columns=${[more ? `The first ${LIMIT} keys` : 'Keys']} empty="This lease has no keys."
          rows=${keys.map(atob).map(key => [html`<a class="key wrap" href=${keyLink(key)}>${showKey(key)}</a>`])} />`}
      <//>
    <//>`;
}
