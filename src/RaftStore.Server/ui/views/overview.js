import { html } from '../lib/preact.js';
import { count, duration, latency, number, size, time } from '../lib/format.js';
import { Alarms, Badge, Card, MemberName, Table, Tile } from './components.js';
import { Plot, PLOTS } from './plots.js';
import { Timeline } from './timeline.js';
import { Topology } from './topology.js';
import { LargestPrefixes, Traffic } from './usage.js';

export const Overview = props => html`
  <div class="grid four">
    <${Leader} ...${props.model} /><${Quorum} ...${props.model} /><${Replication} ...${props.model} /><${Store} ...${props.monitor.self} />
  </div>
  <div class="grid wide-left"><${Topology} ...${props} /><${Timeline} ...${props} /></div>
  <${Alarms} alarms=${props.model.alarms} />
  <${Zones} ...${props.model} />
  <${Members} ...${props.model} />
  <div class="grid three">
    <${LargestPrefixes} ...${props} limit=${3} /><${Plot} name="requests" ...${props} /><${Plot} name="latency" ...${props} />
  </div>`;

export const Load = props => html`
  <div class="grid three">${Object.keys(PLOTS).map(name => html`<${Plot} name=${name} ...${props} />`)}</div>
  <div class="grid three"><${LargestPrefixes} ...${props} limit=${9} /><${Traffic} ...${props} /></div>`;

/** Only the leader is sure to have seen its own election. Another member may have started later. */
const Leader = ({ leader, election, term }) => html`
  <${Tile} label="Leader" value=${leader?.name ?? 'None'} tone=${!leader && 'bad'}>
    ${election && `since ${time(election.at)}${election.seenBy.includes(leader.name) ? '' : ' or earlier'} (${duration(Date.now() - election.at)}), `}
    term ${term}
  <//>`;

function Quorum({ members, leader }) {
  const voters = members.filter(member => member.isVoter);
  if (!leader && voters.some(member => member.isHidden)) return html`<${Tile} label="Voters" value="Unknown" tone="bad">This node has no quorum<//>`;
  const up = voters.filter(member => leader ? member.healthy && !member.isOutOfService : member.status).length;
  const spare = up - Math.floor(voters.length / 2) - 1;
  if (leader && spare < 0) return html`<${Tile} label="Voters" value="${up} of ${voters.length} healthy" tone="bad">Too few voters are in service<//>`;
  return html`
    <${Tile} label="Voters" value="${up} of ${voters.length} ${leader ? 'healthy' : 'running'}" tone=${!leader ? 'bad' : up < voters.length && 'warn'}>
      ${!leader ? 'No quorum' : spare > 0 ? `Survives ${count(spare, 'more failure')}` : 'One more failure stops writes'}
    <//>`;
}

function Replication({ members, leader }) {
  const silent = members.filter(member => !member.healthy);
  const behind = members.filter(member => member.isBehind).sort((a, b) => b.lag - a.lag);
  const [worst] = behind;
  if (!leader) return html`<${Tile} label="Replication" value="Stopped" tone="bad">Only a leader replicates<//>`;
  if (silent.length > 0) {
    return html`
      <${Tile} label="Replication" value="${silent[0].name} is ${silent[0].health}" tone="warn">
        The leader does not reach ${silent.map(member => member.name).join(', ')}
      <//>`;
  }
  if (!worst) return html`<${Tile} label="Replication" value="In sync">No member is a second behind<//>`;
  return html`
    <${Tile} label="Replication" value="${behind.map(member => member.name).join(', ')} ${behind.length > 1 ? 'lag' : 'lags'}" tone="warn">
      ${worst.name} is ${worst.lag ? `${count(worst.lag, 'entry', 'entries')} behind` : worst.health}
    <//>`;
}

const Store = ({ keys, quota, revision }) => quota?.usedBytes == null
  ? html`<${Tile} label="Store" value="Revision ${number(revision)}">${quota && 'Sizes need the permission metrics'}<//>`
  : html`
    <${Tile} label="Store" value=${count(keys, 'key')} tone=${quota.alarm && 'bad'}>
      ${size(quota.usedBytes)} of ${size(quota.limitBytes)}
      <span class="bar"><i style=${{ width: `${Math.min(100, 100 * quota.usedBytes / quota.limitBytes)}%` }} /></span>
    <//>`;

const Zones = ({ zones, zoneSummary, members }) => zones && html`
  <${Card} title="Zones">
    <p>${zoneSummary}</p>
    <${Table} columns=${['Zone', 'Members', '#Voters', 'If it is lost']}
      rows=${zones.map(zone => [
        zone.name,
        members.filter(member => member.zone === zone.name).map(member => member.name).join(', '),
        number(zone.voters),
        html`<${ZoneLoss} ...${zone} />`,
      ])} />
  <//>`;

function ZoneLoss({ survivesLoss, survivesLossNow }) {
  if (!survivesLoss) return html`<${Badge} tone="bad">writes stop<//>`;
  if (survivesLossNow === false) return html`<${Badge} tone="warn">writes stop while other voters are down<//>`;
  return html`<${Badge} tone="good">a quorum remains<//>`;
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
        member.role,
        ...placement(members, member.zone ?? '–', number(member.leaderPriority ?? 0)),
        html`<${Badge} tone=${member.tone}>${member.health}<//>
          ${member.snapshot && ` receives a snapshot: ${Math.floor(100 * member.snapshot.heldBytes / member.snapshot.bytes)}%`}`,
        number(member.lag),
        number(member.healthy ? member.appliedIndex : status?.appliedIndex ?? member.appliedIndex),
        latency(status?.syncLatency && status.syncLatency.p99Us / 1e6),
        size(status?.memory?.usedBytes),
        duration(status?.uptimeMs),
        (status?.version ?? member.version ?? '–').split('+')[0],
        html`<span class="muted">${member.client}</span>`,
      ])} />
  <//>`;
