import { html } from '../lib/preact.js';
import { duration, time } from '../lib/format.js';
import { colorOf } from '../lib/model.js';
import { Card, Empty } from './components.js';

const MAX_EVENTS = 100;
const MAX_TERMS = 12;

/** The tone and the text of each kind of event. */
const KINDS = {
  'started': ['', event => `${event.member} started`],
  'leader-elected': ['accent', event => `${event.member} was elected in term ${event.term}`],
  'leader-lost': ['bad', event => event.seenBy[0] === event.member ? `${event.member} had no leader` : `${event.seenBy[0]} lost its leader ${event.member}`],
  'leader-regained': ['good', event => `${event.seenBy[0]} reached its leader ${event.member} again`],
  'stepped-down': ['warn', event => `${event.member} stepped down: ${event.reason}`],
  'member-added': ['good', event => `${event.member} joined as a learner`],
  'member-promoted': ['good', event => `${event.member} became a voter`],
  'member-removed': ['warn', event => `${event.member} was removed`],
};

export const Timeline = ({ model: { events, leader, members } }) => html`
  <${Card} title="Timeline" note="Outages, elections and membership changes">
    <${Terms} events=${events} hasLeader=${leader} />
    ${events.length === 0 ? html`<${Empty}>No events yet.<//>` : html`
      <ol class="timeline" tabindex="0">
        ${members.filter(member => ['down', 'cut off'].includes(member.health)).map(Outage)}
        ${events.slice(0, MAX_EVENTS).map(event => {
          const [tone, describe] = KINDS[event.kind] ?? ['', () => `${event.member}: ${event.kind}`];
          return html`<li><i class=${tone} /><span>${describe(event)}</span><time title="${duration(Date.now() - event.at)} ago">${time(event.at)}</time></li>`;
        })}
      </ol>`}
  <//>`;

/** A dead member records no event, so its outage heads the list while it lasts. Only a leader that has heard from it knows for how long. */
const Outage = ({ name, health, lastContactMs }) => html`
  <li><i class="bad" /><b>${name} is ${health}</b><time>${lastContactMs ? `for ${duration(lastContactMs)}` : 'now'}</time></li>`;

/** One segment per term, as wide as the time until the next election. */
function Terms({ events, hasLeader }) {
  const elections = events.filter(event => event.kind === 'leader-elected').slice(0, MAX_TERMS).reverse();
  const loss = !hasLeader && events.find(event => event.kind === 'leader-lost' && event.at > elections.at(-1)?.at);
  if (loss) elections.push({ ...loss, member: 'no leader', memberId: null });
  const total = Date.now() - elections[0]?.at;
  return elections.length > 0 && html`
    <div class="terms">
      ${elections.map((event, i) => html`
        <span title="Term ${event.term}: ${event.member}, from ${time(event.at)}"
          style=${{ borderColor: event.memberId && colorOf(event.memberId), flexGrow: 100 * ((elections[i + 1]?.at ?? Date.now()) - event.at) / total }}>
          ${event.member}
        </span>`)}
    </div>`;
}
