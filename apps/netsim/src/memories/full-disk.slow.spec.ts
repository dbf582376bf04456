/** Nodes without room, and moves that cannot end. */
import type { MemoryOperations } from '@engram/engine/internal/node';
import type { EngramError, MemoryId, NodeId, SpaceId } from '@engram/kernel';
import { replicasOf } from '@engram/placement/internal/core';
import { expect, test } from 'vitest';
import { MemoryCluster } from './cluster.js';

const partitions = 16;
const spaces = Array.from({ length: 24 }, (_, at) => `team-${at}` as SpaceId);

class Trial extends MemoryCluster {
  #written = 0;

  static async formed(nodes: number, joiner = false): Promise<Trial> {
    const trial = new Trial({ seed: 1, nodes, partitions, joiner });
    expect(await trial.run(60_000, () => trial.isReady)).toBe(true);
    await trial.run(3_000);
    expect(await trial.storeInAll('n1')).toEqual(['stored']);
    return trial;
  }

  machine = (id: string) => this.machines.find((machine) => machine.id === id)!;
  node = (id: string) => this.machine(id).process!.node!;
  primariesOf = (id: string): number => this.map!.table.filter(({ primary }) => primary === id).length;
  replicasOn = (id: string): number => this.map!.table.filter((each) => replicasOf(each).includes(id as NodeId)).length;
  movesTo = (id: string): number => this.map!.table.filter(({ moving }) => moving?.to === id).length;
  /** The reason of a node, as each running node knows it. */
  reasonsOf = (id: string) => this.running.map(({ node }) => node!.membership.node(id as NodeId)?.lackOfRoom?.reason);

  /** Stores a memory in every space at once. Resolves to the distinct outcomes. */
  storeInAll(through: string): Promise<string[]> {
    const id = `m${this.#written++}` as MemoryId;
    return this.#inAll(through, 'stored', (operations, space) =>
      operations.store({ space, id, content: id, tags: [] }),
    );
  }

  readInAll(through: string): Promise<string[]> {
    return this.#inAll(through, 'read', (operations, space) => operations.get(space, 'm0' as MemoryId));
  }

  async #inAll(
    through: string,
    done: string,
    ask: (operations: MemoryOperations, space: SpaceId) => unknown,
  ): Promise<string[]> {
    const outcomes = spaces.map((space) =>
      this.machine(through)
        .process!.request(5_000, (operations) => ask(operations, space))
        .then(
          () => done,
          ({ code }: EngramError) => code,
        ),
    );
    return [...new Set(await this.settle(Promise.all(outcomes)))].sort();
  }

  async addNode(): Promise<void> {
    this.join();
    expect(await this.run(20_000, () => this.map!.roster.length === this.machines.length)).toBe(true);
    const execute = (kind) => this.node('n1').replicated!.execute({ kind });
    // A plan ends its probation. The moves begin ten seconds later.
    for (const kind of ['pause-moves', 'plan-moves']) await this.settle(execute(kind));
    void this.sleep(10_000).then(() => execute('resume-moves'));
  }
}

// n1 is the controller, and all three vote.
test.each(['n1', 'n3'])('%s hands over when its disk is full, and leads again after it has had room', async (id) => {
  const trial = await Trial.formed(3);
  trial.machine(id).diskIsFull = true;
  expect(await trial.storeInAll(id)).toEqual(['stored']);
  expect(trial.primariesOf(id)).toBe(0);
  await trial.run(3_000);
  expect(trial.reasonsOf(id)).toEqual(Array(3).fill('its disk is full'));
  const { version } = trial.map!;
  await trial.run(20_000);
  expect(await trial.storeInAll(id)).toEqual(['stored']);

  // Room that does not last brings no partition back.
  for (let round = 0; round < 2; round++) {
    trial.machine(id).diskIsFull = false;
    await trial.run(12_000);
    trial.machine(id).diskIsFull = true;
    expect(await trial.storeInAll('n2')).toEqual(['stored']);
    await trial.run(3_000);
  }
  expect(trial.map!.version).toBe(version);

  trial.machine(id).diskIsFull = false;
  expect(await trial.run(60_000, () => trial.isReady && trial.primariesOf(id) >= 5)).toBe(true);
  expect(trial.reasonsOf(id)).toEqual([undefined, undefined, undefined]);
  expect(await trial.storeInAll(id)).toEqual(['stored']);
});

test('a node whose log has failed hands over', async () => {
  const trial = await Trial.formed(3);
  trial.machine('n1').diskFails = true;
  await trial.storeInAll('n2');
  expect(await trial.run(5_000, () => trial.isReady && trial.primariesOf('n1') === 0)).toBe(true);
  expect(await trial.storeInAll('n1')).toEqual(['stored']);
  await trial.run(2_000);
  expect(trial.reasonsOf('n1')).toEqual(Array(3).fill('its log has failed'));
});

