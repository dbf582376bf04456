/** Faults that leave most of a cluster working, and that last long enough for it to work around them. */
import type { ClusterFault } from '@engram/cluster/internal/simulation';
import type { Random } from '@engram/kernel';
import { randomNetworkCondition } from '@engram/kernel/internal/lasting-conditions';
import type { Span } from '../model/space-model.js';

/** The zones of `n1`, `n2` and so on. A fourth node makes a voter move, and a sixth allows five voters. */
export const stormZones: readonly string[] = ['a', 'a', 'b', 'c', 'a', 'b', 'c'];

/** The ports of membership and of the other calls between simulated nodes. */
export const nodePorts: readonly number[] = [7946, 50051];

export function zoneLoss(random: Random, names: readonly string[], span: Span): readonly ClusterFault[] {
  const zone = random.pick(stormZones.slice(0, names.length));
  const lost = names.filter((_, at) => stormZones[at] === zone);
  const halfMs = (span.untilMs - span.fromMs) / 2;
  const atMs = span.fromMs + random.below(halfMs);
  const endMs = atMs + 1_000 + random.below(halfMs - 1_000);
  if (random.chance(0.5))
    return lost.flatMap((node): ClusterFault[] => [
      { atMs, kind: 'kill', node, how: 'power', of: 'power-cut' },
      { atMs: endMs, kind: 'restart', node },
    ]);
  return [
    { atMs, kind: 'partition', groups: [lost, names.filter((name) => !lost.includes(name))], of: 'partition' },
    { atMs: endMs, kind: 'heal' },
  ];
}

/** A heal repairs all links, so this one breaks again after each heal of the `others`. */
export function brokenLink(
  random: Random,
  names: readonly string[],
  { fromMs, untilMs }: Span,
  others: readonly ClusterFault[],
): readonly ClusterFault[] {
  const [one, other] = random.shuffle(names) as [string, string];
  const directions = [
    { from: [one], to: [other] },
    { from: [other], to: [one] },
  ].slice(random.below(2));
  const heals = others.flatMap(({ kind, atMs }) => (kind === 'heal' && atMs < untilMs ? [atMs] : []));
  return [
    ...[fromMs, ...heals].flatMap((atMs) =>
      directions.map((direction): ClusterFault => ({ atMs, kind: 'block', ...direction, of: 'one-way' })),
    ),
    { atMs: untilMs, kind: 'heal' },
  ];
}

export function firewall(random: Random, names: readonly string[], { fromMs, untilMs }: Span): readonly ClusterFault[] {
  const { node, ...condition } = randomNetworkCondition(random, names, nodePorts);
  return [{ atMs: fromMs, kind: 'firewall', node, condition, forMs: untilMs - fromMs, of: 'one-way' }];
}

export function badDisk(random: Random, names: readonly string[], { fromMs, untilMs }: Span): readonly ClusterFault[] {
  const syncMs = random.pick([400, 1_500, Infinity]);
  const fault = { atMs: fromMs, node: random.pick(names), forMs: untilMs - fromMs, of: 'slow-disk' } as const;
  return [syncMs === Infinity ? { ...fault, kind: 'hung-disk' } : { ...fault, kind: 'slow-disk', syncMs }];
}
