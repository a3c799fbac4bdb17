// Folds many revisions into one row, so that heartbeats and imports do not bury an edit.

/** A few edits by hand each keep their row. */
const MAX_UNFOLDED = 3;

/** Keys without a folder have nothing in common, so only a flood of them is folded. */
const MAX_UNFOLDED_AT_TOP = 50;

/** Writes below a folder with at most this many entries get a row for each entry. */
const MAX_ENTRIES = 5;

/** A longer pause ends a run of changes. */
const MAX_RUN_PAUSE_MS = 10_000;

/** Among thousands of writes per second, the deletion of a prefix would leave the feed at once. So it gets a list of its own. */
export const LARGE_DELETION_KEYS = 10;

export const nameOf = ({ changes: [first], commonPrefix }) => atob(commonPrefix ?? first.key);
export const sum = (revisions, field) => revisions.reduce((total, one) => total + one[field], 0);

/** The same for revisions whose rows would differ only in number and time. */
const likenessOf = ({ changes: [first], commonPrefix, puts, deletes, authorKind, author, message, undid, revertedTo }) =>
  [first.type, first.key, commonPrefix, puts, deletes, authorKind, author, undid, revertedTo, message].join();

/** Up to the first separator; empty for a name without one. */
const topOf = revision => nameOf(revision).match(/^\/?[^/:]+[/:]/)?.[0] ?? '';

/** Divides a row of writes by their folders, so that an edit of a setting does not join the heartbeats of another folder. */
function divide(row, revisions, folder, rows) {
  const entries = Map.groupBy(revisions, one => nameOf(one).slice(folder.length).match(/^[^/:]*[/:]?/)[0]);
  for (const [entry, part] of entries.size > MAX_ENTRIES ? [['', revisions]] : entries) {
    if (/[/:]$/.test(entry)) divide(row, part, folder + entry, rows);
    else part.forEach(one => rows.set(one, `${row} ${folder}${entry}`));
  }
}

/** Names the row of each revision. Below one top-level prefix, the repeated writes belong together, and so does one author's run of writes or of deletions.
 * Other changes may lie between. `repeats` collects the likenesses that have repeated, because a list that is cut to its rows may no longer show that. */
export function foldedRowsOf(revisions, repeats) {
  for (const [likeness, alike] of Map.groupBy(revisions, likenessOf)) {
    if (alike.length > MAX_UNFOLDED) repeats.add(likeness);
  }

  const latest = new Map();
  const runs = revisions.map(one => {
    // A heartbeat would make an endless run, which would hide the edits beside it.
    if (one.deletes === 0 && repeats.has(likenessOf(one))) return { row: `repeats ${topOf(one)}`, length: Infinity };
    const writer = [one.authorKind, one.author, topOf(one), one.undid, one.revertedTo, one.message].join();

    // The writes before and after a deletion are two stories.
    const isDeletion = one.deletes > 0;
    if (isDeletion) latest.delete(`false ${writer}`);
    if (one.deletes >= LARGE_DELETION_KEYS) return null;
    const time = Date.parse(one.time);
    const id = `${isDeletion} ${writer}`;
    const run = latest.get(id)?.time - time <= MAX_RUN_PAUSE_MS ? latest.get(id) : { row: one.revision, length: 0 };
    latest.set(id, Object.assign(run, { time, length: run.length + 1 }));
    return run;
  });
  const isFolded = (one, i) => runs[i]?.length > (one.deletes > 0 || topOf(one) ? MAX_UNFOLDED : MAX_UNFOLDED_AT_TOP);
  const rows = new Map(revisions.map((one, i) => [one, isFolded(one, i) ? runs[i].row : likenessOf(one)]));
  const writes = revisions.filter((one, i) => one.deletes === 0 && isFolded(one, i));
  for (const [row, folded] of Map.groupBy(writes, one => rows.get(one))) divide(row, folded, '', rows);
  return [...rows.values()];
}

/** Like foldedRowsOf, but only for the runs that add up to a large deletion. Every other revision gets the row null, which is not shown. */
export function deletionRunsOf(revisions, repeats) {
  const rows = foldedRowsOf(revisions, repeats);
  const groups = [...Map.groupBy(revisions, (_, i) => rows[i])];
  const large = new Set(groups.filter(([row, run]) => Number.isInteger(row) && sum(run, 'deletes') >= LARGE_DELETION_KEYS).map(([row]) => row));
  return rows.map(row => large.has(row) ? row : null);
}

/** Makes one row of many revisions: a run if they differ, and otherwise the newest with the number of its repeats. */
function summarize([row, group]) {
  if (row === null) return [];
  if (group.length <= MAX_UNFOLDED) return group;
  const areAlike = group.every(one => likenessOf(one) === likenessOf(group[0]));
  return areAlike ? { ...group[0], repeats: group.length - 1 } : { ...group[0], run: group };
}

export const fold = (revisions, rows) => [...Map.groupBy(revisions, (_, i) => rows[i])].flatMap(summarize).sort((a, b) => b.revision - a.revision);
