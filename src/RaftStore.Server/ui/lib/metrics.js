// Turns two scrapes of /metrics into rates and percentiles. Only requests for keys and leases count, on every API, so that watches and this dashboard do not
// distort the plots. The route "etcd" is the JSON gateway.
const HTTP_REQUEST = 'route="(key|range|txn)"|route="(increment|revert|etcd|leases|keepalive|sessions|locks)",method="(POST|DELETE)"';
const GRPC_REQUEST = 'method="etcdserverpb\\.(KV/|Lease/Lease(Grant|Revoke))';
const KEY_REQUEST = RegExp(`^raftstore_(http|grpc)_request_duration_seconds_bucket\\{.*(${HTTP_REQUEST}|${GRPC_REQUEST})`);

export function parseMetrics(text) {
  const scrape = { at: performance.now(), requests: new Map(), syncs: new Map() };
  for (const line of text.split('\n')) {
    const value = Number(line.slice(line.lastIndexOf(' ')));
    const buckets = KEY_REQUEST.test(line) ? scrape.requests : line.startsWith('raftstore_log_sync_duration_seconds_bucket') ? scrape.syncs : null;
    if (buckets) {
      const bound = Number(line.match(/le="(.*?)"/)[1].replace('Inf', 'Infinity'));
      buckets.set(bound, (buckets.get(bound) ?? 0) + value);
    } else if (line.startsWith('raftstore_raft_applied_entries_total')) {
      scrape.applied = value;
    } else if (line.startsWith('process_start_time_seconds')) {
      scrape.started = value;
    }
  }
  return scrape;
}

/** The rates between two scrapes; null if the node has restarted in between. */
export function ratesBetween(before, now) {
  if (before?.started !== now.started) return null;
  const seconds = (now.at - before.at) / 1000;
  const added = name => [...now[name]].map(([bound, total]) => [bound, total - (before[name].get(bound) ?? 0)]);
  return {
    requests: (added('requests').at(-1)?.[1] ?? 0) / seconds,
    applied: (now.applied - before.applied) / seconds || 0,
    latency: quantile(added('requests'), 0.99),
    sync: quantile(added('syncs'), 0.99),
  };
}

/** Interpolates within a bucket, as Prometheus does. The buckets are [upper bound, cumulative count]. */
function quantile(buckets, share) {
  const rank = share * buckets.at(-1)?.[1];
  if (!(rank > 0)) return null;
  const index = buckets.findIndex(([, total]) => total >= rank);
  const [[low, below], [high, total]] = [buckets[index - 1] ?? [0, 0], buckets[index]];
  return high === Infinity ? low : low + (high - low) * (rank - below) / (total - below);
}
