// Keys and values are bytes. A key is kept as a "binary string" with one character per byte, so that it can be compared and sliced.
const utf8 = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true });
const hex = byte => byte.toString(16).padStart(2, '0');
const escapeBytes = bytes => Array.from(bytes, byte => `\\x${hex(byte)}`).join('');

export const encode = text => new TextEncoder().encode(text);
export const toBase64Url = key => btoa(key).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');
export const toHex = bytes => Array.from(bytes, (byte, i) => hex(byte) + (i % 16 === 15 ? '\n' : ' ')).join('').trimEnd();

function decode(bytes) {
  try {
    return utf8.decode(bytes);
  } catch {
    return null;
  }
}

/** A value as text; null if it is binary. */
export function asText(bytes) {
  const text = decode(bytes);
  return text === null || /[\0-\x08\x0b\x0c\x0e-\x1f\x7f]/.test(text) ? null : text;
}

/** A key as text that parseKey reads back. Bytes that are invisible or not UTF-8 become \xNN, so that one key cannot pass for another.
 * A backslash stays as it is, unless it would begin such an escape. */
export function showKey(key) {
  const plain = key.replace(/\\(?=x[0-9a-fA-F]{2})/g, '\\x5c');
  const text = decode(Uint8Array.from(plain, character => character.charCodeAt(0)));
  return text === null
    ? plain.replace(/[^ -~]/g, character => escapeBytes([character.charCodeAt(0)]))
    : text.replace(/(?! )[\p{C}\p{Z}]/gu, character => escapeBytes(encode(character)));
}

/** Cuts a name after its last separator. */
export const folderOf = name => name.slice(0, Math.max(name.lastIndexOf('/'), name.lastIndexOf(':')) + 1);

/** The longest folder that holds all of these names. */
export function commonFolder(names) {
  let folder = folderOf(names[0] ?? '');
  for (const name of names) {
    while (!name.startsWith(folder)) folder = folderOf(folder.slice(0, -1));
  }
  return folder;
}

/** A name that a client chose, escaped like a key. */
export const showName = name => showKey(String.fromCharCode(...encode(name)));

export const fromBase64 = text => Uint8Array.from(atob(text), character => character.charCodeAt(0));

export const parseKey = text => text.replace(/\\x([0-9a-fA-F]{2})|[^\0-\x7f]/gu,
  (character, digits) => String.fromCharCode(...digits ? [parseInt(digits, 16)] : encode(character)));

export function parseHex(text) {
  const digits = text.replace(/\s/g, '');
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) throw new Error('Write each byte as two hexadecimal digits, such as 00 ff 7a.');
  return Uint8Array.from(digits.match(/../g) ?? [], pair => parseInt(pair, 16));
}

/** Offsets, bytes and printable characters, 16 bytes per line. */
export function hexDump(bytes) {
  return Array.from({ length: Math.ceil(bytes.length / 16) }, (_, line) => {
    const row = bytes.subarray(16 * line, 16 * line + 16);
    const printable = String.fromCharCode(...row).replace(/[^ -~]/g, '.');
    return `${(16 * line).toString(16).padStart(6, '0')}  ${toHex(row).padEnd(47)}  ${printable}`;
  }).join('\n');
}
