// Derives what the pages show from what the Monitor has collected.
import { count, duration } from './format.js';

/** Readable on both backgrounds. None is red or amber, because those colours mean trouble. */
const COLORS = ['#6672f0', '#12a5a0', '#c45fd0', '#3d9be9', '#7da32c', '#a8815c', '#7d8aa3'];

export const colorOf = id => COLORS[(id - 1) % COLORS.length];
export const dotColorOf = ({ id, tone }) => tone === 'bad' ? 'var(--bad)' : colorOf(id);

export function describeCluster(monitor) {
  const { cluster, reports } = monitor;

  // Only a leader reports members as healthy. A follower may still name a leader that it can no longer reach.
  const hasLeader = cluster.members.some(member => member.healthy);
  const members = cluster.members.map(member => describeMember({ ...member, ...reports.get(member.id) }, monitor, hasLeader));
  const leader = members.find(member => member.role === 'leader');
  const events = mergeEvents(members);
  const election = leader && events.find(event => event.kind === 'leader-elected' && event.term === cluster.term);

  // A read replica needs only its link to the leader.
  const links = members.flatMap((a, i) => members.slice(i + 1).map(b => ({ a, b, state: linkState(a, b, leader) })))
    .filter(({ a, b }) => !(a.readReplica || b.readReplica) || a === leader || b === leader);
  const self = members.find(member => member.id === monitor.self.id);
  const { term, zones, zoneSummary } = cluster;
  return { members, leader, election, events, links, self, term, zones, zoneSummary, alarms: findAlarms(members, leader, links, monitor) };
}

function describeMember(member, { cluster, earlierCommitIndex }, hasLeader) {
  const { status, healthy, error } = member;
  const isHidden = error?.status === 401 || error?.status === 403;
  const isVoter = member.role === 'voter';
  const ownRole = status?.role === 'leader' ? 'old leader' : status?.role;
  const role = member.readReplica ? 'read replica' : !isVoter ? 'learner'
    : healthy ? (member.name === cluster.leader ? 'leader' : 'follower') : ownRole ?? 'voter';

  // Under load, a member always lacks the newest few entries. It lags only if it lacks entries that were committed a second ago.
  const position = member.lastContactMs == null ? status?.appliedIndex : Math.min(member.matchIndex, member.appliedIndex);
  const isBehind = hasLeader && position < earlierCommitIndex;
  const isOutOfService = status?.problems?.[0]?.impact === 'out-of-service';
  const described = { ...member, isVoter, isHidden, role, isBehind, isOutOfService };
  const [health, tone] = healthOf(described, hasLeader);

  // A member that is down does not catch up, so its lag would mislead.
  const lag = !hasLeader || position == null || health === 'down' ? null : isBehind || !healthy ? Math.max(0, cluster.commitIndex - position) : member.lag;
  return { ...described, lag, health, tone, isStale: !healthy || isBehind || (status != null && status.phase !== 'running') };
}

const toneOf = problem => problem.impact === 'warning' ? 'warn' : 'bad';

/** A word or two, and their tone: what only others can see, or else the member's gravest failing check. */
function healthOf({ status, error, healthy, isBehind, isHidden, isOutOfService }, hasLeader) {
  if (status?.phase && status.phase !== 'running') return [status.phase, status.phase === 'quarantined' ? 'bad' : 'warn'];
  if (!healthy && isHidden && !hasLeader) return ['unknown', 'warn'];
  if (!healthy && !status) return ['down', 'bad'];

  // A lost quorum is the usual result of being cut off, which says more.
  const problem = status?.problems?.[0];
  if (isOutOfService && problem.check !== 'linearizable_read') return [problem.check, 'bad'];
  if (!healthy) return hasLeader ? ['cut off', 'bad'] : ['no leader', 'warn'];
  if (isBehind) return ['lagging', 'warn'];
  if (error && !isHidden) return ['unknown', 'warn'];
  return problem ? [problem.check, toneOf(problem)] : ['healthy', 'good'];
}

function linkState(a, b, leader) {
  const directions = [[a, b], [b, a]];
  const faults = directions.flatMap(([one, other]) => [...one.faults?.to ?? [], ...one.faults?.from ?? []].filter(fault => fault.peer === other.name));
  if (faults.some(fault => fault.drop) || directions.some(([one, other]) => one.status?.disconnectedPeers?.includes(other.name))) return 'cut';
  if (faults.length > 0) return 'delayed';
  if (a === leader || b === leader) return a.healthy && b.healthy ? 'replicating' : 'cut';
  return a.status || b.status ? 'connected' : 'unknown';
}

/** One list for the cluster, newest first. Several members see the same event; the earliest of them has the best time. */
function mergeEvents(members) {
  const merged = new Map();
  let term = 0;
  for (const event of members.flatMap(({ name, events }) => events.map(one => ({ ...one, seenBy: [name] }))).sort((a, b) => a.at - b.at)) {
    // After an election, it is no news that a slow member has lost the old leader.
    term = event.kind === 'leader-elected' ? Math.max(term, event.term) : term;
    if (event.kind === 'leader-lost' && event.term < term) continue;
    const id = event.kind.startsWith('member-') ? `${event.kind} ${event.memberId}` : event.kind === 'leader-elected' ? event.term : event;
    if (merged.has(id)) merged.get(id).seenBy.push(...event.seenBy);
    else merged.set(id, event);
  }
  return [...merged.values()].reverse();
}

function findAlarms(members, leader, links, { self }) {
  const alarms = [];
  const raise = (condition, tone, title, advice) => condition && alarms.push({ tone, title, advice });
  const voters = members.filter(member => member.isVoter);
  const title = voters.some(member => member.isHidden) ? `${self.name} has no leader` : 'No leader';
  raise(!leader, 'bad', title, `Writes fail until ${Math.floor(voters.length / 2) + 1} of the ${voters.length} voters can reach each other.`);
  for (const { name, health, lag, lastContactMs, error, readReplica } of members) {
    const silence = lastContactMs == null ? 'It has not responded to this leader.' : `The leader last heard from it ${duration(lastContactMs)} ago.`;
    raise(health === 'down' && (leader || error), readReplica ? 'warn' : 'bad', `${name} is down`,
      leader ? `${silence} Check its process and the network.` : error?.message);
    raise(health === 'cut off', readReplica ? 'warn' : 'bad', `${name} is cut off`, `${silence} Its process runs, so check the network.`);
    raise(health === 'unknown' && leader, 'warn', `The health checks of ${name} cannot be read`, error?.message);
    raise(health === 'lagging', 'warn', `${name} lags by ${count(lag, 'entry', 'entries')}`, 'Check its disk and its network.');
  }
  for (const { problem, names } of groupProblems(members)) {
    alarms.push({ tone: toneOf(problem), title: `${problem.check} on ${names.join(', ')}`, advice: `${problem.message} ${problem.remedy}` });
  }
  for (const { a, b, state } of links) {
    raise(state === 'cut' && a.healthy && b.healthy, 'warn', `The link between ${a.name} and ${b.name} is cut`, 'Neither of them could lead the other.');
  }
  return alarms;
}

/** The health checks that fail, each with the members that report it in the same words. */
function groupProblems(members) {
  const groups = new Map();
  for (const { name, status } of members) {
    for (const problem of status?.problems ?? []) {
      const id = JSON.stringify(problem);
      if (!groups.has(id)) groups.set(id, { problem, names: [] });
      groups.get(id).names.push(name);
    }
  }
  return groups.values();
}
