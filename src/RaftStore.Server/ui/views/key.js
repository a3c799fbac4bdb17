// One key: its value and its history. A watch keeps them current, unless they are of the past.
import { html, useRef, useState } from '../lib/preact.js';
import { read, readKey, watch, writeKey } from '../lib/api.js';
import { asText, showKey, toBase64Url } from '../lib/bytes.js';
import { apiDuration, size } from '../lib/format.js';
import { link, repeat, useAction, usePoll, useTask } from '../lib/hooks.js';
import { Badge, Card, Empty, Failure, Loaded } from './components.js';
import { Editor } from './editor.js';
import { Author, DoubtNote, When, Why } from './history.js';
import { Diff, Value } from './value.js';

const PAGE = 10;

/** Reads a key's versions, newest first: each is at the revision before the next one. `known` has the versions of the last call. */
async function readHistory(name, at, wanted, known) {
  const versions = [await readKey(name, at)];
  try {
    while (versions.at(-1).revision > 0 && versions.length <= wanted) {
      const { revision } = versions.at(-1);
      versions.push(known.find((_, i) => known[i - 1]?.revision === revision) ?? await readKey(name, revision - 1));
    }
    return { versions };
  } catch (error) {
    if (error.type !== 'compacted') throw error;
    return { versions, isCompacted: true };
  }
}

/** Reloads after a change, but at most once a second, however hot the key is. */
function useHistory(name, at, wanted, reloads) {
  const [result, setResult] = useState({});
  const isStale = useRef();
  const known = useRef([]);
  useTask(signal => at || watch({ key64: toBase64Url(name) }, signal, () => isStale.current = true, () => isStale.current = true), []);
  useTask(signal => repeat(async round => {
    if (round > 0 && !isStale.current) return;
    isStale.current = false;
    const next = await readHistory(name, at, wanted, known.current).then(data => ({ data }), error => ({ error }));
    if (signal.aborted) return;
    known.current = next.data?.versions ?? [];
    setResult(next);
  }, 1000, signal), [wanted, reloads]);
  return result;
}

function download(name, bytes) {
  const href = URL.createObjectURL(new Blob([bytes], { type: 'application/octet-stream' }));
  Object.assign(document.createElement('a'), { href, download: showKey(name).split('/').pop() || 'value' }).click();
  URL.revokeObjectURL(href);
}

