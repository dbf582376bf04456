import { instant, parseClusterId, parseNodeId, Random, wake } from '@engram/kernel';
import { expect, test } from 'vitest';
import * as placement from './index.js';
import {
  choosePrimary,
  clusterMapCodec,
  clusterMapOf,
  copiesOf,
  decodeAcceptorState,
  difference,
  encodeAcceptorState,
  firstState,
  firstTable,
  initialTable,
  LeaseHolder,
  mapChanges,
  mapProblem,
  planPlacement,
  previewMoves,
  Promotion,
  Proposer,
  Rebalancer,
  replicasOf,
  resolveLeaseOptions,
  rosterNode,
  type ClusterMap,
  type MapContent,
  type PartitionPlacement,
} from './index.js';

const roster = ['ann', 'bob', 'cem', 'dot'].map((name) => rosterNode(name));
const [ann, bob, cem, dot] = [parseNodeId('ann'), parseNodeId('bob'), parseNodeId('cem'), parseNodeId('dot')];
const voter = { id: bob, storageId: 'bob' };
const deposed = { nodes: [dot], since: 3 };
const now = instant(0);

const content: MapContent = {
  clusterId: parseClusterId('tea'),
  policies: { followersWanted: 2, ack: 'quorum', partitionPolicy: 'majority' },
  roster,
  table: [{ epoch: 1, primary: ann, followers: [bob, cem], previousPrimaries: deposed }],
};
/** The same map as a program with the deprecated names writes it. */
const oldContent = {
  ...content,
  policies: { factor: 2, ack: 'quorum', partition: 'majority' },
  table: [{ epoch: 1, primary: ann, replicas: [bob, cem], deposed }],
} as unknown as MapContent;
const oldMap = { ...oldContent, epoch: 7, partitions: 1, voters: [voter] } as ClusterMap;

test('renamed constants and functions are those of today', () => {
  expect([placement.copiesMax, placement.factorMax]).toEqual([placement.replicasMax, placement.followersMax]);
  expect(placement.everyVoter({ voters: [voter], previousVoters: [voter] })).toEqual([voter]);
  expect(copiesOf({ epoch: 1, primary: ann, replicas: [bob] })).toEqual([ann, bob]);
});

test('tables planned with `factor` are the same tables, with `replicas` for `followers`', () => {
  const table = initialTable(roster.slice(0, 3), 8, { followersWanted: 1 });
  const plan = planPlacement({ roster, policies: { followersWanted: 1 }, table });
  const oldTable = firstTable(roster.slice(0, 3), 8, { factor: 1 });
  const oldPlan = planPlacement({ roster, policies: { factor: 1 }, table: oldTable.map((one) => ({ ...one })) });

  expect(oldTable).toEqual(table.map(({ followers, ...rest }) => ({ ...rest, replicas: followers })));
  expect(oldPlan.table).toEqual(plan.table.map(({ primary, followers }) => ({ primary, replicas: followers })));
  expect(previewMoves(oldTable, oldPlan.table).copies).toEqual(previewMoves(table, plan.table).replicas);
  expect(previewMoves(oldTable, oldPlan.table).copies).toHaveLength(4);
  expect(difference({ primary: ann, replicas: [bob] }, { primary: ann, replicas: [cem] }).added).toEqual([cem]);
});

test('the exported balancer keeps the gaps of a table, and refuses what is no table', () => {
  const policies = { factor: 1 };

  expect(planPlacement({ roster, policies, table: [undefined] }).table[0]!.replicas).toHaveLength(1);
  expect(() => planPlacement({ roster, policies } as never)).toThrow('needs the current table');
  expect(() => previewMoves([], undefined as never)).toThrow('needs the current table');
});

test('a map with the deprecated names is valid, and is encoded to the same bytes', () => {
  expect(mapProblem(oldContent)).toBeUndefined();
  expect(clusterMapCodec.encode(oldContent)).toEqual(clusterMapCodec.encode(content));
});

test('a decoded map has the deprecated names, and neither equality nor JSON sees them', () => {
  const decoded = clusterMapCodec.decode(clusterMapCodec.encode(content))!;
  const map = clusterMapOf(firstState(decoded, [voter]).accepted!.state);

  expect([map.epoch, map.policies.factor, map.policies.partition]).toEqual([1, 2, 'majority']);
  expect([map.table[0]!.replicas, map.table[0]!.deposed]).toEqual([[bob, cem], deposed]);
  expect(map).toStrictEqual({ ...content, version: 1, partitions: 1, voters: [voter] });
  expect(JSON.parse(JSON.stringify(decoded))).toEqual(content);
});

test('a copy of a map that sets a deprecated name changes that field', () => {
  const map = clusterMapOf(firstState(content, [voter]).accepted!.state);
  const changed = { ...map, policies: { ...map.policies, factor: 1 }, table: [{ ...map.table[0]!, replicas: [bob] }] };

  expect(mapChanges(map, changed).map(({ kind }) => kind)).toEqual(['policies-changed', 'replicas-changed']);
  expect(clusterMapCodec.decode(clusterMapCodec.encode(changed))).toMatchObject({
    policies: { followersWanted: 1 },
    table: [{ followers: [bob] }],
  });
});

test("a caller's own field `replicas`, which includes the primary, is not taken for the followers", () => {
  expect(replicasOf({ ...content.table[0]!, replicas: [ann, bob, cem] })).toEqual([ann, bob, cem]);
});

