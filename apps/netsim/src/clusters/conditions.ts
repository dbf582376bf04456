import { endOf, type ClusterFault } from './fault.js';
import type { ClusterHistory } from './history.js';

/** A time in which something is wrong with a node. */
export interface Impairment {
  readonly node: string;
  readonly what:
    | 'killed'
    | 'without power'
    | 'stopped'
    | 'frozen'
    | 'cut off'
    | 'mute'
    | 'deaf'
    | 'bad links'
    | 'slow disk'
    | 'full disk';
  readonly fromMs: number;
  readonly toMs: number;
}

/** What the faults do to the nodes, and for how long. */
export function impairments(faults: readonly ClusterFault[], endMs: number): readonly Impairment[] {
  return faults.flatMap((fault, index): readonly Impairment[] => {
    const later = faults.slice(index + 1);
    const until = (ends: (other: ClusterFault) => boolean): number => later.find(ends)?.atMs ?? endMs;
    const each = (nodes: readonly string[], what: Impairment['what'], toMs: number): readonly Impairment[] =>
      nodes.map((node) => ({ node, what, fromMs: fault.atMs, toMs }));
    const healed = (kinds: readonly string[]): number => until(({ kind }) => kinds.includes(kind));
    switch (fault.kind) {
      case 'kill':
      case 'stop':
        return each(
          [fault.node],
          fault.kind === 'stop' ? 'stopped' : fault.how === 'power' ? 'without power' : 'killed',
          until((other) => other.kind === 'restart' && other.node === fault.node),
        );
      case 'pause':
        return each([fault.node], 'frozen', endOf(fault));
      case 'slow-disk':
      case 'hung-disk':
        return each([fault.node], 'slow disk', endOf(fault));
      case 'full-disk':
        return each([fault.node], 'full disk', endOf(fault));
      case 'firewall':
        return each([fault.node], 'bad links', endOf(fault));
      case 'partition': {
        const largest = fault.groups.reduce((a, b) => (b.length > a.length ? b : a), []);
        const minority = [...new Set(fault.groups.filter((group) => group !== largest).flat())];
        return each(minority, 'cut off', healed(['heal', 'partition']));
      }
      case 'block':
        return fault.from.length <= fault.to.length
          ? each(fault.from, 'mute', healed(['heal']))
          : each(fault.to, 'deaf', healed(['heal']));
      case 'disturb':
        return each([fault.from], 'bad links', healed(['heal']));
      default:
        return [];
    }
  });
}

/** A time without a change of the faults. */
export interface SteadySpan {
  readonly fromMs: number;
  readonly toMs: number;
  /** Nodes that cannot do their part. A slow disk does not count. */
  readonly impaired: ReadonlySet<string>;
}

/** Divides the time in which clients write at each beginning and end of a fault. */
export function steadySpans({
  plan,
  faults,
  formedAtMs,
  events,
}: Pick<ClusterHistory, 'plan' | 'faults' | 'formedAtMs' | 'events'>): readonly SteadySpan[] {
  const moments = [formedAtMs, ...faults.flatMap((fault) => [fault.atMs, endOf(fault)]), plan.quietAtMs];
  const ordered = [...new Set(moments)].sort((a, b) => a - b);
  const all = impairments(faults.filter(isStarted(faults, events)), plan.quietAtMs).filter(
    ({ what }) => what !== 'slow disk',
  );
  return ordered.slice(0, -1).map((fromMs, index) => ({
    fromMs,
    toMs: ordered[index + 1] as number,
    impaired: new Set(all.filter((each) => each.fromMs <= fromMs && fromMs < each.toMs).map(({ node }) => node)),
  }));
}

/** A node that was started again and did not start is still down. */
function isStarted(faults: readonly ClusterFault[], events: ClusterHistory['events']) {
  return (fault: ClusterFault, index: number): boolean => {
    if (fault.kind !== 'restart') return true;
    const nextMs = faults.slice(index + 1).find((other) => other.kind === 'restart' && other.node === fault.node)?.atMs;
    return !events.some(
      ({ kind, node, atMs }) =>
        kind === 'start-failed' && node === fault.node && atMs >= fault.atMs && atMs < (nextMs ?? Infinity),
    );
  };
}
