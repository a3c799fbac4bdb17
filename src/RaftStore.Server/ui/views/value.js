// Shows, compares and edits values.
import { diffArrays } from '../vendor/diff/diff/array.js';
import { html, useMemo, useState } from '../lib/preact.js';
import { readKey, writeKey } from '../lib/api.js';
import { asText, encode, hexDump, parseHex, parseKey, toHex } from '../lib/bytes.js';
import { size } from '../lib/format.js';
import { useAction } from '../lib/hooks.js';
import { Empty, Failure } from './components.js';

/** A browser takes too long to lay out more than this. */
const MAX_SHOWN_BYTES = 64 << 10;
const CONTEXT_CHARACTERS = 200;
const DIFF_TIMEOUT_MS = 100;

export function Value({ bytes }) {
  const shown = useMemo(() => asText(bytes)?.slice(0, MAX_SHOWN_BYTES) ?? hexDump(bytes.subarray(0, MAX_SHOWN_BYTES)), [bytes]);
  return bytes.length === 0 ? html`<${Empty}>The value is empty.<//>` : html`
    <pre class="value" tabindex="0">${shown}</pre>
    ${bytes.length > MAX_SHOWN_BYTES && html`<p class="muted">The value has ${size(bytes.length)}. Download it to see all of it.</p>`}`;
}

/** Compares text word by word, and binary values byte by byte. */
export function Diff({ before, after }) {
  const parts = useMemo(() => {
    const texts = [before, after].map(asText);
    const [old, now] = (texts.includes(null) ? [before, after].map(bytes => toHex(bytes).replaceAll('\n', ' ')) : texts)
      .map(text => text.match(/[\p{L}\p{N}_.-]+|[^]/gu) ?? []);
    return (diffArrays(old, now, { timeout: DIFF_TIMEOUT_MS }) ?? [{ removed: true, value: old }, { added: true, value: now }])
      .map(part => ({ ...part, text: part.value.join('') }));
  }, [before, after]);
  const shorten = (text, kept) => text.length > 3 * kept ? [text.slice(0, kept), html`<span class="gap"> ⋯ </span>`, text.slice(-kept)] : text;
  return !parts.some(part => part.added || part.removed) ? html`<p class="muted">The value is the same.</p>` : html`
    <pre class="value" tabindex="0">${parts.map(({ added, removed, text }) => added ? html`<ins>${shorten(text, MAX_SHOWN_BYTES / 8)}</ins>`
      : removed ? html`<del>${shorten(text, MAX_SHOWN_BYTES / 8)}</del>` : shorten(text, CONTEXT_CHARACTERS))}</pre>`;
}

/** A text area turns CR LF into LF, so a value with CR is edited in hexadecimal. */
function draftOf(bytes, wantsHex) {
  const text = wantsHex ? null : asText(bytes);
  return text === null || text.includes('\r') ? { isHex: true, text: toHex(bytes) } : { isHex: false, text };
}

/** Why a value is not JSON; null if it is. */
function findJsonError(bytes) {
  try {
    JSON.parse(new TextDecoder().decode(bytes));
    return null;
  } catch (error) {
    return error.message;
  }
}

/** True while the page shows an Editor. */
export const isEditing = () => document.querySelector('form.editor') !== null;

/** Edits `bytes`, and saves only if the key is still as in `base`. With `nameHint` instead of `name`, it also asks for the key. */
export function Editor({ name, nameHint, base, bytes, onDone }) {
  const [draft, setDraft] = useState(() => draftOf(bytes));
  const [newName, setNewName] = useState(nameHint);
  const [conflict, setConflict] = useState(null);
  const [run, { busy, error }] = useAction();
  const bytesOf = () => draft.isHex ? parseHex(draft.text) : encode(draft.text);
  const save = event => {
    event.preventDefault();
    run(async () => {
      const key = name ?? parseKey(newName);
      const mine = bytesOf();
      const replaced = conflict?.theirs ?? base;
      const wasJson = replaced.bytes && !findJsonError(replaced.bytes);
      const jsonError = wasJson && findJsonError(mine);
      if (jsonError && !draft.jsonError) {
        setDraft({ ...draft, jsonError });
        return;
      }
      try {
        await writeKey(key, mine, replaced);
        onDone(key);
      } catch (failure) {
        if (failure.type !== 'condition-failed' && failure.type !== 'lease-not-found') throw failure;
        setConflict({ theirs: await readKey(key), mine });
      }
    });
  };
  const toggleHex = () => run(() => {
    const next = draftOf(bytesOf(), !draft.isHex);
    if (next.isHex === draft.isHex) throw new Error('These bytes are not plain text. Edit them in hexadecimal.');
    setDraft(next);
  });
  const load = ({ target: { files: [file] } }) => file && run(async () => setDraft(draftOf(new Uint8Array(await file.arrayBuffer()))));
  const edit = event => setDraft({ isHex: draft.isHex, text: event.target.value });
  const rename = event => {
    setNewName(event.target.value);
    setConflict(null);
  };
  return html`
    <form class="stack editor" onSubmit=${save}>
      ${name == null && html`<label>Key<input class="key" required spellcheck=${false} value=${newName} onInput=${rename} /></label>`}
      <textarea aria-label="Value" rows="10" spellcheck=${false} value=${draft.text} onInput=${edit} />
      ${conflict && html`<${Conflict} ...${conflict} />`}
      ${draft.jsonError && html`<p class="notice warn" role="alert"><b>Not saved.</b> The value was valid JSON, and yours is not. ${draft.jsonError}</p>`}
      <${Failure} error=${error} />
      <div class="actions">
        <button class=${conflict || draft.jsonError ? 'danger' : 'primary'} disabled=${busy}>
          ${conflict ? 'Overwrite' : 'Save'}${draft.jsonError && ' anyway'}
        </button>
        <button type="button" onClick=${() => onDone()}>Cancel</button>
        <button type="button" aria-pressed=${draft.isHex} onClick=${toggleHex}>Hex</button>
        <input type="file" aria-label="Load a file" onChange=${load} />
      </div>
    </form>`;
}

const Conflict = ({ theirs, mine }) => html`
  <p class="notice warn" role="alert">
    <b>Not saved.</b> ${theirs.bytes ? `Somebody else wrote this key at revision ${theirs.revision}. Overwriting would change their value like this:`
      : 'Somebody else deleted this key. Overwriting creates it again.'}
  </p>
  ${theirs.bytes && html`<${Diff} before=${theirs.bytes} after=${mine} />`}`;
