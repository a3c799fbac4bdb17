// The text in the editor, and the bytes that it stands for.
import { asText, encode, parseHex, toHex } from './bytes.js';

/** A text area has only LF, so the draft remembers the line end. A value that mixes line ends can be edited only in hexadecimal. */
export function draftOf(bytes, wantsHex) {
  const text = wantsHex ? null : asText(bytes);
  const lineEnd = text?.includes('\r') ? '\r\n' : '\n';
  const lines = text?.split(lineEnd);
  return !lines || lines.some(line => /[\r\n]/.test(line)) ? { isHex: true, text: toHex(bytes) } : { isHex: false, text: lines.join('\n'), lineEnd };
}

export const bytesOf = ({ isHex, text, lineEnd }) => isHex ? parseHex(text) : encode(text.replaceAll('\n', lineEnd));
export const areEqual = (one, other) => one.length === other.length && one.every((byte, i) => byte === other[i]);

function parseJson(bytes) {
  try {
    return { value: JSON.parse(new TextDecoder().decode(bytes)) };
  } catch (error) {
    return { error: error.message };
  }
}

/** Why an edit breaks a JSON object or array; undefined if it does not. A bare number or string is JSON only by accident. */
export const findJsonError = (before, after) => before && parseJson(before).value instanceof Object ? parseJson(after).error : undefined;