test.each([[['n1', 'n2', 'n3']], [['n1', 'n2']]])(
  'with %j full, the map rests, reads go on and writes get disk_full',
  async (full) => {
    const trial = await Trial.formed(3);
    for (const id of full) trial.machine(id).diskIsFull = true;
    await trial.storeInAll('n3');
    await trial.run(8_000);
    const { version } = trial.map!;
    await trial.run(20_000);
    for (const id of ['n1', 'n3']) {
      expect(await trial.storeInAll(id)).toEqual(['disk_full']);
      expect(await trial.readInAll(id)).toEqual(['read']);
      expect(trial.node(id).replicated!.hasQuorum()).toBe(true);
    }
    expect(trial.map!.version).toBe(version);
    for (const id of full) trial.machine(id).diskIsFull = false;
    await trial.run(10_000);
    expect(await trial.storeInAll('n1')).toEqual(['stored']);
  },
);

test('a full node can be decommissioned', async () => {
  const trial = await Trial.formed(4);
  trial.machine('n2').diskIsFull = true;
  await trial.storeInAll('n1');
  const node = 'n2' as NodeId;
  await trial.settle(trial.node('n1').replicated!.execute({ kind: 'decommission', node, force: false }));
  expect(await trial.run(40_000, () => trial.map!.roster.length === 3)).toBe(true);
  expect(await trial.storeInAll('n1')).toEqual(['stored']);
});

test('the replicas on a disk that stays full move to the nodes with room, also while another disk is replaced', async () => {
  const trial = await Trial.formed(4);
  const replicas = trial.replicasOn('n4');
  trial.machine('n4').diskIsFull = true;
  await trial.storeInAll('n1');
  await trial.run(8_000);
  expect(trial.replicasOn('n4')).toBe(replicas);
  expect(await trial.run(22_000, () => trial.replicasOn('n4') === 0)).toBe(true);

  trial.machine('n1').restart('empty');
  await trial.run(5_000);
  expect(await trial.run(25_000, () => trial.isReady && trial.replicasOn('n1') === partitions)).toBe(true);
  expect(await trial.readInAll('n1')).toEqual(['read']);

  trial.machine('n4').diskIsFull = false;
  expect(await trial.run(60_000, () => trial.replicasOn('n4') >= replicas - 1)).toBe(true);
});

const troubles: Record<string, (trial: Trial) => void> = {
  'a full disk': (trial) => void (trial.machine('n4').diskIsFull = true),
  'a disk that takes a minute for a sync': (trial) => void (trial.machine('n4').diskSyncMs = 60_000),
  'no connections for replication': (trial) => {
    const { links } = trial.node('n4').replicated!;
    links.send = () => undefined;
  },
};

test.each(Object.keys(troubles))('moves to a newcomer with %s are given up and delay no repair', async (trouble) => {
  const trial = await Trial.formed(3, true);
  await trial.addNode();
  await trial.run(3_000);
  troubles[trouble]!(trial);
  expect(await trial.run(20_000, () => trial.movesTo('n4') > 0)).toBe(true);
  // A full disk is announced. Any other trouble shows in rounds of 20 s, and the pause after the third is long.
  const rounds = (): number =>
    trial
      .node('n1')
      .replicated!.stalledTargets()
      .get('n4' as NodeId)?.failures ?? 0;
  if (trouble !== 'a full disk') expect(await trial.run(90_000, () => rounds() === 3)).toBe(true);
  expect(await trial.run(30_000, () => trial.movesTo('n4') === 0)).toBe(true);
  expect(await trial.run(15_000, () => trial.movesTo('n4') > 0)).toBe(false);
  const isNamed = (id: string): boolean =>
    trial.reasonsOf('n4')[0] !== undefined ||
    trial
      .node(id)
      .replicated!.stalledTargets()
      .has('n4' as NodeId);
  expect(['n1', 'n2', 'n3'].map(isNamed)).toEqual([true, true, true]);

  // As the controller, the wiped node has forgotten the newcomer's failures too.
  trial.machine('n1').restart('empty');
  expect(await trial.run(15_000, () => trial.replicasOn('n1') < partitions, 10)).toBe(true);
  await trial.run(1_000);
  expect(await trial.run(15_000, () => trial.replicasOn('n1') === partitions)).toBe(true);
});

test('a node that lacks RAM gets no replicas, goes on leading, and gives replicas to a newcomer', async () => {
  const trial = await Trial.formed(3, true);
  let isShort = true;
  trial.node('n2').replicated!.lacksRoomWhile(() => 'its RAM is used up');
  await trial.addNode();
  trial.node('n4').replicated!.lacksRoomWhile(() => (isShort ? 'its RAM is used up' : undefined));
  const { table } = trial.map!;
  await trial.run(20_000);
  expect(trial.map!.table).toEqual(table);
  isShort = false;
  expect(await trial.run(70_000, () => trial.replicasOn('n2') <= 13 && trial.primariesOf('n4') >= 3)).toBe(true);
  expect(trial.primariesOf('n2')).toBeGreaterThan(0);
});
