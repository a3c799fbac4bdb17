// The end of each member's Raft log. Entries with the same index stand below each other, so that diverging logs show at a glance.
import { html, useRef } from '../lib/preact.js';
import { get } from '../lib/api.js';
import { usePoll } from '../lib/hooks.js';
import { colorOf } from '../lib/model.js';
import { Card, MemberName, NeedsMetrics } from './components.js';

const COLUMNS = 12;

export const Logs = ({ model: { members, caller }, monitor }) => html`
  <${Card} title="Logs" note="Index and term of the last entries. Dashed: not known to be committed">
    <${NeedsMetrics} caller=${caller}><${Rows} members=${members} monitor=${monitor} /><//>
  <//>`;

/** Where the columns end while some log has diverged, so that later entries do not push that out of view; otherwise undefined. */
function findDivergence(logs) {
  const term = Math.max(...logs.map(log => log.term));
  const first = logs.filter(log => log.term < term).flatMap(log => log.entries).find(entry => !entry.committed);
  return first && first.index + COLUMNS / 2;
}

function Rows({ members, monitor }) {
  const ids = members.filter(member => member.status?.role).map(member => member.id);
  const through = useRef();
  const ask = async id => [id, await get(monitor.pathOf(id, 'v1/log'), { through: through.current }).catch(() => null)];
  const { data: logs = [] } = usePoll(() => Promise.all(ids.map(ask)), 400, [ids.join()]);
  through.current = findDivergence(logs.flatMap(([, log]) => log ?? []));
  const end = Math.max(COLUMNS, ...logs.map(([, log]) => log?.entries.at(-1)?.index ?? 0));
  const row = member => {
    const log = member.status && new Map(logs).get(member.id);
    return html`
      <li aria-label="Log of ${member.name}">
        <div><${MemberName} ...${member} /><span class="muted">${log && `${log.role === 'learner' ? member.role : log.role}, term ${log.term}`}</span></div>
        ${log ? html`<${Entries} ...${log} start=${end - COLUMNS} />` : html`<span class="muted">unknown</span>`}
      </li>`;
  };
  return html`<ul class="logs" tabindex="0">${members.map(row)}</ul>`;
}

/** The columns begin after the index `start`. A log that ends before them shows its own end instead. */
function Entries({ entries, lastIndex, start }) {
  const isAligned = entries.at(-1)?.index > start;
  return html`
    <ol>
      ${(isAligned ? entries.filter(entry => entry.index > start) : entries.slice(-COLUMNS / 2)).map(({ index, term, committed }) => html`
        <li class=${committed ? null : 'uncommitted'} style=${{ '--tone': colorOf(term), gridColumn: isAligned ? index - start : null }}
          title="Entry ${index} of term ${term}, ${committed ? 'committed' : 'not known to be committed'}">
          <b>${index < 10_000 ? index : `…${String(index).slice(-3)}`}</b>t${term}
        </li>`)}
      ${!isAligned && html`<li class="remark">not aligned: far behind</li>`}
      ${lastIndex > entries.at(-1)?.index && html`<li class="remark">continues to entry ${lastIndex}</li>`}
    </ol>`;
}
