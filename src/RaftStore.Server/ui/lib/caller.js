// What the person at the dashboard may do. The nodes enforce it; the pages only offer nothing that would be refused.

/** A range is { start, end }, as binary strings. Its end is exclusive, and undefined if there is none. */
const decodeRange = ({ start, end }) => ({ start: atob(start), end: end && atob(end) });

export function rangeOf(prefix) {
  const stem = prefix.replace(/\xff+$/, '');
  return { start: prefix, end: stem ? stem.slice(0, -1) + String.fromCharCode(stem.charCodeAt(stem.length - 1) + 1) : undefined };
}

/** The parts of some ranges that lie below a prefix. */
function within(ranges, prefix) {
  const outer = rangeOf(prefix);
  return ranges
    .map(({ start, end }) => ({ start: start > prefix ? start : prefix, end: end === undefined || outer.end < end ? outer.end : end }))
    .filter(({ start, end }) => !(start >= end));
}

export function describeCaller({ name, admin, ...keys }) {
  const readable = keys.readable.map(decodeRange);
  const writable = keys.writable.map(decodeRange);
  return {
    name,
    may: permission => admin.includes(permission),
    readsAll: readable.some(({ start, end }) => start === '' && end === undefined),
    readableBelow: prefix => within(readable, prefix),
    mayWrite: key => writable.some(({ start, end }) => start <= key && !(key >= end)),
    mayWriteBelow: prefix => within(writable, prefix).length > 0,
  };
}
