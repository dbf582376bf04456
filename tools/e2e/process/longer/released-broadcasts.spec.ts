/** Members of the built releases among those of today. Those of 0.9.0 roll to today's code and back, and those of 0.7.0 are refused. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { runAsync } from '@engram/kernel/node';
import { SimWorld, type SimEnv } from '@engram/kernel/sim';
import * as swim from '@engram/swim';
import { simulatedMachine } from '@engram/swim/testing';
import { describe, expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease, refusedBySwimAndLog } from '../../releases/releases.js';

/** A build of the package. */
type Program = typeof swim & { readonly simulatedMachine: typeof simulatedMachine };

const today: Program = { ...swim, simulatedMachine };

async function released(commit: string): Promise<Program> {
  const load = (entry: string) => import(pathToFileURL(join(buildRelease(commit), 'packages/swim/dist', entry)).href);
  return { ...(await load('index.js')), ...(await load('testing/index.js')) };
}

/** Where members run. */
interface Machines {
  create(program: Program, name: string, peers: readonly string[]): Promise<swim.SwimNode>;
  pass(ms: number): Promise<unknown>;
}

function realMachines(): Machines {
  const key = swim.generateKey();
  return {
    async create(code, name, peers) {
      const node = await code.createSwim({ cluster: 'mixed', name, listen: '127.0.0.1:0', peers, key });
      onTestFinished(() => node.close());
      return node;
    },
    pass: sleep,
  };
}

/** Each process gets a machine of its own. The first is `m1`. */
function simulatedMachines(): Machines & { readonly world: SimWorld } {
  const world = new SimWorld({ seed: 1 });
  const pass = (ms: number) => runAsync(world, { untilMs: world.nowMs + ms });
  let count = 0;
  async function create(code: Program, name: string, peers: readonly string[]) {
    let created: Promise<swim.SwimNode> | undefined;
    const boot = (env: SimEnv): object => {
      const machine = { clock: env.clock, machine: code.simulatedMachine(env) };
      created = code.createSwim({ cluster: 'mixed', name, listen: env.address, peers, ...machine });
      return {};
    };
    count += 1;
    world.addNode(`m${count}`, boot, { address: `10.0.0.${count}:7946` });
    await pass(1);
    return created!;
  }
  return { world, create, pass };
}

/** One process of a member. */
interface Life {
  readonly node: swim.SwimNode;
  /** The broadcasts that it has got, and those that were sent to it while it served. */
  readonly heard: string[];
  readonly owed: string[];
  /** Whether it sends and gets requests, and must get broadcasts. */
  isServing: boolean;
  openRequests: number;
}

/** Members of which the first three broadcast and ask whenever time passes. */
class BusyCluster {
  /** Failed requests, rejected input and missed broadcasts. */
  readonly troubles: string[] = [];
  readonly lives: Life[] = [];
  readonly #running = new Map<string, Life>();
  readonly #machines: Machines;
  #sent = 0;

  constructor(machines: Machines) {
    this.#machines = machines;
  }

  async start(program: Program, name: string): Promise<void> {
    const peers = [...this.#running.values()].slice(0, 2).map(({ node }) => node.address);
    const node = await this.#machines.create(program, name, peers);
    const life: Life = { node, heard: [], owed: [], isServing: false, openRequests: 0 };
    node.handle((bytes) => `${name} answers ${bytes}`);
    node.on('broadcast', ({ bytes }) => life.heard.push(`${bytes}`));
    node.on('broadcasts-missed', ({ from }) => this.troubles.push(`${name} missed broadcasts of ${from}`));
    node.on('rejected', ({ reason }) => reason !== 'not-joined' && this.troubles.push(`${name} rejected: ${reason}`));
    await this.#during(node.join());
    this.lives.push(life);
    this.#running.set(name, life);
    life.isServing = true;
  }

  /** The member broadcasts until it begins to leave. */
  async stop(name: string): Promise<void> {
    const life = this.#running.get(name)!;
    life.isServing = false;
    await this.until(() => life.openRequests === 0 && lacking(life).length === 0);
    this.#running.delete(name);
    await this.#during(life.node[Symbol.asyncDispose]());
  }

  async until(condition: () => boolean): Promise<void> {
    for (let step = 0; !condition(); step++) {
      expect(step, 'steps of waiting').toBeLessThan(2_000);
      for (const name of ['n0', 'n1', 'n2']) this.#work(this.#running.get(name));
      await this.#machines.pass(20);
    }
  }

  async run(steps: number): Promise<void> {
    await this.until(() => steps-- === 0);
  }

  async settle(): Promise<void> {
    const isSettled = (life: Life): boolean => life.openRequests === 0 && lacking(life).length === 0;
    for (let step = 0; step < 300 && !this.lives.every(isSettled); step++) await this.#machines.pass(100);
  }

  async #during(work: Promise<unknown>): Promise<void> {
    let isDone = false;
    const done = work.finally(() => (isDone = true));
    await Promise.all([done, this.until(() => isDone)]);
  }

