import { useEffect, useState } from './preact.js';
import { sleep } from './api.js';

/** Runs a step, pauses, and repeats, until the signal aborts. A hidden tab sends no requests. */
export async function repeat(step, pauseMs, signal) {
  for (let round = 0; !signal.aborted; await sleep(document.hidden ? 250 : pauseMs)) {
    if (!document.hidden) await step(round++);
  }
}

/** Like useEffect, for work that ends with an AbortSignal. */
export function useTask(start, dependencies) {
  useEffect(() => {
    const controller = new AbortController();
    start(controller.signal);
    return () => controller.abort();
  }, dependencies);
}

/** Loads data repeatedly, or once if the pause is null. The last data stays until new data or an error replaces it. */
export function usePoll(load, pauseMs, dependencies = []) {
  const [result, setResult] = useState({});
  useTask(signal => {
    const step = async () => {
      const next = await load().then(data => ({ data }), error => ({ error }));
      if (!signal.aborted) setResult(next);
    };
    return pauseMs === null ? step() : repeat(step, pauseMs, signal);
  }, dependencies);
  return result;
}

/** Runs what a button does, and keeps its error. Returns [run, { busy, error }]. */
export function useAction() {
  const [state, setState] = useState({});
  const run = async action => {
    setState({ busy: true });
    try {
      await action();
      setState({});
    } catch (error) {
      setState({ error });
    }
  };
  return [run, state];
}

/** The address of a page, such as #/keys?prefix=a. */
export function link(page, parameters = {}) {
  const query = new URLSearchParams(Object.entries(parameters).filter(([, value]) => value)).toString();
  return `#/${page}${query && `?${query}`}`;
}

/** True unless an editor has unsaved text, and its user wants to keep that. */
export const mayLeave = () => !document.querySelector('[data-unsaved]') || confirm('Your edit is not saved. Discard it?');

function parseRoute(hash) {
  const [page, ...query] = hash.slice(2).split('?');
  return { page, parameters: Object.fromEntries(new URLSearchParams(query.join('?'))) };
}

/** The parts of an address that an open editor depends on. */
function editorOf(hash) {
  const { page, parameters: { key, create, at } } = parseRoute(hash);
  return JSON.stringify([page, key, create, at]);
}

export function useRoute() {
  const [hash, setHash] = useState(location.hash);
  useTask(signal => {
    addEventListener('hashchange', ({ oldURL }) => {
      if (editorOf(location.hash) === editorOf(new URL(oldURL).hash) || mayLeave()) setHash(location.hash);
      else history.pushState(null, '', oldURL);
    }, { signal });
    addEventListener('beforeunload', event => document.querySelector('[data-unsaved]') && event.preventDefault(), { signal });
  }, []);
  return parseRoute(hash);
}
