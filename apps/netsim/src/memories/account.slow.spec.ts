/** Compares the account of every node with real calls through it, in each state of a cluster. */
import { parseSpaceId } from '@engram/kernel';
import { networkConditionKinds, rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { applyFaults } from '@engram/kernel/sim';
import { replicasOf } from '@engram/placement/internal/core';
import { expect, test } from 'vitest';
import { seeds } from '../../../../tools/testing/test-tier.js';
import { reach } from './availability/trials.js';
import { MemoryCluster } from './cluster.js';
import { SimulatedRam } from './simulated-ram.js';

const policies = {
  plain: {},
  all: { ack: 'all' },
  local: { ack: 'local' },
  available: { partitionPolicy: 'available' },
  'available-all': { partitionPolicy: 'available', ack: 'all' },
};
const refusals = ['unavailable', 'deadline_exceeded', 'not_ready', 'disk_full', 'capacity_exhausted'];
const reportMethod = 'ReportService';
const budgetMs = 5_000;
/** The time within which a cluster that can serve does so. */
const settleMs = 20_000;
const seed = seeds(1)[0]!;

/** A cluster with a space of each policy in each partition, and a memory in each space. */
class Trial {
  readonly spaces = [];
  #stores = 0;

  constructor(readonly cluster: MemoryCluster) {}

  static async of(nodes: number, options = {}, prepare = (_: MemoryCluster) => {}): Promise<Trial> {
    const isAlone = nodes === 0;
    const partitions = Math.max(2, nodes);
    const cluster = new MemoryCluster({ seed, nodes, partitions, joiner: isAlone, ...options });
    prepare(cluster);
    const trial = new Trial(cluster);
    const isWhole = () => cluster.map?.table.every((each) => replicasOf(each).length === Math.min(3, nodes)) === true;
    const isFormed = () => isWhole() && !cluster.isFailingOver && trial.processes.length === nodes;
    await reach(cluster, 'the nodes start', () => (isAlone ? trial.processes.length === 1 : isFormed()));
    await cluster.run(3_000);
    await trial.#fill(partitions, isAlone);
    await cluster.run(2_000);
    return trial;
  }

  get processes() {
    return this.cluster.allMachines.flatMap(({ process }) => (process?.node ? [process] : []));
  }

  machine(id: string) {
    return this.cluster.allMachines.find((each) => each.id === id)!;
  }

  node(id: string) {
    return this.machine(id).process!.node!;
  }

  account(id: string) {
    const { process } = this.machine(id);
    return this.cluster.settle(process.request(budgetMs, () => process.node.accountant.account()));
  }

  fault(fault): void {
    applyFaults(this.cluster.world, [{ atMs: this.cluster.world.nowMs, ...fault }]);
  }

  /** A node learns of a faulty disk or a closed port only when a call meets it. */
  async keepWriting(forMs = settleMs): Promise<void> {
    const plain = this.spaces.filter(({ policy }) => policy === policies.plain);
    for (let second = 0; second < forMs / 1_000; second++) {
      const process = this.processes[second % this.processes.length];
      for (const { space } of plain) {
        const draft = { space, content: `store ${this.#stores++}`, tags: [] };
        process.request(budgetMs, (operations) => operations.store(draft)).catch(() => undefined);
      }
      await this.cluster.run(1_000);
    }
  }

  /** Every node says what its calls then meet. Returns the accounts by node. */
  async expectTrueAccounts(ids = this.processes.map(({ id }) => id)) {
    const accounts = {};
    for (const id of ids) {
      const account = (accounts[id] = await this.account(id));
      const met = await this.#call(id);
      expect(met, `through ${id}: ${account.summary}`).toEqual(this.#foretold(account));
      const isAllServed = Object.values(met).every((outcomes) => outcomes === 'served served served');
      expect(account.limits.length === 0, `${id}: ${account.summary}`).toBe(isAllServed);
      if (!isAllServed) expect([account.status, account.clusterStatus]).not.toContain('healthy');
    }
    return accounts;
  }

  /** The loss of a node does what `witness` has said that it would. */
  async expectTrueLoss(witness: string, lost: string): Promise<void> {
    const before = await this.account(witness);
    const entry = witness === lost ? this.processes.find(({ id }) => id !== lost).id : witness;
    this.machine(lost).kill('power');
    await this.cluster.run(settleMs);
    const met = await this.#call(entry);
    expect(met, before.lossSummary).toEqual(this.#foretold(before, lost));
    const isWorse = JSON.stringify(met) !== JSON.stringify(this.#foretold(before));
    expect(before.losses.some(({ node }) => node === lost)).toBe(isWorse);
  }

  async #fill(partitions: number, isAlone: boolean): Promise<void> {
    const [process] = this.processes;
    const { catalog } = process.node.engine;
    for (const [name, policy] of Object.entries(policies)) {
      if (isAlone && policy.ack === 'all') continue;
      const names = Array.from({ length: 100 }, (_, index) => parseSpaceId(`${name}-${index}`));
      for (let partition = 0; partition < partitions; partition++) {
        const space = names.find((each) => catalog.partitionOf(each) === partition);
        const { memory } = await this.cluster.settle(
          process.request(budgetMs, async (operations) => {
            const stored = await operations.store({ space, content: 'the first memory', tags: [] });
            await operations.setSpacePolicy(space, policy);
            return stored;
          }),
        );
        this.spaces.push({ space, partition, policy, id: memory.id });
      }
    }
  }

  #foretold(account, lost?: string) {
    return Object.fromEntries(
      this.spaces.map(({ space, partition, policy }) => {
        const { writes, gets, recalls } = account.serviceOf(partition, policy, lost);
        return [space, `${writes} ${gets} ${recalls}`];
      }),
    );
  }

  async #call(id: string) {
    const { process } = this.machine(id);
    // A call that hangs for twice its time limit counts as refused.
    const each = async (ask) => {
      const outcomes = this.spaces.map(() => undefined);
      for (const [at, space] of this.spaces.entries())
        process
          .request(budgetMs, (operations) => ask(operations, space))
          .catch((error) => (refusals.includes(error.code) ? 'refused' : error.message))
          .then((outcome) => (outcomes[at] = outcome));
      await this.cluster.run(2 * budgetMs, () => !outcomes.includes(undefined));
      return outcomes.map((outcome) => outcome ?? 'refused');
    };
    const gets = await each(async (operations, { space, id: memory }) => {
      await operations.get(space, memory);
      return operations.staleReason === undefined ? 'served' : 'partial';
    });
    const recalls = await each(async (operations, { space }) => {
      const { missing } = await operations.recall({ spaces: [space], cue: { text: 'first memory' }, limit: 1 });
      return missing.length === 0 ? 'served' : 'partial';
    });
    const writes = await each(async (operations, { space }) => {
      const { durability } = await operations.store({ space, content: `store ${this.#stores++}`, tags: [] });
      return durability.reached === 'provisional' ? 'provisional' : 'served';
    });
    // Whether a read is marked depends on where provisional writes wait at that moment.
    const read = (outcomes, at) =>
      writes[at] === 'provisional' && outcomes[at] === 'served' ? 'partial' : outcomes[at];
    return Object.fromEntries(
      this.spaces.map(({ space }, at) => [space, `${writes[at]} ${read(gets, at)} ${read(recalls, at)}`]),
    );
  }
}

const statuses = (accounts) =>
  Object.values(accounts).map(
    ({ status, clusterStatus, readiness }) => `${status} ${clusterStatus} ${readiness.ready}`,
  );

test('a node that runs alone', async () => {
  const trial = await Trial.of(0);
  const { n1 } = await trial.expectTrueAccounts();
  expect(statuses({ n1 })).toEqual(['healthy healthy true']);
  expect(n1.lossSummary).toBe('After the loss of this node, writes, gets and recalls would fail.');
});

test.each([1, 2])('a cluster of %i, which has too few nodes for ack=all', async (nodes) => {
  const trial = await Trial.of(nodes);
  const { n1 } = await trial.expectTrueAccounts();
  expect(n1.limits[0]).toMatchObject({ writes: 'refused', partitions: [], cause: expect.stringContaining('ack=all') });
  if (nodes === 2) await trial.expectTrueLoss('n1', 'n2');
});

test('three nodes lose one, and then another', async () => {
  const trial = await Trial.of(3);
  expect(statuses(await trial.expectTrueAccounts())).toEqual(Array(3).fill('healthy healthy true'));
  await trial.expectTrueLoss('n1', 'n1');
  const accounts = await trial.expectTrueAccounts();
  expect(statuses(accounts)).toEqual(Array(2).fill('degraded degraded true'));
  expect(accounts.n2.limits.find(({ writes }) => writes === 'refused')).toMatchObject({
    nodes: ['n1'],
    cause: 'ack=all needs 3 of 3 copies, but node n1 is down or cut off',
    spaces: 3,
  });
  await trial.expectTrueLoss('n3', 'n2');
  expect(statuses(await trial.expectTrueAccounts())).toEqual(['no_quorum critical false']);
});

test.each(['power', 'process'])(
  'after a kill (%s), calls are said to wait for a new primary, and never to fail',
  async (how) => {
    const trial = await Trial.of(3);
    trial.machine('n1').kill(how);
    const seen = new Set();
    for (let looks = 0; looks < 20; looks++) {
      seen.add((await trial.account('n2')).clusterStatus);
      await trial.cluster.run(100);
    }
    expect([...seen]).toEqual(['degraded']);
  },
);

test('five nodes lose three, one after the other', async () => {
  const trial = await Trial.of(5);
  await trial.expectTrueAccounts(['n1', 'n5']);
  for (const lost of ['n4', 'n2', 'n1']) {
    await trial.expectTrueLoss('n5', lost);
    await trial.expectTrueAccounts();
  }
});

test('five nodes whose cluster is `available` lose two', async () => {
  const trial = await Trial.of(5, { partitionPolicy: 'available' });
  for (const lost of ['n4', 'n3']) await trial.expectTrueLoss('n5', lost);
  await trial.expectTrueAccounts();
});

test('a node in minority mode, and the loss of another', async () => {
  const trial = await Trial.of(3);
  await trial.cluster.settle(trial.node('n1').replicated.setMinorityMode(true));
  await trial.cluster.run(settleMs);
  const accounts = await trial.expectTrueAccounts();
  expect(statuses(accounts)).toEqual(['degraded healthy false', 'healthy healthy true', 'healthy healthy true']);
  expect([...accounts.n2.faults.values()]).toEqual(['node n1 is in minority mode']);
  await trial.expectTrueLoss('n2', 'n3');
  await trial.expectTrueAccounts();
});

test('two of three nodes in minority mode cannot replace the third', async () => {
  const trial = await Trial.of(3);
  for (const id of ['n1', 'n2']) await trial.cluster.settle(trial.node(id).replicated.setMinorityMode(true));
  await trial.cluster.run(settleMs);
  await trial.expectTrueLoss('n1', 'n3');
  await trial.expectTrueAccounts();
});

test('a node that is cut off', async () => {
  const trial = await Trial.of(3);
  trial.fault({ kind: 'partition', groups: [['n1'], ['n2', 'n3']] });
  await trial.cluster.run(settleMs);
  const accounts = await trial.expectTrueAccounts();
  expect(statuses(accounts)).toEqual(['no_quorum critical false', 'degraded degraded true', 'degraded degraded true']);
});

test('a link that fails in one direction', async () => {
  const trial = await Trial.of(3);
  trial.fault({ kind: 'block', from: ['n1'], to: ['n2'] });
  await trial.cluster.run(settleMs);
  await trial.expectTrueAccounts();
  await trial.expectTrueLoss('n1', 'n2');
});

test.each(networkConditionKinds)('a node under the lasting condition %s', async (kind) => {
  const trial = await Trial.of(3);
  setFirewall(trial.cluster.world, rulesOf({ kind, node: 'n1', peer: 'n2' }));
  await trial.keepWriting();
  const accounts = await trial.expectTrueAccounts();
  if (kind === 'deaf-tcp')
    for (const { faults } of Object.values(accounts))
      expect(faults.get('n1')).toBe('node n1 holds no lease, because the others cannot connect to its port');
  // The two would go on over connections that cannot be opened again. The account does not count on those.
  if (kind === 'no-accept' || kind === 'refuses') expect(accounts.n2.serviceOf(0, {}, 'n3').writes).toBe('refused');
  else await trial.expectTrueLoss('n2', 'n3');
});

test.each([
  ['is cut off', (trial) => trial.fault({ kind: 'partition', groups: [['n1'], ['n2', 'n3']] })],
  ['is deaf', ({ cluster }) => setFirewall(cluster.world, rulesOf({ kind: 'deaf-tcp', node: 'n1', peer: 'n2' }))],
])('once a node %s, it is unready within 5 s, and within 8 s no node says healthy', async (_, harm) => {
  const trial = await Trial.of(3);
  const beganMs = trial.cluster.nowMs;
  harm(trial);
  await trial.cluster.run(5_000);
  expect(trial.processes.map((process) => process.saysReady())).toEqual([false, true, true]);
  const accounts = await trial.cluster.settle(
    Promise.all(trial.processes.map(({ node }) => node.accountant.account())),
  );
  expect(trial.cluster.nowMs - beganMs).toBeLessThanOrEqual(8_000);
  expect(statuses(accounts).join()).not.toContain('healthy');
});

test.each([
  ['slow', 600],
  ['hanging', 3_600_000],
])('a %s disk', async (_, syncMs) => {
  const trial = await Trial.of(3);
  trial.machine('n1').diskSyncMs = syncMs;
  await trial.keepWriting(30_000);
  expect(statuses(await trial.expectTrueAccounts())).toEqual(Array(3).fill('degraded degraded true'));
});

test('a node whose port refuses new connections learns from the others that the cluster is degraded', async () => {
  const trial = await Trial.of(3);
  await trial.account('n1');
  setFirewall(trial.cluster.world, rulesOf({ kind: 'refuses', node: 'n1', port: 50051 }));
  trial.machine('n2').restart();
  await trial.cluster.run(settleMs);
  expect(await trial.account('n1')).toMatchObject({
    clusterStatus: 'degraded',
    reasons: [expect.stringMatching(/^node n\d cannot connect to node n1$/)],
  });
});

test('nodes whose reports come late are not taken for failed', async () => {
  const trial = await Trial.of(3);
  for (const id of ['n2', 'n3']) trial.node(id).replicated.answerCall(reportMethod, () => new Promise(() => {}));
  expect(await trial.account('n1')).toMatchObject({ clusterStatus: 'degraded', limits: [] });
});

test('all disks are full', async () => {
  const trial = await Trial.of(3);
  for (const machine of trial.cluster.machines) machine.diskIsFull = true;
  await trial.keepWriting();
  expect(statuses(await trial.expectTrueAccounts())).toEqual(Array(3).fill('degraded critical true'));
});

test('one full disk, and the loss of another node', async () => {
  const trial = await Trial.of(3);
  trial.machine('n1').diskIsFull = true;
  await trial.keepWriting();
  const { n2 } = await trial.expectTrueAccounts();
  expect([...n2.faults.values()]).toEqual(['node n1 takes no stores, because its disk is full']);
  await trial.expectTrueLoss('n2', 'n3');
});

test('a primary whose RAM is full', async () => {
  const ram = new SimulatedRam(2 ** 30);
  const trial = await Trial.of(3, {}, ({ machines: [first] }) => {
    first.ram = ram;
    first.restart();
  });
  ram.keepsFreed = true;
  ram.limitBytes = 1.001 * trial.node('n1').ram.status().readings[0].usedBytes;
  await trial.cluster.run(settleMs);
  const { n2 } = await trial.expectTrueAccounts();
  expect(n2.limits[0].cause).toContain('node n1 takes no stores, because its RAM is full');
});

test('a draining node', async () => {
  const trial = await Trial.of(3);
  await trial.cluster.settle(trial.node('n2').replicated.execute({ kind: 'drain', node: 'n1' }));
  await trial.cluster.run(settleMs);
  expect(statuses(await trial.expectTrueAccounts())).toEqual(Array(3).fill('healthy healthy true'));
  await trial.expectTrueLoss('n1', 'n2');
});

test('a member that restarts alone waits for a majority', async () => {
  const trial = await Trial.of(3);
  for (const machine of trial.cluster.machines) machine.kill();
  trial.machine('n1').restart();
  await trial.cluster.run(settleMs);
  const { n1 } = await trial.expectTrueAccounts();
  expect(statuses({ n1 })).toEqual(['no_quorum critical false']);
  expect(n1.reasons).toEqual([expect.stringMatching(/waits for a majority.*start the other nodes/)]);
});

test('a node that wakes from a pause trusts neither its old lease nor the nodes that it knew', async () => {
  const trial = await Trial.of(3);
  trial.machine('n2').pause(10_000);
  const { process } = trial.machine('n2');
  const firstReadiness = process.request(budgetMs, () => process.node.accountant.readiness());
  const firstAccount = process.request(budgetMs, () => process.node.accountant.account());
  await trial.cluster.run(5_000);
  trial.fault({ kind: 'partition', groups: [['n1'], ['n2', 'n3']] });
  expect((await trial.cluster.settle(firstReadiness)).ready).toBe(false);
  const account = await trial.cluster.settle(firstAccount);
  expect([account.status === 'healthy', account.faults.has('n1')]).toEqual([false, true]);
  await trial.cluster.run(3_000);
  expect((await trial.account('n2')).lossSummary).toMatch(
    /^After the loss of any one node, writes and gets would fail/,
  );
});
