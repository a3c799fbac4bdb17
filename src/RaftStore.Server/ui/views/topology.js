// The cluster as a picture. Where fault injection is enabled, members can be selected and cut off.
import { html, useState } from '../lib/preact.js';
import { request } from '../lib/api.js';
import { useAction } from '../lib/hooks.js';
import { dotColorOf } from '../lib/model.js';
import { Card, Failure } from './components.js';

const WIDTH = 560;

export function Topology({ model: { members, links, leader, caller, findings }, monitor }) {
  const [selectedIds, setSelectedIds] = useState([]);
  const [run, { busy, error }] = useAction();
  const injectable = members.filter(member => member.status?.faults && caller.may('faults'));
  const selected = injectable.filter(member => selectedIds.includes(member.id));
  const others = members.filter(member => !selected.includes(member)).map(member => member.name);
  const toggle = id => setSelectedIds(ids => ids.includes(id) ? ids.filter(other => other !== id) : [...ids, id]);
  const send = ({ id }, method, path, json) => request(monitor.pathOf(id, path), { method, json });
  const partition = writes => run(async () => {
    await Promise.all(selected.map(member => send(member, 'POST', 'v1/faults', { to: others, from: others, drop: true })));
    setSelectedIds([]);

    // A leader steps down within a second, which is too quick for a person. A lease is a write that touches no key, and it is expected to fail.
    if (writes) send(leader, 'POST', 'v1/leases', { ttl: '1s' }).catch(() => {});
  });
  const heal = () => run(() => Promise.all(injectable.map(member => send(member, 'DELETE', 'v1/faults'))));

  const height = members.length > 5 ? 420 : members.length > 3 ? 360 : 270;
  const places = layOut(members, height);
  const actions = injectable.length > 0 && members.length > 1 && html`
    <button class="danger" disabled=${busy || selected.length === 0 || others.length === 0} onClick=${() => partition(false)}>
      Cut off ${selected.map(member => member.name).join(', ')}
    </button>
    ${selected.includes(leader) && others.length > 0 && html`
      <button class="danger" disabled=${busy} onClick=${() => partition(true)}>…and write to ${leader.name}</button>`}
    <button disabled=${busy || !findings.some(finding => finding.check === 'faults')} onClick=${heal}>Heal</button>`;
  return html`
    <${Card} title="Topology" note=${actions && 'Select members to partition them'} actions=${actions}>
      <${Failure} error=${error} />
      <svg class="topology" viewBox="0 0 ${WIDTH} ${height}" role="group" aria-label="Members and links">
        ${links.map(link => html`<${Link} ...${link} from=${places.get(link.a)} to=${places.get(link.b)} />`)}
        ${members.map(member => html`
          <${Node} key=${member.id} member=${member} place=${places.get(member)} isSelected=${selected.includes(member)}
            onToggle=${actions && injectable.includes(member) && (() => toggle(member.id))} />`)}
      </svg>
      <p class="legend">${['replicating', 'connected', 'delayed', 'cut', 'unknown'].map(state => html`<span class="link ${state}">${state}</span>`)}</p>
    <//>`;
}

/** Places the members on a circle, stretched to fill the picture. Places depend only on the order of ids, so an election moves nothing. */
function layOut(members, height) {
  const angles = members.map((_, i) => 2 * Math.PI * i / members.length + (members.length === 2 ? -Math.PI / 2 : 0));
  const stretch = (values, length, margin) => {
    const [min, max] = [Math.min(...values), Math.max(...values)];
    return values.map(value => max - min < 1e-6 ? length / 2 : margin + (length - 2 * margin) * (value - min) / (max - min));
  };
  const [xs, ys] = [stretch(angles.map(Math.sin), WIDTH, 90), stretch(angles.map(angle => -Math.cos(angle)), height, 44)];
  return new Map(members.map((member, i) => [member, { x: xs[i], y: ys[i] }]));
}

const Link = ({ a, b, state, from, to }) => html`
  <g class="link ${state}" role="img" aria-label="${a.name} to ${b.name}: ${state}">
    <line x1=${from.x} y1=${from.y} x2=${to.x} y2=${to.y} />
    ${state === 'cut' && html`<g transform="translate(${(from.x + to.x) / 2} ${(from.y + to.y) / 2})"><circle r="10" /><path d="M-4-4l8 8m0-8l-8 8" /></g>`}
  </g>`;

const shorten = (text, length) => text.length > length ? `${text.slice(0, length - 7)}…${text.slice(-6)}` : text;

function Node({ member: { id, name, role = 'no role', zone, health, tone }, place, isSelected, onToggle }) {
  const position = zone ? `${role} · ${zone}` : role;
  const onKeyDown = event => {
    if (event.key !== ' ' && event.key !== 'Enter') return;
    event.preventDefault();
    onToggle();
  };
  const behaviour = onToggle ? { role: 'button', tabindex: 0, 'aria-pressed': isSelected, onClick: onToggle, onKeyDown } : { role: 'img' };
  return html`
    <g class="node ${tone} ${role === 'leader' ? 'leader' : ''}" transform="translate(${place.x - 80} ${place.y - 35})"
      aria-label="${name}, ${position}, ${health}" ...${behaviour}>
      <title>${name}</title>
      <rect width="160" height="70" rx="12" />
      <circle cx="18" cy="19" r="5" fill=${dotColorOf({ id, tone })} />
      <text class="name" x="30" y="24">${shorten(name, 13)}</text>
      <text class="role" x="13" y="42"> ${shorten(position, 23)} </text>
      <text class="state" x="13" y="59">${shorten(health, 23)}</text>
      ${role === 'leader' && html`<path class="crown" d="M130 25l-2-11 6 4 4-7 4 7 6-4-2 11z" />`}
    </g>`;
}
