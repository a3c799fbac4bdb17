// Arranges the node's overview for the pages. What is wrong, and what the cluster survives, is judged by the node.
import { describeCaller } from './caller.js';

/** Readable on both backgrounds. None is red or amber, because those colours mean trouble. */
const COLORS = ['#6672f0', '#12a5a0', '#c45fd0', '#3d9be9', '#7da32c', '#a8815c', '#7d8aa3'];

export const colorOf = id => COLORS.at(((id ?? 0) - 1) % COLORS.length);
export const dotColorOf = ({ id, tone }) => tone === 'bad' ? 'var(--bad)' : colorOf(id);

export function describeCluster({ self: own, cluster, members: rows, leader: leaderName, caller, ...verdict }) {
  const members = rows.map(row => ({
    ...cluster?.members.find(member => member.id === row.id),
    ...row,
    tone: row.health === 'healthy' ? 'good' : row.canWrite === false ? 'bad' : 'warn',
  }));
  const leader = members.find(member => member.name === leaderName && member.healthy);
  const self = members.find(member => member.name === own.name && member.id === own.id);

  // A read replica needs only its link to the leader.
  const links = members.flatMap((a, i) => members.slice(i + 1).map(b => ({ a, b, state: linkState(a, b, leader) })))
    .filter(({ a, b }) => !(a.readReplica || b.readReplica) || a === leader || b === leader);
  const silent = members.filter(member => !member.status?.role).map(member => member.name).join(', ');
  return { ...verdict, cluster, own, members, leader, self, links, gap: silent && `No report from ${silent}`, caller: describeCaller(caller) };
}

function linkState(a, b, leader) {
  const isDelayed = (one, other) => [...one.status?.faults?.to ?? [], ...one.status?.faults?.from ?? []].some(fault => fault.peer === other.name);
  if (a.cutPeers.includes(b.name)) return 'cut';
  if (isDelayed(a, b) || isDelayed(b, a)) return 'delayed';
  if (a === leader || b === leader) return a.healthy && b.healthy ? 'replicating' : 'cut';
  return a.status?.role && b.status?.role ? 'connected' : 'unknown';
}
