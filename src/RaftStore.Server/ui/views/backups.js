import { html } from '../lib/preact.js';
import { get } from '../lib/api.js';
import { ago, duration, size, time } from '../lib/format.js';
import { usePoll } from '../lib/hooks.js';
import { Alarms, Card, Empty, Loaded, Table, Tile } from './components.js';

export function Backups({ model: { findings, own } }) {
  const result = usePoll(() => get('v1/backups'), 3000);
  const { data } = result;
  const backups = data?.backups ?? [];
  return html`
    ${findings.length > 0 ? html`<${Alarms} findings=${findings} />` : html`<p class="notice good"><b>No alarms.</b> Nothing needs your attention.</p>`}
    ${data?.target && html`
      <div class="grid three">
        <${Tile} label="Last backup" value=${data.lastSuccess ? ago(data.lastSuccess) : 'None yet'} tone=${data.lastError && 'bad'}>
          ${data.lastError ? 'The last attempt failed' : data.lastSuccess && time(data.lastSuccess)}
        <//>
        <${Tile} label="Schedule" value="Every ${duration(data.intervalMs)}"><span class="key">${data.target}</span><//>
        <${Tile} label="Archived up to" value=${data.archivedRevision ? `Revision ${data.archivedRevision}` : 'Nothing yet'}>
          The store is at revision ${own.revision}
        <//>
      </div>`}
    <${Card} title="Backups">
      <${Loaded} result=${result}>${({ target }) => target ? html`
        <${Table} columns=${['Name', 'Time', '#Age', '#Revision', '#Size']} empty="No backup could be confirmed."
          rows=${backups.map(one => [html`<span class="key">${one.name}</span>`, time(one.time), ago(one.time), one.revision, size(one.bytes)])} />`
        : html`<${Empty}>Automatic backups are off. To turn them on, start the nodes with <code>--backup-to</code>.<//>`}
      <//>
    <//>`;
}
