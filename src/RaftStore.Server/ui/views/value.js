// Shows and compares values.
import { diffArrays } from '../vendor/diff/diff/array.js';
import { html, useMemo } from '../lib/preact.js';
import { asText, hexDump, toHex } from '../lib/bytes.js';
import { size } from '../lib/format.js';
import { Empty } from './components.js';

/** A browser takes too long to lay out more than this. */
const MAX_SHOWN_BYTES = 64 << 10;
const CONTEXT_CHARACTERS = 80;

/** A comparison takes time in proportion to the square of its differences. With more than this many, the texts count as replaced. */
const MAX_DIFFERENCES = 1000;

export function Value({ bytes }) {
  const shown = useMemo(() => asText(bytes)?.slice(0, MAX_SHOWN_BYTES) ?? hexDump(bytes.subarray(0, MAX_SHOWN_BYTES)), [bytes]);
  return bytes.length === 0 ? html`<${Empty}>The value is empty.<//>` : html`
    <pre class="value" tabindex="0">${shown}</pre>
    ${bytes.length > MAX_SHOWN_BYTES && html`<p class="muted">The value has ${size(bytes.length)}. Download it to see all of it.</p>`}`;
}

function compare(old, now, token) {
  const parts = diffArrays(old.match(token) ?? [], now.match(token) ?? [], { maxEditLength: MAX_DIFFERENCES });
  return parts?.map(part => ({ ...part, text: part.value.join('') })) ?? [{ removed: true, text: old }, { added: true, text: now }];
}

/** Compares the lines, and then the words of the lines that were replaced. */
function compareTexts(old, now) {
  const lines = compare(old, now, /[^\n]*\n|[^\n]+/g);
  return lines.flatMap((part, i) => {
    if (part.removed && lines[i + 1]?.added) return compare(part.text, lines[i + 1].text, /[\p{L}\p{N}_.-]+|[^]/gu);
    return part.added && lines[i - 1]?.removed ? [] : part;
  });
}

/** Compares text word by word, and binary values byte by byte. */
export function Diff({ before, after }) {
  const parts = useMemo(() => {
    const texts = [before, after].map(asText);
    return compareTexts(...texts.includes(null) ? [before, after].map(bytes => toHex(bytes).replaceAll('\n', ' ')) : texts);
  }, [before, after]);
  const kept = MAX_SHOWN_BYTES / 8;
  const changes = parts.filter(part => part.added || part.removed);
  const shorten = (text, length) => text.length > 3 * length ? [text.slice(0, length), html`<span class="gap"> ⋯ </span>`, text.slice(-length)] : text;
  const showChange = text => shorten(text.replaceAll('\r', '␍'), kept);
  return changes.length === 0 ? html`<p class="muted">The value is the same.</p>` : html`
    ${changes.some(part => part.text.length > 3 * kept) && html`
      <p class="notice warn"><b>The values differ too much to show every change.</b> Download them to compare.</p>`}
    <pre class="value" tabindex="0">${parts.map(({ added, removed, text }) => added ? html`<ins>${showChange(text)}</ins>`
      : removed ? html`<del>${showChange(text)}</del>` : shorten(text, CONTEXT_CHARACTERS))}</pre>`;
}
