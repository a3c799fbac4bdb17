// What the pages about the past share: times, authors, moments and diffs.
import { html, useState } from '../lib/preact.js';
import { read } from '../lib/api.js';
import { fromBase64, parseKey, showKey, showName, toBase64Url } from '../lib/bytes.js';
import { ago, time as localTime } from '../lib/format.js';
import { findRevision } from '../lib/history.js';
import { link, useAction, usePoll } from '../lib/hooks.js';
import { Badge, Failure, Loaded, Pager } from './components.js';
import { keyLink } from './usage.js';
import { Diff, Value } from './value.js';

const PAGE = 20;
const UNKNOWN = 'Its time and author were not recorded, as for keys from a snapshot of etcd.';
const CAUSES = { anonymous: 'Authentication was off.', 'lease-expiry': 'A lease was not renewed in time.', cluster: 'A node cleaned up.', unknown: null };

export const When = ({ time, timeInDoubt }) => !time ? html`<i class="when muted" title=${UNKNOWN}>time unknown</i>` : html`
  <span class="when">
    <time datetime=${time} title=${time}>${localTime(time)}</time> ${timeInDoubt ? html`<${Badge} tone="warn">in doubt<//>`
      : html`<span class="muted">${ago(time)}</span>`}
  </span>`;

export const DoubtNote = ({ changes }) => changes.some(change => change.timeInDoubt) && html`
  <p class="notice warn"><b>Some times are in doubt.</b> The leader's clock disagreed with a later one. The order of the revisions is still right.</p>`;

/** An account is bold and a cause is italic, so that a user named "anonymous" cannot pass for one. */
export const Author = ({ author = 'unknown', authorKind = 'unknown' }) => authorKind in CAUSES
  ? html`<i class="muted" title=${CAUSES[authorKind]}>${author}</i>`
  : html`<span><span class="muted">${authorKind}</span> <b>${showName(author)}</b></span>`;

/** What a change took back, as the store has recorded it, and its author's message. */
export const Why = ({ message, undid, revertedTo }) => html`
  ${undid && html`<${Badge} tone="accent">undoes revision ${undid}<//>`}
  ${revertedTo && html`<${Badge} tone="accent">reverts to revision ${revertedTo}<//>`}
  ${message && html`<q class="message">${message}</q>`}`;

/** Asks for a moment, and for a prefix unless that is undefined; `folder` then names the keys that matter.
 * Then it opens `linkTo({ at, prefix })`. `at` is a revision, so the link stays valid. */
export const MomentForm = props => html`<${MomentFields} key="${props.at} ${props.prefix}" ...${props} />`;

function MomentFields({ label, action, at = '', prefix, folder, isRequired, linkTo }) {
  const [run, { busy, error }] = useAction();
  const [fields, setFields] = useState({ at, prefix });
  const edit = ({ target }) => setFields({ ...fields, [target.name]: target.value });
  const submit = event => {
    event.preventDefault();
    const text = fields.at.trim();
    run(async () => location.assign(linkTo({ ...fields, at: text && String(await findRevision(text, parseKey(fields.prefix ?? folder))) })));
  };
  return html`
    <form class="fields" onSubmit=${submit}>
      ${prefix !== undefined && html`
        <label>Prefix
          <input class="key" name="prefix" placeholder="All keys" spellcheck=${false} autocapitalize="off" value=${fields.prefix} onInput=${edit} />
        </label>`}
      <label>${label}
        <input name="at" required=${isRequired} placeholder="${isRequired ? 'Such as' : 'Now; or'} 10m, 14:30, 42 or -10" value=${fields.at} onInput=${edit} />
      </label>
      <button disabled=${busy}>${action}</button>
    </form>
    <${Failure} error=${error} />
    ${error?.type === 'time-in-doubt' && html`<a href=${link('changes')}>Choose a revision in the list of changes</a>`}`;
}

const decode = item => item && { ...item, key: atob(item.key), bytes: fromBase64(item.value ?? '') };

/** The keys of a prefix that differ between two revisions, a page at a time. For a revert, it says what will happen instead of what did. */
export function Differences({ prefix, from, to, isRevert }) {
  const [cursors, setCursors] = useState([]);
  const result = usePoll(async () => {
    const page = await read('v1/diff', { prefix64: toBase64Url(prefix), from, to, limit: PAGE, cursor: cursors.at(-1) });
    return { ...page, number: cursors.length + 1, changes: page.changes.map(({ before, after }) => ({ before: decode(before), after: decode(after) })) };
  }, null, [cursors]);
  const difference = ({ before, after }) => {
    const { key, bytes } = after ?? before;
    const isLeft = isRevert && (before?.lease || after?.lease);
    const [tone, did, will] = !before ? ['good', 'created', 'restore'] : !after ? ['bad', 'deleted', 'delete'] : ['accent', 'changed', 'change'];
    return html`
      <li key=${key}>
        <header>
          <${Badge} tone=${isLeft ? '' : tone}>${isLeft ? 'left alone' : isRevert ? will : did}<//>
          <a class="key" href=${keyLink(key, false, after ? to : from)}>${showKey(key)}</a>
        </header>
        ${before && after ? html`<${Diff} before=${before.bytes} after=${after.bytes} />` : bytes.length > 0 && html`<${Value} bytes=${bytes} />`}
      </li>`;
  };
  return html`
    <${Loaded} result=${result}>${({ changes, cursor, number }) => html`
      ${changes.length > 0 ? html`<ol class="differences" key=${number}>${changes.map(difference)}</ol>` : html`<p class="muted">The values are the same.</p>`}
      <${Pager} cursors=${cursors} next=${cursor} onChange=${setCursors} what=" keys" />`}
    <//>`;
}