  #work(life: Life | undefined): void {
    if (!life) return;
    const text = `${life.node.name} ${this.#sent++}`;
    const others = [...this.#running.values()].filter((other) => other !== life && other.isServing);
    life.node.broadcast('t', text).catch((error) => this.troubles.push(`broadcast ${text}: ${error}`));
    for (const other of others) other.owed.push(text);
    const known = others.filter(({ node }) => life.node.members.get(node.name)?.address === node.address);
    if (life.isServing && known.length > 0) void this.#ask(life, known[this.#sent % known.length]!, text);
  }

  async #ask(from: Life, to: Life, text: string): Promise<void> {
    for (const life of [from, to]) life.openRequests++;
    const answer = await from.node.request(to.node.name, text).then(String, String);
    if (answer !== `${to.node.name} answers ${text}`) this.troubles.push(`request ${text}: ${answer}`);
    for (const life of [from, to]) life.openRequests--;
  }
}

function lacking({ heard, owed }: Life): string[] {
  const got = new Set(heard);
  return owed.filter((text) => !got.has(text));
}

/** Members n0, n1, … of these programs on simulated machines, which have had time to meet. */
async function simulate(programs: readonly Program[]) {
  const { world, create, pass } = simulatedMachines();
  const members: { node: swim.SwimNode; heard: string[] }[] = [];
  for (const [index, program] of programs.entries()) {
    const node = await create(program, `n${index}`, ['10.0.0.1:7946']);
    const heard: string[] = [];
    node.on('broadcast', ({ from, bytes }) => heard.push(`${from} ${bytes}`));
    members.push({ node, heard });
    void node.join();
    await pass(50);
  }
  await pass(5_000);
  return { world, pass, members };
}

describe('members of 0.9.0', () => {
  test.each([
    ['3 on real sockets', 3, realMachines],
    ['40 in a simulation, which need a tree', 40, simulatedMachines],
  ])('roll to today and back under requests and broadcasts, and lose nothing: %s', async (_, count, machinesOf) => {
    const old = await released(lastRelease);
    const cluster = new BusyCluster(machinesOf());
    const names = Array.from({ length: count }, (_, index) => `n${index}`);
    for (const name of names) await cluster.start(old, name);
    await cluster.run(100);
    // The way back has the same pairs of releases, so ten members of a large cluster stand for all.
    for (const program of [today, old])
      for (const name of program === today ? names : names.slice(0, 10)) {
        await cluster.stop(name);
        await cluster.start(program, name);
        await cluster.run(25);
      }
    await cluster.settle();

    expect(cluster.troubles).toEqual([]);
    for (const life of cluster.lives) {
      expect(life.owed.length).toBeGreaterThan(20);
      expect([lacking(life), life.openRequests]).toEqual([[], 0]);
      for (const sender of ['n0 ', 'n1 ', 'n2 ']) {
        const numbers = life.heard.filter((text) => text.startsWith(sender)).map((text) => Number(text.slice(3)));
        expect(numbers).toEqual([...new Set(numbers)].sort((a, b) => a - b));
      }
    }
  });

  test.each([
    ['repair today’s member', true],
    ['are repaired by today’s member', false],
  ])('%s after a sender has crashed', async (_, isHolderReleased) => {
    const old = await released(lastRelease);
    const { world, pass, members } = await simulate(isHolderReleased ? [today, old, today] : [old, today, old]);
    world.network.partition([['m1', 'm2'], ['m3']]);
    await members[0]!.node.broadcast('t', 'last');
    await pass(100);
    world.node('m1').kill();
    world.network.heal();
    await pass(10_000);
    expect(members[2]!.heard).toEqual(['n0 last']);
  });

  test('get a broadcast as large as a request', async () => {
    const { pass, members } = await simulate([today, await released(lastRelease)]);
    await members[0]!.node.broadcast('t', 'x'.repeat(262_144));
    await pass(1_000);
    expect(members[1]!.heard.map(({ length }) => length)).toEqual(['n0 '.length + 262_144]);
  });
});

