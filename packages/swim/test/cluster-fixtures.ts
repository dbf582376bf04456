/** What both tiers of cluster.spec.ts use. */
import type { MemberChange, SwimEffect } from '../src/core/index.js';
import { simulateSwim, type SeenEffect, type SimulatedSwim, type SimulateSwimOptions } from '../src/testing/index.js';

/** A cluster, and all effects of its cores. */
export class Observed {
  readonly cluster: SimulatedSwim;
  readonly seen: SeenEffect[] = [];

  constructor(options: SimulateSwimOptions) {
    this.cluster = simulateSwim({ seeds: 1, ...options });
    this.cluster.onEffect((seen) => this.seen.push(seen));
  }

  runTo(untilMs: number): void {
    this.cluster.run({ untilMs });
  }

  /** The first time of that change to that member on each node, from `sinceMs` on. */
  changes(kind: MemberChange['kind'], id: string, sinceMs = 0): ReadonlyMap<string, number> {
    const first = new Map<string, number>();
    for (const { atMs, node, effect } of this.cluster.changes) {
      if (atMs >= sinceMs && effect.kind === kind && effect.member.id === (id as never) && !first.has(node))
        first.set(node, atMs);
    }
    return first;
  }

  /** Members that were declared dead, once for each node that recorded it. */
  deaths(sinceMs = 0): string[] {
    return this.cluster.changes.flatMap(({ atMs, effect }) =>
      atMs >= sinceMs && effect.kind === 'member-dead' ? [effect.member.id] : [],
    );
  }

  effects<Kind extends SwimEffect['kind']>(
    kind: Kind,
    sinceMs = 0,
  ): { readonly node: string; readonly effect: Extract<SwimEffect, { kind: Kind }> }[] {
    return this.seen.filter(({ atMs, effect }) => atMs >= sinceMs && effect.kind === kind) as never;
  }
}

export const names = (from: number, to: number): string[] =>
  Array.from({ length: to - from }, (_, i) => `n${from + i}`);
/** Returns the time until all views agree. Throws if that takes longer than `withinMs`. */
export const convergeMs = ({ cluster }: Observed, withinMs: number): number => cluster.runUntilConverged({ withinMs });
