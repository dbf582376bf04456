import type { Random } from '@engram/kernel';
import type { NetworkCondition } from '@engram/kernel/internal/lasting-conditions';
import { randomFaultSchedule, type FaultAction } from '@engram/kernel/sim';
import { fileDamages, type FileDamage } from './file-damage.js';

/**
 * A fault of a cluster, or the end of one, as plain data. A fault that makes no sense at its moment has no effect, so a
 * schedule stays valid when any of its faults are removed.
 */
export type ClusterFault = (
  | Exclude<FaultAction, { kind: 'move-address' }>
  | ({ readonly atMs: number; readonly node: string } & (
      | { readonly kind: 'slow-disk'; readonly syncMs: number; readonly forMs: number }
      | { readonly kind: 'hung-disk'; readonly forMs: number }
      | { readonly kind: 'full-disk'; readonly forMs: number }
      /** A heal does not end it. One at a time. */
      | { readonly kind: 'firewall'; readonly condition: Omit<NetworkCondition, 'node'>; readonly forMs: number }
      /** After this time, the node restarts with its disk as it is now. */
      | { readonly kind: 'older-disk'; readonly forMs: number }
      | { readonly kind: 'join' }
    ))
) & {
  /** The random fault that this action is a part of. */
  readonly of?: FaultKind;
  /** A restart with lost storage loses only one file, in this way. A node that then refuses to start gets an empty disk. */
  readonly damage?: FileDamage;
};

const ofLinksAndClocks = ['disturb', 'jump-wall-clock', 'drift'] as const;
const ofProcesses = ['power-cut', 'kill', 'stop', 'pause', 'blackout'] as const;
const ofNetworkAndDisks = ['partition', 'one-way', 'ring', 'slow-disk', 'full-disk'] as const;
export const faultKinds = [...ofProcesses, ...ofNetworkAndDisks, ...ofLinksAndClocks] as const;
export type FaultKind = (typeof faultKinds)[number];

export interface RandomFaultsOptions {
  readonly nodes: readonly string[];
  readonly kinds: readonly FaultKind[];
  readonly fromMs: number;
  /** Every fault is over by then. */
  readonly untilMs: number;
  /** Mean time between two faults. */
  readonly everyMs: number;
  readonly lastsMsMax: number;
  /** The most nodes that are down or paused at once, except in a blackout. @default all */
  readonly downMax?: number;
  /** Whether one machine returns with an empty disk. Two of three replicas must never be lost together. */
  readonly losesDisk?: boolean;
  /** The machines that it may be. @default all nodes */
  readonly disks?: readonly string[];
  /** The chance that it is stopped instead, and returns with one damaged file. @default 0 */
  readonly damageChance?: number;
}