describe('a member of 0.7.0', () => {
  const hint = 'Upgrade all members to 0.9.0 first, or stop all members and start the new release on each.';

  test('makes a join through it fail with its name and the way out, until it is upgraded', async () => {
    const warnings: string[] = [];
    const note = ({ code, message }: NodeJS.ErrnoException) => code === 'ENGRAM_OLDER_MEMBER' && warnings.push(message);
    process.on('warning', note);
    onTestFinished(() => void process.off('warning', note));
    const { create } = realMachines();
    const old = await create(await released(refusedBySwimAndLog), 'old', []);
    await old.join();
    const node = await create(today, 'new', [old.address]);

    const message = `old at ${old.address} runs a release of @engram/swim before 0.8.0, and this release works only beside 0.9.0 and later`;
    const refusal = { code: 'precondition_failed', message, hint };
    await expect(node.join()).rejects.toMatchObject(refusal);
    await expect(node.request('old', '')).rejects.toMatchObject(refusal);
    await expect(node.send('old', '', { reliable: false })).rejects.toMatchObject(refusal);
    await expect.poll(() => warnings).toEqual([`${message}. ${hint}`]);

    await old[Symbol.asyncDispose]();
    const upgraded = await create(await released(lastRelease), 'old', [node.address]);
    upgraded.handle(() => 'upgraded');
    await upgraded.join();
    await expect.poll(() => node.request('old', '').then(String), { timeout: 30_000 }).toBe('upgraded');
  });

  test('that joins stays in the view, gets no broadcasts, and holds up neither them nor a leave', async () => {
    const { pass, members } = await simulate([today, today, await released(refusedBySwimAndLog)]);
    const { node } = members[1]!;
    await node.broadcast('t', 'first');
    await pass(1_000);
    await node.broadcast('t', 'x'.repeat(1_000));
    await pass(100);
    expect(members.map(({ heard }) => heard.length)).toEqual([2, 0, 0]);
    expect([node.members.get('n2')?.state, node.metrics().queued.broadcasts]).toEqual(['alive', 0]);
    await expect(node.send('n2', '')).rejects.toMatchObject({ code: 'precondition_failed', hint });
    void node.leave();
    await pass(200);
    expect(members[0]!.node.members.get('n1')?.state).toBe('left');
  });

  test('is refused at the first broadcast if only a member of 0.9.0 has met it, and that one is not', async () => {
    const { pass, members } = await simulate([await released(lastRelease), await released(refusedBySwimAndLog), today]);
    const { node } = members[2]!;
    const outcomes = async (): Promise<unknown[]> => {
      const sent = ['n0', 'n1'].map((name) => node.send(name, '').catch((error) => error.hint));
      await pass(100);
      return Promise.all(sent);
    };
    expect(await outcomes()).toEqual([undefined, undefined]);
    await node.broadcast('t', 'first');
    await pass(100);
    expect(await outcomes()).toEqual([undefined, hint]);
  });

  test('gets no broadcast through a member of 0.9.0, whose own ones arrive', async () => {
    const { pass, members } = await simulate([await released(lastRelease), await released(refusedBySwimAndLog), today]);
    await members[1]!.node.broadcast('t', 'old');
    await pass(3_000);
    await members[0]!.node.broadcast('t', 'new');
    await pass(1_000);
    expect(members[2]!.heard).toEqual(['n0 new']);
  });
});
