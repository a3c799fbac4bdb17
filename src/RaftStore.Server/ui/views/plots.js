import uPlot from '../vendor/uplot/uplot.js';
import { html, useEffect, useRef } from '../lib/preact.js';
import { latency, rate, size, time } from '../lib/format.js';
import { colorOf } from '../lib/model.js';
import { Card, NeedsMetrics } from './components.js';

const HEIGHT = 150;
const MIN_SECONDS = 60;
const BINARY_STEPS = Array.from({ length: 44 }, (_, power) => 2 ** power);
const LINE = { width: 1.5, points: { show: false } };
const AXIS = { stroke: '#838ca0', font: '11px Inter, system-ui, sans-serif', ticks: { show: false }, grid: { stroke: '#838ca026', width: 1 } };

/** By the name of the value in Monitor.samples. `floor` is the lowest top of the axis, so that an idle cluster shows a flat line. */
export const PLOTS = {
  requests: { title: 'Requests', note: 'per second', format: rate, floor: 4, needsMetrics: true },
  latency: { title: 'Request latency', note: '99th percentile', format: latency, floor: 0.001, needsMetrics: true },
  sync: { title: 'Log sync time', note: '99th percentile', format: latency, floor: 0.001, needsMetrics: true },
  applied: { title: 'Applied entries', note: 'per second', format: rate, floor: 4, needsMetrics: true },
  lag: { title: 'Replication lag', note: 'entries', format: rate, floor: 4 },
  memory: { title: 'Memory', note: 'resident', format: size, floor: 1, steps: BINARY_STEPS },
};

export function Plot({ name, model: { members, caller }, monitor }) {
  const { title, note, needsMetrics } = PLOTS[name];
  const isYoung = !(monitor.samples.at(-1)?.at - monitor.samples[0]?.at >= MIN_SECONDS);
  const chart = html`<${Chart} name=${name} members=${members} samples=${monitor.samples} />`;
  return html`
    <${Card} title=${title} note=${isYoung ? `${note}, since you opened this page` : note}>
      ${needsMetrics ? html`<${NeedsMetrics} caller=${caller}>${chart}<//>` : chart}
    <//>`;
}

function Chart({ name, members, samples }) {
  const { format, floor, steps } = PLOTS[name];
  const [element, chart] = [useRef(), useRef()];
  const ids = members.map(member => member.id).join();
  useEffect(() => {
    // Without a cursor, the legend shows the latest value.
    const value = (plot, atCursor, series, index) => format(index == null ? plot.data[series]?.at(-1) : atCursor);
    const plot = chart.current = new uPlot({
      width: element.current.clientWidth,
      height: HEIGHT,
      padding: [8, 24, 0, 0],
      cursor: { y: false, drag: { x: false, y: false } },
      scales: {
        x: { range: ({ data: [times] }) => [Math.min(times[0], times.at(-1) - MIN_SECONDS), times.at(-1)] },
        y: { range: (_, min, max) => [0, Math.max(floor, 1.15 * max)] },
      },
      axes: [
        { ...AXIS, size: 26, space: 90, grid: { show: false }, values: (_, ticks) => ticks.map(tick => time(1000 * tick)) },
        { ...AXIS, size: 58, values: (_, ticks) => ticks.map(format), ...steps && { incrs: steps } },
      ],
      series: [{}, ...members.map(({ id, name: label }) => ({ ...LINE, label, value, stroke: colorOf(id) }))],
    }, [[Date.now() / 1000], ...members.map(() => [null])], element.current);
    const observer = new ResizeObserver(([{ contentRect }]) => plot.setSize({ width: Math.floor(contentRect.width), height: HEIGHT }));
    observer.observe(element.current);
    return () => {
      observer.disconnect();
      plot.destroy();
    };
  }, [ids]);
  useEffect(() => {
    if (samples.length === 0) return;
    chart.current.setData([samples.map(sample => sample.at), ...members.map(({ id }) => samples.map(sample => sample.values[id]?.[name] ?? null))]);
  }, [ids, samples]);
  return html`<div class="plot" ref=${element} />`;
}