/** Draws a schedule, in the order of time. */
export function randomFaults(random: Random, options: RandomFaultsOptions): ClusterFault[] {
  const { nodes, kinds, fromMs, untilMs, everyMs, lastsMsMax, downMax = nodes.length } = options;
  const schedule: ClusterFault[] = [];
  const downUntilMs = new Map<string, number>();
  const endAfter = (atMs: number): number => Math.min(untilMs, atMs + 200 + random.below(lastsMsMax));
  const down = (atMs: number, node: string, endMs: number): ClusterFault[] => [
    { atMs, kind: 'kill', node, how: 'power' },
    { atMs: endMs, kind: 'restart', node },
  ];

  function one(kind: FaultKind, atMs: number): readonly ClusterFault[] {
    const [node, ...others] = random.shuffle(nodes) as [string, ...string[]];
    const endMs = endAfter(atMs);
    const forMs = endMs - atMs;
    const restart = { atMs: endMs, kind: 'restart', node } as const;
    const heal = { atMs: endMs, kind: 'heal' } as const;
    if (kind !== 'blackout' && ofProcesses.some((each) => each === kind)) {
      const away = nodes.filter((each) => (downUntilMs.get(each) ?? 0) >= atMs);
      if (away.length >= downMax || away.includes(node)) return [];
      downUntilMs.set(node, endMs);
    }
    switch (kind) {
      case 'power-cut':
        return down(atMs, node, endMs);
      case 'kill':
      case 'stop':
        return [{ atMs, kind, node }, restart];
      case 'pause':
        return [{ atMs, kind, node, forMs }];
      case 'blackout':
        return nodes.flatMap((each) => down(atMs, each, Math.min(untilMs, atMs + 200 + random.below(everyMs))));
      case 'partition': {
        const friends = others.splice(0, random.below(Math.floor(nodes.length / 2)));
        return [{ atMs, kind, groups: [[node, ...friends].sort(), others.sort()] }, heal];
      }
      case 'one-way':
        return [{ atMs, kind: 'block', from: [node], to: others.slice(0, 1) }, heal];
      case 'ring': {
        // Each node reaches its two neighbours, so in a ring of five it sees a majority of its own.
        const groups = nodes.map((each, at) => [each, nodes[(at + 1) % nodes.length]!]);
        return [
          { atMs, kind: 'partition', groups },
          { ...heal, atMs: endAfter(endMs) },
        ];
      }
      case 'slow-disk':
        return [{ atMs, kind, node, syncMs: 20 + random.below(500), forMs }];
      case 'full-disk':
        // Disks of the same size often fill up together.
        return (random.chance(0.3) ? nodes : [node]).map((each) => ({ atMs, kind, node: each, forMs }));
      default: {
        const span = { nodes, fromMs: 0, untilMs: 3, everyMs: 1 };
        const fault = { ...randomFaultSchedule(random, { ...span, kinds: [kind] })[0], atMs } as ClusterFault;
        return kind === 'disturb' ? [fault, heal] : [fault];
      }
    }
  }

  for (let atMs = fromMs + random.below(everyMs); atMs < untilMs; atMs += 1 + random.below(2 * everyMs)) {
    const kind = random.pick(kinds);
    const [first, ...rest] = one(kind, atMs);
    if (first) schedule.push({ ...first, of: kind }, ...rest);
  }
  if (options.losesDisk === true) {
    const atMs = fromMs + random.below(untilMs - fromMs);
    const [node, files] = [random.pick(options.disks ?? nodes), random.fork('files')];
    const restart = { atMs: atMs + 1, kind: 'restart', node, storage: 'lost' } as const;
    if (files.chance(options.damageChance ?? 0))
      schedule.push({ atMs, kind: 'stop', node }, { ...restart, damage: files.pick(fileDamages) });
    else schedule.push({ atMs, kind: 'kill', node, how: 'power' }, restart);
  }
  return schedule.sort((a, b) => a.atMs - b.atMs);
}

/**
 * One disk goes back by its last syncs or by seconds, mostly in an outage of all nodes. The others return with it, since only
 * they can show what it has lost.
 */
export function olderDisk(random: Random, nodes: readonly string[], fromMs: number): ClusterFault[] {
  const backAtMs = fromMs + 4_500 + random.below(500);
  const forMs = random.pick([30, 300, 2_000, 4_500]);
  const node = random.pick(nodes);
  const down = (each: string, atMs: number, downMs: number): ClusterFault[] => [
    { atMs, kind: 'kill', node: each, how: 'power', of: 'power-cut' },
    { atMs: atMs + downMs, kind: 'restart', node: each },
  ];
  const others = nodes.filter((each) => each !== node);
  const lagging = random.pick(others);
  // It then misses all that the older disk loses, and the two look like a sound majority.
  const staysAway = random.chance(0.5);
  const running = others.filter((each) => !staysAway || each !== lagging);
  const schedule: ClusterFault[] = [
    // The oldest copies also lack the votes and promises of this failover.
    ...down(lagging, fromMs + 500, staysAway ? backAtMs - fromMs - 500 : 1_200),
    { atMs: backAtMs - forMs, kind: 'older-disk', node, forMs },
    ...(random.chance(0.75) ? running.flatMap((each) => down(each, backAtMs, 1 + random.below(300))) : []),
  ];
  return schedule.sort((a, b) => a.atMs - b.atMs);
}
