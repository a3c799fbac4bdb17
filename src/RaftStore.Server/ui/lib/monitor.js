// Polls the cluster. Each member has its own loop, so that a dead member delays nothing else.
import { get, request } from './api.js';
import { repeat } from './hooks.js';
import { parseMetrics, ratesBetween } from './metrics.js';

const PAUSE_MS = 1000;

/** A frozen node keeps its connections open. Its last response must not stay on the screen as if it were current. */
const SILENCE_MS = 5000;

/** Ten minutes of plots. */
const MAX_SAMPLES = 300;

export class Monitor {
  /** The status of the node that serves this page, and the error if the last request for it failed. */
  self = null;
  error = null;

  /** GET /v1/cluster, from the leader if this node can reach it in any way. */
  cluster = null;

  /** The leader's commit index one round ago. */
  earlierCommitIndex = 0;

  /** What each member says about itself, by id: { status, error, faults, events, rates, metricsError }. */
  reports = new Map();

  /** { at, values }, where values holds each member's plotted numbers by id. */
  samples = [];
  backups = {};

  constructor(onChange, signal) {
    this.onChange = onChange;
    this.signal = signal;
    repeat(round => this.#pollCluster(round), PAUSE_MS, signal);
    repeat(() => this.pollBackups(), 30_000, signal);
  }

  async pollBackups() {
    this.backups = await get('v1/backups').then(data => ({ data }), error => ({ error }));
    if (this.cluster) this.onChange();
  }

  /** The path of a member's own endpoint. */
  pathOf(id, path) {
    return id === this.self.id ? path : `ui/proxy/${id}/${path}`;
  }

  /** Changes a member's faults, or clears them if there is no change. */
  async setFaults(id, change) {
    const response = await request(this.pathOf(id, 'v1/faults'), { method: change ? 'POST' : 'DELETE', json: change });
    this.reports.get(id).faults = await response.json();
    this.onChange();
  }

  async #pollCluster(round) {
    const silence = setTimeout(() => {
      this.error ??= new Error(`The node has not responded for ${SILENCE_MS / 1000} seconds.`);
      this.onChange();
    }, SILENCE_MS);
    try {
      this.self = await get('v1/status');
      if (this.self.id) this.#follow(await this.#describeCluster());
      this.error = null;
    } catch (error) {
      this.error = error;
    }
    clearTimeout(silence);
    if (round % 2 === 0 && this.cluster) this.#sample();
    this.onChange();
  }

  /** A node in a minority has no leader, but it may still reach the majority's leader through the proxy. */
  async #describeCluster() {
    const own = await get('v1/cluster');
    if (own.members.some(member => member.healthy)) return own;
    const [leader] = [...this.reports.values()].map(report => report.status).filter(status => status?.role === 'leader').sort((a, b) => b.term - a.term);
    return leader ? get(this.pathOf(leader.id, 'v1/cluster')).catch(() => own) : own;
  }

  #follow(cluster) {
    this.earlierCommitIndex = this.cluster?.commitIndex ?? 0;
    this.cluster = cluster;
    for (const [id, report] of this.reports) {
      if (cluster.members.some(member => member.id === id)) continue;
      report.polling.abort();
      this.reports.delete(id);
    }
    for (const { id } of cluster.members.filter(member => !this.reports.has(member.id))) {
      const report = { events: [], polling: new AbortController() };
      this.reports.set(id, report);
      repeat(round => this.#pollMember(id, report, round), PAUSE_MS, AbortSignal.any([this.signal, report.polling.signal]));
    }
  }

  async #pollMember(id, report, round) {
    const before = report.status;
    const ask = path => get(this.pathOf(id, path));
    try {
      if (this.error) throw this.error;
      report.status = id === this.self.id ? this.self : await ask('v1/status');
      report.error = null;
    } catch (error) {
      Object.assign(report, { error, status: null, faults: null, rates: null });
      return;
    }

    // A node records an event up to 600 ms after its status changes, so the events are read in the next round too.
    const { term, role, leader } = report.status;
    const state = JSON.stringify([term, role, leader, this.cluster.members.map(member => [member.id, member.role])]);
    if (state !== report.state) Object.assign(report, { state, changedInRound: round });
    const isRefresh = !before || round % 30 === 0;
    if (isRefresh || round - report.changedInRound < 2) {
      await ask('v1/events').then(({ events }) => report.events = events.map(event => ({ ...event, at: Date.now() - event.ageMs })), () => {});
    }
    if (isRefresh || (report.faults && round % 2 === 1)) report.faults = await ask('v1/faults').catch(() => null);
    if (!before) this.onChange();
    if (isRefresh || (report.metricsError?.status !== 403 && round % 2 === 0)) await this.#scrape(id, report);
  }

  async #scrape(id, report) {
    try {
      const scrape = parseMetrics(await (await request(this.pathOf(id, 'metrics'))).text());
      Object.assign(report, { rates: ratesBetween(report.scrape, scrape), scrape, metricsError: null });
    } catch (metricsError) {
      Object.assign(report, { rates: null, metricsError });
    }
  }

  #sample() {
    const values = Object.fromEntries(this.cluster.members.map(({ id, lag, healthy }) => {
      const { rates, status } = this.reports.get(id);
      return [id, { ...rates, memory: status?.memory?.usedBytes, lag: healthy || status ? lag : null }];
    }));

    // An empty sample leaves a gap in the plots, instead of a line across the time in which nothing was measured.
    const at = Date.now() / 1000;
    const gap = at - this.samples.at(-1)?.at > 10 ? [{ at: at - 1, values: {} }] : [];
    this.samples = [...this.samples, ...gap, { at, values: this.error ? {} : values }].slice(-MAX_SAMPLES);
  }
}
