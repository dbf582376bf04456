import { memoriesOf } from '@engram/agents/mcp/memories-of';
import { Random } from '@engram/kernel';
import { onTestFinished, test } from 'vitest';
import { nightly, seeds } from '../../../tools/testing/test-tier.js';
import { clientMemories } from '@engram/agents/mcp';
import { OwnedOperations } from '@engram/api/access';
import { create, localAccess } from './access-fixtures.js';
import { playMonth } from './agents-month.js';
import { startNotesLab } from './notes-lab.js';

// One application does not depend on another, so the simulator is imported by path.
const netsim = (file: string) => import(new URL(`../../netsim/src/${file}.ts`, import.meta.url).href);

test.each(seeds(1, ...nightly(2, 3, 4)))(
  'on one node, a fact has one value and spares others (seed %i)',
  async (seed) => {
    const lab = await startNotesLab({ ENGRAM_SERVER_AUTH_MODE: 'keys' });
    onTestFinished(() => lab.close());
    const writer = () => create(lab.server, 'writer', ['month']);
    const [ada, bo, operator] = [await writer(), await writer(), localAccess(lab.server)].map(({ key }) =>
      clientMemories({ url: lab.url, key, space: 'month' }),
    );
    await playMonth({ ada, bo, operator }, seed, 60);
  },
);

/** Sends each request to a random node. Simulated time passes only while requests are open, so the tools run outside of it. */
function throughAnyNode(cluster, random: Random) {
  let waiting: { ask: (operations) => unknown; resolve: (outcome: Promise<unknown>) => void }[] = [];
  let sent = Promise.resolve();
  async function send(): Promise<void> {
    await new Promise(setImmediate);
    const requests = waiting;
    waiting = [];
    const outcomes = requests.map(({ ask }) => random.pick(cluster.running).request(5_000, ask));
    await cluster.settle(Promise.allSettled(outcomes));
    for (const [at, { resolve }] of requests.entries()) resolve(outcomes[at]);
  }
  const request = (ask) =>
    new Promise((resolve) => {
      if (waiting.push({ ask, resolve }) === 1) sent = sent.then(send);
    });
  const methods = ['remember', 'recall', 'forget', 'get', 'history', 'list'];
  // The simulator has no API keys, so each request is told whose it is.
  const viewOf = (id?: string) => {
    const person = { id, isAdmin: false, ownsAll: id === undefined, view: 'own' } as const;
    const at = (operations) => memoriesOf(new OwnedOperations(person, operations, () => true), (_, work) => work());
    return Object.fromEntries(methods.map((name) => [name, (...given) => request((node) => at(node)[name](...given))]));
  };
  return { ada: viewOf('ada'), bo: viewOf('bo'), operator: viewOf() };
}

test.each(seeds(5, ...nightly(6, 7, 8)))(
  'in a cluster whose primary is killed now and then, a fact has one value and spares others (seed %i)',
  async (seed) => {
    const { MemoryCluster } = await netsim('memories/cluster');
    const cluster = new MemoryCluster({ seed, nodes: 3, partitions: 1 });
    const untilSettled = async () => {
      if (!(await cluster.run(90_000, () => cluster.isSettled))) throw new Error(cluster.described());
    };
    await untilSettled();
    await playMonth(throughAnyNode(cluster, Random.fromSeed(seed)), seed, 45, async (step) => {
      if (step % 15 !== 7) return;
      const primary = cluster.machines.find(({ process }) => process.node.replicated.leads(0));
      primary.kill();
      await cluster.run(30_000, () => !cluster.isFailingOver);
      primary.restart();
      await untilSettled();
    });
  },
);
