// Polls the cluster. Only the plots have a memory: everything else is the last response, so it is what a reload would show.
import { get, request } from './api.js';
import { repeat } from './hooks.js';
import { parseMetrics, ratesBetween } from './metrics.js';
import { describeCluster } from './model.js';

const PAUSE_MS = 700;
const SAMPLE_PAUSE_MS = 2000;

/** A frozen node keeps its connections open. Its last response must not stay on the screen as if it were current. */
const SILENCE_MS = 4000;

/** Ten minutes of plots. */
const MAX_SAMPLES = 300;

export class Monitor {
  /** The cluster as of the time `seenAt`, and the error if the last request for it failed. */
  model = null;
  seenAt = null;
  error = null;

  /** { at, values }, where values holds each member's plotted numbers by id. */
  samples = [];
  #scrapes = new Map();

  constructor(onChange, signal) {
    this.onChange = onChange;
    repeat(() => this.#poll(), PAUSE_MS, signal);
    repeat(() => this.#sample(), SAMPLE_PAUSE_MS, signal);
  }

  /** The path of a member's own endpoint. */
  pathOf(id, path) {
    return id === this.model.own.id ? path : `ui/proxy/${id}/${path}`;
  }

  async #poll() {
    const silence = setTimeout(() => {
      this.error ??= new Error(`The node has not responded for ${SILENCE_MS / 1000} seconds.`);
      this.onChange();
    }, SILENCE_MS);
    try {
      const model = describeCluster(await get('ui/api/cluster'));
      if (model.own.clusterId !== this.model?.own.clusterId) this.samples = [];
      Object.assign(this, { model, seenAt: Date.now(), error: null });
    } catch (error) {
      this.error = error;
    }
    clearTimeout(silence);
    this.onChange();
  }

  async #sample() {
    const running = this.error ? [] : this.model?.members.filter(member => member.status?.role) ?? [];
    const values = Object.fromEntries(await Promise.all(running.map(async ({ id, lag, status }) =>
      [id, { ...await this.#scrape(id).catch(() => null), memory: status.memory.usedBytes, lag }])));

    // An empty sample leaves a gap in the plots, instead of a line across the time in which nothing was measured.
    const at = Date.now() / 1000;
    const gap = at - this.samples.at(-1)?.at > 10 ? [{ at: at - 1, values: {} }] : [];
    this.samples = [...this.samples, ...gap, { at, values }].slice(-MAX_SAMPLES);
  }

  async #scrape(id) {
    if (!this.model.caller.may('metrics')) return null;
    const before = this.#scrapes.get(id);
    this.#scrapes.set(id, parseMetrics(await (await request(this.pathOf(id, 'metrics'))).text()));
    return ratesBetween(before, this.#scrapes.get(id));
  }
}
