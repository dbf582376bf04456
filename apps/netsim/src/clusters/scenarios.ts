import { randomFaults } from '@engram/cluster/internal/simulation';
import { memoryScenarios } from '../memories/scenarios.js';
import { named } from '../named.js';
import { calmMs, type ClusterScenario } from './scenario.js';

/** All scenarios whose nodes replicate a ledger. */
export const clusterScenarios: readonly ClusterScenario[] = [
  {
    name: 'failover',
    summary: 'The primary of some partitions is killed, and starts again twelve seconds later.',
    schedule(names, random) {
      const node = random.pick(names);
      return [
        { atMs: calmMs, kind: 'kill', node, how: random.pick(['process', 'power']) },
        { atMs: calmMs + 12_000, kind: 'restart', node },
      ];
    },
  },
  {
    name: 'hand-over',
    summary:
      'A node stops in order, as for an update: it hands its partitions over first. It returns eight seconds later.',
    schedule(names, random) {
      const node = random.pick(names);
      return [
        { atMs: calmMs, kind: 'stop', node },
        { atMs: calmMs + 8_000, kind: 'restart', node },
      ];
    },
  },
  {
    name: 'rolling-restart',
    summary: 'Every node is stopped in order and started again, one after the other, as in an update of the cluster.',
    schedule: (names, random) =>
      random
        .shuffle(names)
        .flatMap((node, index) => [
          { atMs: calmMs + index * 9_000, kind: 'stop', node } as const,
          { atMs: calmMs + index * 9_000 + 4_000, kind: 'restart', node } as const,
        ]),
  },
  {
    name: 'split',
    summary: 'A minority with the primary of some partitions is cut off, while clients go on writing to both sides.',
    schedule(names, random) {
      const minority = [random.pick(names)];
      const majority = names.filter((name) => !minority.includes(name));
      return [
        { atMs: calmMs, kind: 'partition', groups: [minority, majority] },
        { atMs: calmMs + 11_000 + random.below(4_000), kind: 'heal' },
      ];
    },
  },
  {
    name: 'one-way',
    summary: 'The network fails in one direction: a node still hears the others, or is still heard, but not both.',
    schedule(names, random) {
      const node = [random.pick(names)];
      const others = names.filter((name) => !node.includes(name));
      const [from, to] = random.chance(0.5) ? [node, others] : [others, node];
      return [
        { atMs: calmMs, kind: 'block', from, to },
        { atMs: calmMs + 12_000, kind: 'heal' },
      ];
    },
  },
  {
    name: 'pause',
    summary: 'A primary freezes for longer than its lease, and then goes on as if nothing had happened.',
    schedule: (names, random) => [
      { atMs: calmMs, kind: 'pause', node: random.pick(names), forMs: 8_000 + 100 * random.below(60) },
    ],
  },
  {
    name: 'power-cut',
    summary: 'All machines lose power at one moment, and are back within three seconds.',
    schedule: (names, random) =>
      names.flatMap((node) => [
        { atMs: calmMs, kind: 'kill', node, how: 'power' } as const,
        { atMs: calmMs + 1_000 + random.below(2_000), kind: 'restart', node } as const,
      ]),
  },
  {
    name: 'lost-disk',
    summary: 'A machine dies, and returns with an empty disk. The others give it its replicas again.',
    schedule(names, random) {
      const node = random.pick(names);
      return [
        { atMs: calmMs, kind: 'kill', node, how: 'power' },
        { atMs: calmMs + 2_000 + random.below(8_000), kind: 'restart', node, storage: 'lost' },
      ];
    },
  },
  {
    name: 'slow-disk',
    summary: 'The disk of one node becomes hundreds of times slower for twelve seconds.',
    schedule: (names, random) => [
      { atMs: calmMs, kind: 'slow-disk', node: random.pick(names), syncMs: 200 + random.below(400), forMs: 12_000 },
    ],
  },
  {
    name: 'full-disk',
    summary: 'The disk of one node is full for ten seconds, until somebody makes room.',
    schedule: (names, random) => [{ atMs: calmMs, kind: 'full-disk', node: random.pick(names), forMs: 10_000 }],
  },
  {
    name: 'join',
    summary: 'A new node joins the running cluster, and is given replicas while clients write.',
    // Replicas move after the minute of probation, once the cluster has been stable for ten seconds.
    afterwardsMs: 80_000,
    schedule: (names) => [{ atMs: calmMs, kind: 'join', node: `n${names.length + 1}` }],
  },
  {
    name: 'storm',
    summary: 'Forty seconds of random kills, power cuts, stops, pauses, network cuts, and slow or full disks.',
    schedule: (nodes, random) =>
      randomFaults(random, {
        nodes,
        kinds: ['kill', 'power-cut', 'stop', 'pause', 'partition', 'one-way', 'slow-disk', 'full-disk'],
        fromMs: calmMs,
        untilMs: calmMs + 40_000,
        everyMs: 3_500,
        lastsMsMax: 6_000,
      }),
  },
];

/** Throws `invalid_argument` with the nearest name if the name is unknown. */
export const clusterScenarioNamed = (name: string): ClusterScenario =>
  named('scenario', name, [...clusterScenarios, ...memoryScenarios]);
