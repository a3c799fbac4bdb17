import { html } from '../lib/preact.js';
import { dotColorOf } from '../lib/model.js';

export const Card = ({ title, note, actions, children }) => html`
  <section class="card" aria-label=${title}>
    <header><h2>${title}</h2>${note && html`<span class="muted">${note}</span>`}<div class="actions">${actions}</div></header>
    ${children}
  </section>`;

export const Tile = ({ label, value, tone, children }) => html`
  <section class="card tile" aria-label=${label}>
    <h2>${label}</h2>
    <strong class=${tone}>${value}</strong>
    <div class="muted">${children}</div>
  </section>`;

export const Badge = ({ tone, children }) => html`<span class="badge ${tone}">${children}</span>`;
export const Empty = ({ children }) => html`<p class="empty">${children}</p>`;
export const MemberName = member => html`<span class="member"><i style=${{ background: dotColorOf(member) }} />${member.name}</span>`;

export const Failure = ({ error }) => error && html`
  <p class="notice bad" role="alert">${error.message}${error.outcome === 'unknown' && ' The change may have been applied. Check before you retry.'}</p>`;

/** Shows the result of usePoll. The child is a function of the data. */
export const Loaded = ({ result: { data, error }, children }) => error ? html`<${Empty}>${error.message}<//>`
  : data ? children(data) : html`<${Empty}>Loading…<//>`;

/** Moves between the pages of a list. `cursors` lead to the current page, and `next` to the one after it. */
export const Pager = ({ cursors, next, onChange, what }) => (next || cursors.length > 0) && html`
  <div class="actions">
    <button disabled=${cursors.length === 0} onClick=${() => onChange(cursors.slice(0, -1))}>Previous${what}</button>
    <button disabled=${!next || next === cursors.at(-1)} onClick=${() => onChange([...cursors, next])}>Next${what}</button>
    <span class="muted">Page ${cursors.length + 1}</span>
  </div>`;

/** A column whose name begins with # holds numbers. Each row is a list of cells. */
export function Table({ columns, rows, empty }) {
  const classes = columns.map(name => name.startsWith('#') ? 'number' : null);
  return rows.length === 0 ? html`<${Empty}>${empty}<//>` : html`
    <div class="scroll" tabindex="0">
      <table>
        <thead><tr>${columns.map((name, i) => html`<th class=${classes[i]}>${name.replace('#', '')}</th>`)}</tr></thead>
        <tbody>${rows.map(row => html`<tr>${row.map((cell, i) => html`<td class=${classes[i]}>${cell}</td>`)}</tr>`)}</tbody>
      </table>
    </div>`;
}

/** A ranking. Each row is { label, note, value, text }, and its bar shows the value as a share of `max`. */
export const Bars = ({ rows, max, empty }) => rows.length === 0 ? html`<${Empty}>${empty}<//>` : html`
  <ol class="bars">
    ${rows.map(row => html`
      <li>
        <span class="label">${row.label}</span><span class="muted">${row.note}</span><b>${row.text}</b>
        <span class="bar"><i style=${{ width: `${100 * row.value / (max ?? rows[0].value)}%` }} /></span>
      </li>`)}
  </ol>`;

const Alarm = ({ check, isError, message, advice, reporters }) => html`
  <p class="notice ${isError ? 'bad' : 'warn'}" data-check=${check}><b>${reporters && `${reporters}: `}${message}</b> ${advice}</p>`;

/** The gravest come first. Those beyond `limit` are folded. */
export const Alarms = ({ findings, limit = Infinity }) => html`
  <div class="alarms" role="region" aria-label="Alarms">
    ${findings.slice(0, limit).map(Alarm)}
    ${findings.length > limit && html`<details><summary>${findings.length - limit} more</summary>${findings.slice(limit).map(Alarm)}</details>`}
  </div>`;

/** Shows the child only to those who may see it, so that an empty list never stands for a forbidden one. */
export const NeedsMetrics = ({ caller, children }) => caller.may('metrics') ? children : html`<${Empty}>This needs the permission 'metrics'.<//>`;
