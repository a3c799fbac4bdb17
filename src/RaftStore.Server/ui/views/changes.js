// Who changed what, and when; the undo of a revision, and the revert of a prefix.
import { html, useState } from '../lib/preact.js';
import { get } from '../lib/api.js';
import { parseKey, showKey, toBase64Url } from '../lib/bytes.js';
import { deletionRunsOf, foldedRowsOf, LARGE_DELETION_KEYS } from '../lib/folding.js';
import { count, number } from '../lib/format.js';
import { applyRevert, findUndo } from '../lib/history.js';
import { link, useAction, usePoll } from '../lib/hooks.js';
import { Card, Empty, Failure } from './components.js';
import { Feed } from './feed.js';
import { Differences, MomentForm } from './history.js';
import { keyLink } from './usage.js';

export function Changes({ parameters: { prefix = '', until, to, undo, unfolded }, model: { own, caller } }) {
  const bytes = parseKey(prefix);
  const feed = { prefix: bytes, caller };
  const scope = `${prefix && ` of keys that begin with “${prefix}”`}${caller.readsAll ? '' : ' that you may read'}`;
  const note = undo ? "Takes back only this revision. To take back the prefix's later changes too, press Preview" : 'Puts a prefix back as it was';
  return to || undo ? html`
    <${Card} title=${undo ? `Undo revision ${undo}` : 'Revert'} note=${note} actions=${html`<a href=${link('changes')}>All changes</a>`}>
      <${MomentForm} label="Back to" action="Preview" prefix=${prefix} at=${to ?? String(undo - 1)} isRequired
        linkTo=${fields => link('changes', { prefix: fields.prefix, to: fields.at })} />
    <//>
    <${Revert} key="${to} ${undo} ${prefix}" prefix=${bytes} to=${to} undo=${undo} caller=${caller} isReadOnly=${own.quota?.readOnly} />` : html`
    <div class="card">
      <${MomentForm} label="Up to" action="Filter" prefix=${prefix} at=${until}
        linkTo=${fields => link('changes', { prefix: fields.prefix, until: fields.at })} />
    </div>
    <div class="grid browser" key="${unfolded} ${until} ${prefix}">
      <div class="stack">
        <${Feed} title="Large deletions" note="${LARGE_DELETION_KEYS} keys or more at once" empty="No large deletions${scope}" ...${feed} limit=${5}
          filter=${{ until, min_deletes: LARGE_DELETION_KEYS }} />
        <${Feed} title="Large deletions, key by key" ...${feed} limit=${6} filter=${{ until, min_deletes: 1 }} rowsOf=${deletionRunsOf} />
      </div>
      <${Feed} title="Changes" note="Newest first" empty="No changes${scope}" ...${feed} limit=${20} filter=${{ until }}
        rowsOf=${unfolded ? null : foldedRowsOf} />
    </div>`;
}

function Revert({ prefix, to, undo, caller, isReadOnly }) {
  const query = { prefix64: toBase64Url(prefix) };
  const [refused, setRefused] = useState(null);
  const [done, setDone] = useState(null);
  const [retries, setRetries] = useState(0);
  const [run, { busy, error }] = useAction();
  const { data: preview, error: previewError } = usePoll(() => get('v1/revert', { ...query, to, undo }), null, [refused, retries]);
  const revert = () => run(async () => {
    try {
      setDone(await applyRevert(query, preview, undo));
    } catch (failure) {
      if (failure.status !== 412) throw failure;
      setRefused(preview);
    }
  });
  if (undo && previewError?.status === 412) return html`<${Overtaken} prefix=${prefix} undo=${undo} error=${previewError} />`;
  return done ? html`<${Reverted} prefix=${prefix} ...${done} />` : html`
    ${refused && html`
      <p class="notice warn" role="alert">
        <b>Nothing was reverted.</b> Somebody changed the prefix after the preview. Check the new preview, and confirm again.
      </p>`}
    <${Failure} error=${previewError ?? error} />
    ${previewError && html`<div><button onClick=${() => setRetries(retries + 1)}>Try again</button></div>`}
    ${!preview || preview === refused ? !previewError && html`<div class="card"><${Empty}>Comparing…<//></div>` : html`
      <div class="grid wide-left top-aligned" key=${preview.revision}>
        <${Preview} prefix=${prefix} ...${preview} revision=${undo ?? preview.revision} isUndo=${undo}
          busy=${busy} isReadOnly=${isReadOnly} onConfirm=${revert} />
        <${Feed} title="Changes to undo" note="Apart from keys with a lease" empty="No changes" prefix=${prefix} caller=${caller} limit=${5}
          filter=${{ since: preview.to, until: undo ?? preview.revision }} />
      </div>`}`;
}