export function Key({ name, at, caller, onChange }) {
  const [wanted, setWanted] = useState(PAGE);
  const [reloads, setReloads] = useState(0);
  const [editing, setEditing] = useState(null);
  const [deleting, setDeleting] = useState(null);
  const [run, { busy, error }] = useAction();
  const result = useHistory(name, at, wanted, reloads);
  const current = result.data?.versions[0];
  const mayWrite = !at && caller.mayWrite(name);

  // Starting an edit also clears the error of an earlier deletion.
  const edit = ({ bytes, lease }) => run(() => setEditing({ base: current, bytes: bytes ?? new Uint8Array(), wasLeased: lease && !current.bytes }));
  const done = () => {
    setEditing(null);
    setDeleting(null);
    setReloads(count => count + 1);
    onChange();
  };
  const remove = () => run(() => writeKey(name, null, deleting).catch(failure => {
    if (failure.type !== 'condition-failed') throw failure;
    throw new Error('Not deleted: the key has changed since you pressed Delete. Check its new value.');
  }).finally(done));
  const actions = !current || editing ? null : deleting ? html`
    <button class="danger" disabled=${busy} onClick=${remove}>Delete version ${deleting.version}</button>
    <button onClick=${() => setDeleting(null)}>Cancel</button>` : html`
    ${mayWrite && html`<button class="primary" onClick=${() => edit(current)}>${current.bytes ? 'Edit' : 'Create'}</button>`}
    ${current.bytes && html`<button onClick=${() => download(name, current.bytes)}>Download</button>`}
    ${current.bytes && mayWrite && html`<button onClick=${() => setDeleting(current)}>Delete</button>`}`;
  return html`
    <${Card} title="Key" note=${current && !at && !mayWrite && 'You may only read it'} actions=${actions}>
      <h3 class="key">${showKey(name)}</h3>
      ${current?.bytes && html`<${Facts} ...${current} isPast=${at} />`}
      <${Failure} error=${error} />
      ${editing ? html`<${Editor} name=${name} ...${editing} onDone=${done} />` : html`
        <${Loaded} result=${result}>${() => current.bytes ? html`<${Value} bytes=${current.bytes} />` : html`
          <${Empty}>This key ${current.revision ? `${current.authorKind === 'lease-expiry' ? 'expired' : 'was deleted'} at revision ${current.revision}`
            : at ? 'did not exist' : 'does not exist'}.<//>`}
        <//>`}
    <//>
    ${current?.revision > 0 && html`
      <${History} ...${result.data} wanted=${wanted} onMore=${() => setWanted(wanted + PAGE)} onRestore=${!editing && mayWrite && edit} />`}`;
}

const Facts = ({ bytes, version, revision, created, lease, isPast, ...change }) => html`
  <dl class="facts">
    <div><dt>Value</dt><dd>${size(bytes.length)}${asText(bytes) === null && ', binary'}</dd></div>
    <div><dt>Version</dt><dd>${version}</dd></div>
    <div><dt>Modified</dt><dd>revision ${revision}</dd></div>
    <div><dt>Time</dt><dd><${When} ...${change} /></dd></div>
    <div><dt>Author</dt><dd><${Author} ...${change} /> <${Why} ...${change} /></dd></div>
    <div><dt>Created</dt><dd>revision ${created}</dd></div>
    ${lease && html`<div><dt>Lease</dt><dd><a href=${link('locks', { lease })}>${lease}</a></dd></div>`}
    ${lease && !isPast && html`<${Expiry} key=${lease} lease=${lease} />`}
  </dl>`;

function Expiry({ lease }) {
  const { data } = usePoll(() => read(`v1/leases/${lease}`), 1000);
  return data && html`<div><dt>Expires</dt><dd>in ${apiDuration(data.remaining)}, TTL ${apiDuration(data.ttl)}</dd></div>`;
}

function History({ versions, isCompacted, wanted, onMore, onRestore }) {
  const [showsDiffs, setShowsDiffs] = useState(true);
  return html`
    <${Card} title="History" note="Newest first" actions=${html`<button aria-pressed=${showsDiffs} onClick=${() => setShowsDiffs(!showsDiffs)}>Diffs</button>`}>
      <ol class="history">
        ${versions.slice(0, wanted).map(({ bytes, revision, version, ...change }, i) => revision > 0 && html`
          <li key=${revision}>
            <header>
              <b>Revision ${revision}</b>
              <${Badge} tone=${!bytes ? 'bad' : version === 1 ? 'good' : ''}>${!bytes ? 'deleted' : version === 1 ? 'created' : `version ${version}`}<//>
              <${Author} ...${change} /><${When} ...${change} /><${Why} ...${change} />
              ${bytes && i > 0 && onRestore && html`<button class="plain" onClick=${() => onRestore(versions[i])}>Restore…</button>`}
            </header>
            ${bytes && (showsDiffs && versions[i + 1]?.bytes ? html`<${Diff} before=${versions[i + 1].bytes} after=${bytes} />`
              : i > 0 ? html`<${Value} bytes=${bytes} />` : html`<p class="muted">The value above.</p>`)}
          </li>`)}
      </ol>
      <${DoubtNote} changes=${versions.slice(0, wanted)} />
      ${versions[wanted]?.revision > 0 ? html`<button onClick=${onMore}>Older versions</button>`
        : isCompacted && versions.at(-1).version !== 1 && html`<p class="muted">Older versions have been compacted.</p>`}
    <//>`;
}
