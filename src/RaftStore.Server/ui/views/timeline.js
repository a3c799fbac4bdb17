import { html } from '../lib/preact.js';
import { duration, time } from '../lib/format.js';
import { colorOf } from '../lib/model.js';
import { Card, Empty, Loaded, NeedsMetrics } from './components.js';

const MAX_TERMS = 12;

const TONES = {
  'leader-elected': 'accent',
  'leader-lost': 'bad',
  'leader-regained': 'good',
  'stepped-down': 'warn',
  'entries-discarded': 'warn',
  'member-unreachable': 'bad',
  'member-reachable': 'good',
};

const Event = ({ kind, text, at }) => html`
  <li><i class=${TONES[kind]} /><span>${text}</span><time title="${duration(Date.now() - at)} ago">${time(at)}</time></li>`;

export const Timeline = ({ result, leader, caller, gap }) => html`
  <${Card} title="Timeline" note=${gap || 'Since the members have started'}>
    <${NeedsMetrics} caller=${caller}>
      <${Loaded} result=${result}>${events => html`
        <${Terms} events=${events} hasLeader=${leader} />
        ${events.length > 0 ? html`<ol class="timeline" tabindex="0">${events.toReversed().map(Event)}</ol>` : html`<${Empty}>No events yet.<//>`}`}
      <//>
    <//>
  <//>`;

/** One segment per term, as wide as the time until the next election. */
function Terms({ events, hasLeader }) {
  const elections = events.filter(event => event.kind === 'leader-elected').slice(-MAX_TERMS);
  const loss = !hasLeader && events.findLast(event => event.kind === 'leader-lost' && event.at > elections.at(-1)?.at);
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