/** A key of the revision has changed since, so trying again cannot help. That later change may have been an undo. */
function Overtaken({ prefix, undo, error }) {
  const result = usePoll(async () => await findUndo(prefix, undo) ?? 0, null);
  if (result.data) return html`<p class="notice good" role="status">Revision ${undo} <b>was undone</b> in revision ${result.data}.</p>`;
  return (result.data === 0 || result.error) && html`<${Failure} error=${error} />`;
}

function Preview({ prefix, revision, to, puts, deletes, leased, leasedKeys, isUndo, busy, isReadOnly, onConfirm }) {
  const [isAsking, setIsAsking] = useState(false);
  const isRefused = isReadOnly && puts > 0;
  const actions = puts + deletes > 0 && (isAsking ? html`
    <button key="confirm" class="danger" disabled=${busy} onClick=${onConfirm}>
      ${busy ? 'Reverting…' : `Yes, change ${count(puts + deletes, 'key')}`}
    </button>
    <button disabled=${busy} onClick=${() => setIsAsking(false)}>Cancel</button>`
    : html`<button key="confirm" class="primary" disabled=${isRefused} onClick=${() => setIsAsking(true)}>Revert…</button>`);
  return html`
    <${Card} title="Preview" note="From revision ${revision} back to ${to}" actions=${actions}>
      <h3 class="key">${prefix ? `${showKey(prefix)}…` : 'All keys'}</h3>
      <dl class="facts">
        <div><dt>Get their old value</dt><dd><b>${count(puts, 'key')}</b></dd></div>
        <div><dt>Are deleted</dt><dd><b>${count(deletes, 'key')}</b></dd></div>
        <div><dt>Are left alone</dt><dd><b>${count(leased, 'key')}</b></dd></div>
      </dl>
      ${isRefused && html`<p class="notice bad"><b>The store is read-only.</b> Set readOnly to 0 in the cluster's settings first.</p>`}
      ${!isUndo && !prefix && puts + deletes > 0 && html`
        <p class="notice warn"><b>This reverts the whole store.</b> To keep other changes, give a prefix.</p>`}
      <${Leased} leased=${leased} leasedKeys=${leasedKeys} />
      ${puts + deletes > 0 ? html`<${Differences} prefix=${prefix} from=${revision} to=${to} isRevert />`
        : html`<${Empty}>There is nothing to revert${prefix && ' under this prefix'}.<//>`}
    <//>`;
}

const Leased = ({ leased, leasedKeys }) => leased > 0 && html`
  <div class="notice warn">
    <b>A revert leaves keys alone that have a lease, or had one:</b>
    <ul class="leased" tabindex="0" aria-label="Keys with a lease">
      ${leasedKeys.map(key => html`<li class="key">${showKey(atob(key))}</li>`)}
      ${leased > leasedKeys.length && html`<li>and ${number(leased - leasedKeys.length)} more</li>`}
    </ul>
  </div>`;

const Reverted = ({ prefix, revision, puts, deletes, leased, leasedKeys }) => html`
  <div class="notice good actions" role="status">
    <span class="grow">
      ${puts + deletes > 0 ? html`<b>Reverted.</b> Revision ${revision} restored ${count(puts, 'key')} and deleted ${number(deletes)}.` : 'No key changed.'}
    </span>
    <a class="button" href=${keyLink(prefix, true)}>Browse the keys</a>
    ${puts + deletes > 0 && html`<a class="button" href=${link('changes', { prefix: showKey(prefix), undo: revision })}>Undo this revert…</a>`}
  </div>
  <${Leased} leased=${leased} leasedKeys=${leasedKeys} />`;
