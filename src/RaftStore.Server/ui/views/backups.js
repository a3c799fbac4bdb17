import { html } from '../lib/preact.js';
import { ago, duration, size, time } from '../lib/format.js';
import { repeat, useTask } from '../lib/hooks.js';
import { Alarms, Card, Empty, Loaded, Table, Tile } from './components.js';

export function Backups({ model: { alarms }, monitor }) {
  useTask(signal => repeat(() => monitor.pollBackups(), 5000, signal), []);
  const { data } = monitor.backups;
  const backups = data?.backups ?? [];
  return html`
    ${alarms.length > 0 ? html`<${Alarms} alarms=${alarms} />` : html`<p class="notice good"><b>No alarms.</b> Nothing needs your attention.</p>`}
    ${data?.target && html`
      <div class="grid three">
        <${Tile} label="Last backup" value=${data.lastSuccess ? ago(data.lastSuccess) : 'None yet'} tone=${data.lastError && 'bad'}>
          ${data.lastError ? 'The last attempt failed' : data.lastSuccess && time(data.lastSuccess)}
        <//>
        <${Tile} label="Schedule" value="Every ${duration(data.intervalMs)}"><span class="key">${data.target}</span><//>
        <${Tile} label="Archived up to" value=${data.archivedRevision ? `Revision ${data.archivedRevision}` : 'Nothing yet'}>
          The store is at revision ${monitor.self.revision}
        <//>
      </div>`}
    <${Card} title="Backups">
      <${Loaded} result=${monitor.backups}>${({ target }) => target ? html`
        <${Table} columns=${['Name', 'Time', '#Age', '#Revision', '#Size']} empty="No backup could be confirmed."
          rows=${backups.map(one => [html`<span class="key">${one.name}</span>`, time(one.time), ago(one.time), one.revision, size(one.bytes)])} />`
        : html`<${Empty}>Automatic backups are off. To turn them on, start the nodes with <code>--backup-to</code>.<//>`}
      <//>
    <//>`;
}
