// The end of each member's Raft log. Entries with the same index stand below each other, so that diverging logs show at a glance.
import { html } from '../lib/preact.js';
import { get } from '../lib/api.js';
import { usePoll } from '../lib/hooks.js';
import { colorOf } from '../lib/model.js';
import { Card, MemberName, NeedsMetrics } from './components.js';

const COLUMNS = 12;

export const Logs = ({ model: { members, caller }, monitor }) => html`
  <${Card} title="Logs" note="Index and term of the last entries. Dashed: not known to be committed">
    <${NeedsMetrics} caller=${caller}><${Rows} members=${members} monitor=${monitor} /><//>
  <//>`;

function Rows({ members, monitor }) {
  const ids = members.filter(member => member.status?.role).map(member => member.id);
  const ask = async id => [id, await get(monitor.pathOf(id, 'v1/log')).catch(() => null)];
  const { data: logs = [] } = usePoll(() => Promise.all(ids.map(ask)), 400, [ids.join()]);
  const end = Math.max(COLUMNS, ...logs.map(([, log]) => log?.entries.at(-1)?.index ?? 0));
  const row = member => {
    const log = member.status && new Map(logs).get(member.id);
    return html`
      <li aria-label="Log of ${member.name}">
        <div><${MemberName} ...${member} /><span class="muted">${log && `${log.role}, term ${log.term}`}</span></div>
        ${log ? html`<${Entries} entries=${log.entries} start=${end - COLUMNS} />` : html`<span class="muted">unknown</span>`}
      </li>`;
  };
  return html`<ul class="logs" tabindex="0">${members.map(row)}</ul>`;
}

/** The columns begin after the index `start`. A log that ends before them shows its own end instead. */
function Entries({ entries, start }) {
  const isAligned = entries.at(-1)?.index > start;
  return html`
    <ol>
      ${entries.filter(entry => !isAligned || entry.index > start).map(({ index, term, committed }) => html`
        <li class=${committed ? null : 'uncommitted'} style=${{ '--tone': colorOf(term), gridColumn: isAligned ? index - start : null }}
          title="Entry ${index} of term ${term}, ${committed ? 'committed' : 'not known to be committed'}">
          <b>${index < 10_000 ? index : `…${String(index).slice(-3)}`}</b>t${term}
        </li>`)}
    </ol>`;
}
