// Edits a value. It saves only if the key has not changed meanwhile, and keeps the text whatever happens.
import { html, useEffect, useMemo, useRef, useState } from '../lib/preact.js';
import { readKey, writeKey } from '../lib/api.js';
import { encode, parseKey } from '../lib/bytes.js';
import { areEqual, bytesOf, draftOf, findJsonError } from '../lib/draft.js';
import { mayLeave, useAction } from '../lib/hooks.js';
import { Failure } from './components.js';
import { Author } from './history.js';
import { Diff } from './value.js';

export const isEditing = () => document.querySelector('form.editor') !== null;

/** Edits `bytes`, and saves only if the key is still as in `base`. With `nameHint` instead of `name`, it also asks for the key.
 * `wasLeased` says that the bytes are from a version that had a lease. */
export function Editor({ name, nameHint, base, bytes, wasLeased, onDone }) {
  const [initial] = useState(() => draftOf(bytes));
  const [draft, setDraft] = useState(initial);

  // An empty expiry must be chosen before a save. So a key never becomes permanent, or begins to expire, by default.
  const initialExpiry = base.lease ? 'lease' : wasLeased ? '' : 'never';
  const [fields, setFields] = useState({ key: nameHint, expiry: initialExpiry, ttl: '', message: '' });
  const { expiry } = fields;
  const [theirs, setTheirs] = useState(null);
  const [run, { busy, error }] = useAction();
  const form = useRef();
  const unconfirmed = useRef([]);
  useEffect(() => {
    form.current.querySelector('input, textarea').focus({ preventScroll: true });
  }, []);
  useEffect(() => void form.current.scrollIntoView({ block: 'nearest' }), [theirs]);

  const replaced = theirs ?? base;
  const finish = key => {
    delete form.current?.dataset.unsaved;
    onDone(key);
  };
  const write = async (key, mine) => {
    try {
      const ttl = expiry === 'ttl' ? fields.ttl.replace(/(\d+)d/, (_, days) => `${24 * days}h`) : null;
      await writeKey(key, mine, replaced, { lease: expiry === 'lease' ? replaced.lease : null, ttl, message: fields.message });
      finish(key);
    } catch (failure) {
      if (failure.outcome === 'unknown') unconfirmed.current.push(mine);
      if (failure.type !== 'condition-failed' && failure.type !== 'lease-not-found') throw failure;
      const found = await readKey(key);
      const isMine = found.bytes && unconfirmed.current.some(sent => areEqual(sent, found.bytes));
      setTheirs({ ...found, isMine });
      if (expiry !== 'ttl' && Boolean(found.lease) !== Boolean(replaced.lease)) setFields({ ...fields, expiry: '' });
    }
  };
  const save = event => {
    event.preventDefault();
    run(() => {
      const mine = bytesOf(draft);
      const jsonError = !draft.jsonError && findJsonError(replaced.bytes, mine);
      return jsonError ? setDraft({ ...draft, jsonError }) : write(name ?? parseKey(fields.key), mine);
    });
  };
  const toggleHex = () => run(() => {
    const next = draftOf(bytesOf(draft), !draft.isHex);
    if (next.isHex === draft.isHex) throw new Error('These bytes are not plain text with one kind of line end. Edit them in hexadecimal.');
    setDraft(next);
  });
  const load = ({ target: { files: [file] } }) => file && mayLeave() && run(async () => setDraft(draftOf(new Uint8Array(await file.arrayBuffer()))));
  const revise = change => setDraft(last => ({ ...last, ...change, jsonError: null }));

  // The text area drops the CR of pasted lines. They decide the line end, unless other lines stay.
  const paste = event => {
    const { value, selectionStart, selectionEnd } = event.target;
    const pasted = event.clipboardData.getData('text/plain');
    const next = draftOf(encode(value.slice(0, selectionStart) + pasted + value.slice(selectionEnd)));
    if (draft.isHex || !/[\r\n]/.test(pasted) || (value.slice(0, selectionStart) + value.slice(selectionEnd)).includes('\n')) return;
    if (next.isHex) event.preventDefault();
    revise(next.isHex ? next : { lineEnd: next.lineEnd });
  };
  const field = id => ({
    name: id,
    value: fields[id],
    onInput: ({ target }) => {
      setFields({ ...fields, [id]: target.value, ...id === 'key' && theirs && { expiry: initialExpiry } });
      if (id === 'key') setTheirs(null);
    },
  });
  const toValue = event => {
    if (event.key !== 'Enter') return;
    event.preventDefault();
    form.current.elements.text.focus();
  };
  const isUnsaved = draft.text !== initial.text || draft.lineEnd !== initial.lineEnd || expiry !== initialExpiry || fields.message !== '';
  return html`
    <form class="editor" ref=${form} data-unsaved=${isUnsaved || null} onSubmit=${save}>
      <fieldset class="stack" disabled=${busy}>
        ${name == null && html`
          <label>Key<input class="key" required spellcheck=${false} ...${field('key')} onKeyDown=${toValue} /></label>
          <p class="muted">${'\\xNN is one byte, and \\x5c a backslash. Every other character stands for itself.'}</p>`}
        <textarea name="text" aria-label="Value" rows="8" spellcheck=${false} value=${draft.text} onPaste=${paste}
          onInput=${({ target }) => revise({ text: target.value })} />
        ${theirs && html`<${Conflict} theirs=${theirs} isNew=${!base.bytes} draft=${draft} />`}
        ${draft.jsonError && html`<p class="notice warn" role="alert"><b>Not saved.</b> The value was valid JSON, and yours is not. ${draft.jsonError}</p>`}
        <div class="fields">
          <label>Expires
            <select required ...${field('expiry')}>
              ${expiry === '' && html`<option value="">Choose: the lease has ${replaced.bytes ? 'changed' : 'ended'}</option>`}
              ${replaced.lease && html`<option value="lease">With its lease</option>`}
              <option value="never">Never</option>
              <option value="ttl">After a TTL</option>
            </select>
          </label>
          ${expiry === 'ttl' && html`<label>TTL<input required placeholder="30s, 10m or 7d" ...${field('ttl')} /></label>`}
          <label>Message<input placeholder="Why, for the history" ...${field('message')} /></label>
        </div>
        <${Failure} error=${error} />
        <div class="actions">
          <button class=${theirs || draft.jsonError ? 'danger' : 'primary'}>${theirs ? 'Overwrite' : 'Save'}${draft.jsonError && ' anyway'}</button>
          <button type="button" onClick=${() => finish()}>${theirs?.isMine ? 'Close' : 'Cancel'}</button>
          <button type="button" aria-pressed=${draft.isHex} onClick=${toggleHex}>Hex</button>
          ${!draft.isHex && html`
            <select aria-label="Line ends" value=${draft.lineEnd} onInput=${({ target }) => revise({ lineEnd: target.value })}>
              <option value=${'\n'}>LF</option>
              <option value=${'\r\n'}>CR LF</option>
            </select>`}
          <input type="file" aria-label="Load a file" onChange=${load} />
        </div>
      </fieldset>
    </form>`;
}

/** Says what has happened to the key, and compares it with the text as it is now. */
function Conflict({ theirs, isNew, draft }) {
  const mine = useMemo(() => {
    try {
      return bytesOf(draft);
    } catch {
      return null;
    }
  }, [draft]);
  let cause = html`<b>Not saved.</b> <${Author} ...${theirs} /> ${theirs.bytes ? 'wrote' : 'deleted'} this key at revision ${theirs.revision}.`;
  if (theirs.isMine) cause = html`<b>Your earlier save was applied</b> at revision ${theirs.revision}, although its response was lost.`;
  else if (theirs.authorKind === 'lease-expiry') cause = html`<b>Not saved.</b> This key has expired.`;
  else if (isNew && theirs.bytes) cause = html`<b>Not saved.</b> This key exists already.`;
  return html`
    <p class="notice warn" role="alert">${cause} ${theirs.bytes ? 'Overwriting would change its value like this:' : 'Overwriting creates it again.'}</p>
    ${theirs.bytes && mine && html`<${Diff} before=${theirs.bytes} after=${mine} />`}`;
}
