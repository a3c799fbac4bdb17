import { html } from '../lib/preact.js';
import { get } from '../lib/api.js';
import { count, duration, latency, number, size, time } from '../lib/format.js';
import { usePoll } from '../lib/hooks.js';
import { Alarms, Badge, Card, MemberName, Table, Tile } from './components.js';
import { Logs } from './logs.js';
import { Plot, PLOTS } from './plots.js';
import { Timeline } from './timeline.js';
import { Topology } from './topology.js';
import { LargestPrefixes, Traffic } from './usage.js';

export function Overview(props) {
  const { model } = props;
  const maySee = model.caller.may('metrics');
  const events = usePoll(async () => maySee && (await get('ui/api/events')).events.map(event => ({ ...event, at: Date.now() - event.ageMs })), 1000, [maySee]);
  return html`
    <div class="grid four">
      <${Leader} ...${model} events=${events.data || []} /><${Quorum} ...${model.tolerance} /><${Replication} ...${model} /><${Store} ...${model.own} />
    </div>
    <${Alarms} findings=${model.findings} limit=${2} />
    <div class="grid wide-right"><${Topology} ...${props} /><div class="stack"><${Logs} ...${props} /><${Timeline} ...${model} result=${events} /></div></div>
    <${Zones} ...${model} />
    <${Members} ...${model} />
    <div class="grid three">
      <${LargestPrefixes} ...${props} limit=${3} /><${Plot} name="requests" ...${props} /><${Plot} name="latency" ...${props} />
    </div>`;
}

export const Load = props => html`
  <div class="grid three"><${Traffic} gap=${props.model.gap} /><${LargestPrefixes} ...${props} limit=${7} /></div>
  <div class="grid three">${Object.keys(PLOTS).map(name => html`<${Plot} name=${name} ...${props} />`)}</div>`;

function Leader({ leader, events, term, tolerance }) {
  const election = leader && events.find(event => event.kind === 'leader-elected' && event.term === term);
  return html`
    <${Tile} label="Leader" value=${leader?.name ?? (tolerance.failures === undefined ? 'Unknown' : 'None')} tone=${!leader && 'bad'}>
      ${election && `since ${time(election.at)} (${duration(Date.now() - election.at)}), `}${term > 0 && `term ${term}`}
    <//>`;
}

const Quorum = ({ voters, working, failures, summary }) => html`
  <${Tile} label="Voters" value=${failures === undefined ? 'Unknown' : `${working} of ${voters} can write`}
    tone=${failures < 0 ? 'bad' : (failures === undefined || working < voters) && 'warn'}>${summary}<//>`;

function Replication({ members, leader }) {
  const behind = members.filter(member => !member.healthy || member.stalled || ['lagging', 'disk stuck'].includes(member.health) || member.snapshot);
  if (!leader) return html`<${Tile} label="Replication" value="Stopped" tone="bad">Only a leader replicates<//>`;
  if (behind.length === 0) return html`<${Tile} label="Replication" value="In sync">No member is stalled or far behind<//>`;
  return html`
    <${Tile} label="Replication" value="${count(behind.length, 'member')} behind" tone="warn">
      ${behind.map(member => `${member.name}: ${member.health}`).join('; ')}
    <//>`;
}

const Store = ({ keys, quota, revision }) => quota?.usedBytes == null
  ? html`<${Tile} label="Store" value=${revision ? `Revision ${number(revision)}` : 'Unknown'}>${quota && 'Sizes need the permission metrics'}<//>`
  : html`
    <${Tile} label="Store" value=${count(keys, 'key')} tone=${quota.alarm && 'bad'}>
      ${size(quota.usedBytes)} of ${size(quota.limitBytes)}
      <span class="bar"><i style=${{ width: `${Math.min(100, 100 * quota.usedBytes / quota.limitBytes)}%` }} /></span>
    <//>`;

const Zones = ({ cluster: { zones, zoneSummary } = {}, members, tolerance }) => zones && html`
  <${Card} title="Zones">
    <p>${zoneSummary}</p>
    <${Table} columns=${['Zone', 'Members', '#Voters', 'If it is lost']}
      rows=${zones.map(zone => [
        zone.name,
        members.filter(member => member.zone === zone.name).map(member => member.name).join(', '),
        number(zone.voters),
        html`<${ZoneLoss} ...${zone} ...${tolerance} />`,
      ])} />
  <//>`;

function ZoneLoss({ survivesLoss, survivesLossNow, failures }) {
  if (survivesLossNow) return html`<${Badge} tone="good">a quorum remains<//>`;
  if (failures < 0) return html`<${Badge} tone="bad">no quorum now<//>`;
  if (!survivesLoss) return html`<${Badge} tone="bad">writes stop<//>`;
  return html`<${Badge} tone="warn">${survivesLossNow === undefined ? 'unknown' : 'writes stop while other voters cannot write'}<//>`;
}

/** The cells of the columns Zone and Priority. A column appears only if some member has a value. */
const placement = (members, zone, priority) =>
  [...members.some(member => member.zone) ? [zone] : [], ...members.some(member => member.leaderPriority) ? [priority] : []];

const Members = ({ members, self }) => html`
  <${Card} title="Members">
    <${Table}
      columns=${['Name', 'Role', ...placement(members, 'Zone', '#Priority'),
        'Health', '#Lag', '#Applied', '#Sync p99', '#Memory', '#Uptime', 'Version', 'Address']}
      rows=${members.map(({ status, ...member }) => [
        html`<${MemberName} ...${member} />${member.id === self?.id && html` <span class="muted">this node</span>`}`,
        member.role ?? '–',
        ...placement(members, member.zone ?? '–', number(member.leaderPriority ?? 0)),
        html`<${Badge} tone=${member.tone}>${member.health}<//>`,
        number(member.lag),
        number(status?.role && status.appliedIndex),
        latency(status?.syncLatency && status.syncLatency.p99Us / 1e6),
        size(status?.memory?.usedBytes),
        duration(status?.uptimeMs),
        (status?.version ?? member.version ?? '–').split('+')[0],
        html`<span class="muted">${member.client}</span>`,
      ])} />
  <//>`;
