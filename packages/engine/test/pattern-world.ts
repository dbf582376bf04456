import { Driver, type SpaceId } from '@engram/kernel';
import { SimWorld, type SimEnv } from '@engram/kernel/sim';
import type { Pattern } from '@engram/memory';
import { PatternGossip, type PatternGossipEvent } from '../src/core/patterns/pattern-gossip.js';
import { RecordTable } from '../src/core/patterns/record-table.js';
import { pattern } from './pattern-fixtures.js';

export const roundMs = 5_000;

export interface PatternNode {
  readonly records: RecordTable;
  readonly core: PatternGossip;
  dispatch(event: PatternGossipEvent): void;
  consolidate(space: string, patterns: readonly Pattern[]): void;
  forget(space: string, id: string): void;
}

/** Nodes that run only the gossip of patterns, over simulated datagrams. */
export class PatternWorld {
  readonly world: SimWorld;
  readonly names: readonly string[];
  readonly reports: string[] = [];
  bytes = 0;
  /** The most bytes that one event made a node send. */
  burstBytes = 0;

  constructor(seed: number, nodes: number, loss = 0) {
    this.world = new SimWorld({ seed, link: { loss } });
    this.names = Array.from({ length: nodes }, (_, index) => `n${index + 1}`);
    for (const name of this.names) this.world.addNode(name, (env) => this.#start(env));
    this.run(1);
  }

  get nodes(): readonly PatternNode[] {
    return this.names.map((name) => this.world.node<PatternNode>(name).process!);
  }

  get areEqual(): boolean {
    return new Set(this.nodes.map(({ core }) => core.root)).size === 1;
  }

  run(forMs: number): void {
    this.world.run({ untilMs: this.world.nowMs + forMs });
  }

  /** Returns the time until all agree, in steps of 100 ms. Infinity after `limitMs`. */
  untilEqual(limitMs = 60_000): number {
    for (let ms = 0; ms <= limitMs; ms += 100) {
      if (this.areEqual) return ms;
      this.run(100);
    }
    return Infinity;
  }

  #start(env: SimEnv): PatternNode {
    const forgotten = new Set<string>();
    const wallClockMs = (): number => Math.round(this.world.nowMs);
    const records = new RecordTable({ isForgotten: (_, id) => forgotten.has(id), wallClockMs });
    const core = new PatternGossip(records, env.random.fork('patterns'), roundMs);
    const driver = new Driver(core, env.clock, (effect) => {
      if (effect.kind === 'peer-reported') return void this.reports.push(effect.reason);
      this.bytes += effect.bytes.length;
      env.datagrams.send(`${effect.to}:7946`, effect.bytes);
    });
    env.datagrams.onReceive((from, bytes) => {
      const before = this.bytes;
      driver.dispatch({ kind: 'received', from: from.split(':')[0]!, bytes });
      this.burstBytes = Math.max(this.burstBytes, this.bytes - before);
    });
    driver.dispatch({ kind: 'peers', peers: this.names.filter((name) => name !== env.id) });
    return {
      records,
      core,
      dispatch: (event) => driver.dispatch(event),
      consolidate(space, patterns) {
        records.write(space as SpaceId, env.id, { atMs: wallClockMs(), digest: 1, patterns });
        driver.dispatch({ kind: 'changed', space: space as SpaceId });
      },
      forget(space, id) {
        forgotten.add(id);
        records.scrub(space as SpaceId);
        driver.dispatch({ kind: 'changed', space: space as SpaceId });
        driver.dispatch({ kind: 'forgot' });
      },
    };
  }
}

/**
 * Splits 100 nodes in two at a random place, with 20 % loss throughout. Both sides consolidate the same spaces, some just before the
 * heal, and one forgets a memory. Nobody tells the nodes of the split or the heal. Returns the time from the heal until all agree.
 *
 * @throws Error if what they agree on has lost a pattern, or has the forgotten one
 */
export function healTrial(seed: number): number {
  const trial = new PatternWorld(seed, 100, 0.2);
  const { world, names, nodes } = trial;
  const cut = 1 + ((seed * 37) % 99);
  const onSide = (side: number, at: number): PatternNode =>
    side === 0 ? nodes[(seed + 7 * at) % cut]! : nodes[cut + ((seed + 7 * at) % (100 - cut))]!;
  const spaces = ['space-a', 'space-b'];
  nodes[0]!.consolidate('secrets', [pattern('secret', ['s', 't']), pattern('public', ['t', 'u'])]);
  trial.run(2 * roundMs);
  world.network.partition([names.slice(0, cut), names.slice(cut)]);
  for (const [at, space] of spaces.entries()) {
    trial.run(2_000 + (seed % 10) * 100);
    for (const side of [0, 1])
      onSide(side, at).consolidate(space, [pattern('both', ['a']), pattern(`side${side}`, ['b'])]);
    if (at === 0) nodes[0]!.forget('secrets', 's');
  }
  world.network.heal();
  const tookMs = trial.untilEqual();
  const seen = (space: string): string | undefined =>
    nodes[99]!.records
      .get(space as SpaceId)
      ?.patterns(0)
      .map(({ label, confidence }) => `${label} ${confidence}`)
      .join();
  const isRight =
    seen('secrets') === 'public 0.8' && spaces.every((space) => seen(space) === 'both 0.8,side0 0.4,side1 0.4');
  if (tookMs < Infinity && (!isRight || trial.reports.length > 0))
    throw new Error(`seed ${seed}: ${[...['secrets', ...spaces].map(seen), ...trial.reports].join('; ')}`);
  return tookMs;
}