test('a state of the register is written and read with `change`', () => {
  const { promised, accepted } = firstState(content, [voter]);
  const { changeId: _, ...state } = { ...accepted!.state, change: 'ann#1' };
  const bytes = encodeAcceptorState({ promised, accepted: { ...accepted!, state: state as never } }, clusterMapCodec);

  expect(accepted!.state.change).toBe('');
  expect(Object.values(decodeAcceptorState(bytes, clusterMapCodec))[1].accepted.state.change).toBe('ann#1');
});

test('a proposer learns voters from `voters-heard`', () => {
  const proposer = new Proposer(ann, Random.fromSeed('ann'), {
    voters: [],
    previousVoters: undefined,
    votersVersion: 0,
  });
  proposer.handle({ kind: 'voters-heard', voters: [voter], votersVersion: 2 }, now);

  expect(proposer.known.voters).toEqual([voter]);
});

test('a lease holder waits for `deposed` primaries, and gives up its lease when `resigned`', () => {
  const holder = new LeaseHolder(ann);
  holder.handle({ kind: 'map-learned', mapEpoch: 3, electorate: { voters: [voter], previousVoters: undefined } }, now);
  const reply = { kind: 'granted', attempt: 1, mapEpoch: 3, others: [], unknownForMs: 0 } as const;
  holder.handle({ kind: 'reply-received', from: voter, reply }, now);

  expect(holder.runsOutAt).toBe(700_000);
  expect(holder.mayAcknowledge(oldContent.table[0]!, now)).toBe(false);
  expect([holder.hasRunOut(dot, 3, now), holder.hasRunOut(dot, 3, instant(3_000_000))]).toEqual([false, true]);
  expect(holder.handle({ kind: 'resigned' }, now)).toEqual([{ kind: 'lease-lost' }]);
});

test('lease options need no `leastMs` for a long `renewMs`, and may be resolved twice', () => {
  const resolved = resolveLeaseOptions({ durationMs: 2_000, renewMs: 500 });

  expect(resolved.leastMs).toBe(1_000);
  expect(resolveLeaseOptions(resolved)).toEqual(resolved);
});

test('choosePrimary keeps the `deposed` primaries of a placement', () => {
  const progress = new Map([bob, cem].map((id, seq) => [id, { epoch: 1, seq }]));
  const choice = choosePrimary(oldContent.table[0]!, progress, 'majority', 8) as { placement: PartitionPlacement };

  expect(choice.placement.replicas).toEqual([bob, ann]);
  expect(choice.placement.deposed).toEqual({ nodes: [dot, ann], since: 8 });
});

test('a promotion inquires, seals and changes the map', () => {
  const promotion = new Promotion(ann, oldMap);
  const reply = { kind: 'state', attempt: 1, node: ann, runsOutInMs: 0 } as const;

  expect(promotion.handle({ kind: 'started' }, now)).toMatchObject([{ kind: 'inquire', to: voter }]);
  expect(promotion.handle({ kind: 'lease-answered', from: voter, reply }, now)).toMatchObject([
    { kind: 'seal', to: bob },
    { kind: 'seal', to: cem },
  ]);
  promotion.handle({ kind: 'sealed', from: bob, progress: [{ partition: 0, epoch: 1, seq: 4 }] }, now);
  const table = [{ epoch: 2, primary: cem, replicas: [bob, ann], deposed: { nodes: [dot, ann], since: 8 } }];
  expect(promotion.handle({ kind: 'sealed', from: cem, progress: [{ partition: 0, epoch: 1, seq: 5 }] }, now)).toEqual([
    { kind: 'change', expectedEpoch: 7, content: { ...oldContent, table } },
  ]);
  expect(promotion.handle({ kind: 'changed', map: oldMap }, now)).toMatchObject([{ kind: 'ended', promoted: [0] }]);
});

test('a promotion gives up while the lease runs', () => {
  const promotion = new Promotion(ann, oldMap, { leaseTimeoutMs: 100 });
  promotion.handle({ kind: 'started' }, now);

  expect(promotion.handle(wake, promotion.nextWake()!)).toEqual([{ kind: 'given-up', reason: 'lease-still-runs' }]);
  expect(promotion.phase).toBe('over');
});

test('a rebalancer marks a move, copies, switches and drops the old replica', () => {
  const rebalancer = new Rebalancer([{ primary: ann, replicas: [bob, dot] }]);
  const steps: string[] = [];
  let map = oldMap;
  const effects = [...rebalancer.handle({ kind: 'map-learned', map }, now)];
  for (const effect of effects) {
    steps.push(effect.kind);
    if (effect.kind === 'change') {
      map = { ...map, ...effect.content, epoch: effect.expectedEpoch + 1 };
      effects.push(...rebalancer.handle({ kind: 'map-learned', map }, now));
    } else if (effect.kind === 'copy' || effect.kind === 'catch-up') {
      const kind = effect.kind === 'copy' ? 'copied' : 'caught-up';
      effects.push(...rebalancer.handle({ kind, partition: 0, to: effect.to }, now));
    }
  }

  expect(steps).toEqual(['change', 'copy', 'catch-up', 'change', 'drop', 'done']);
  expect(map.table).toEqual([{ epoch: 2, primary: ann, replicas: [bob, dot], deposed }]);
});
