/** Members of the built releases among those of today. 0.6.0 passes no broadcast on, and older ones are refused. */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { runAsync } from '@engram/kernel/node';
import { SimWorld } from '@engram/kernel/sim';
import * as today from '@engram/swim';
import { simulatedMachine } from '@engram/swim/testing';
import { expect, onTestFinished, test } from 'vitest';
import { buildRelease } from '../../releases/build-release.js';

const releases = [
  ['0.6.0', 'c714e0d3'],
  ['0.7.0', '78e55136'],
] as const;
const current = { createSwim: today.createSwim, simulatedMachine };
const load = (commit: string, entry: string) =>
  import(pathToFileURL(join(buildRelease(commit), 'packages/swim/dist', entry)).href);
const simulated = async (commit: string) => ({
  ...(await load(commit, 'index.js')),
  ...(await load(commit, 'testing/index.js')),
});

test.each(releases)('members of %s and of today hear each other once, also after an upgrade', async (_, commit) => {
  const released = (await load(commit, 'index.js')) as typeof today;
  const key = today.generateKey();
  const members = new Map<string, { readonly node: today.SwimNode; readonly heard: string[] }>();
  const rejected: string[] = [];
  const patiently = { timeout: 30_000 };
  async function start({ createSwim, Keyring }: typeof today, name: string): Promise<void> {
    const seeds = [...members.values()].slice(0, 1).map(({ node }) => node.address);
    const node = await createSwim({ cluster: 'mixed', name, bind: '127.0.0.1:0', seeds, keyring: new Keyring(key) });
    onTestFinished(() => node.close());
    const heard: string[] = [];
    node.on('broadcast', ({ from, bytes }) => heard.push(`${from} ${Buffer.from(bytes).toString()}`));
    node.on('rejected', ({ reason }) => reason !== 'not-joined' && rejected.push(reason));
    members.set(name, { node, heard });
    await node.join();
  }
  async function exchange(round: string): Promise<void> {
    const all = [...members.values()];
    const texts = Array.from({ length: 20 }, (_, index) => `${round} ${index}`);
    await expect
      .poll(() => all.every(({ node }) => node.members.in('alive').length === all.length), patiently)
      .toBe(true);
    for (const { node } of all) for (const text of texts) await node.broadcast('t', text);
    await expect.poll(() => all.every(({ node }) => node.metrics().queued.broadcasts === 0), patiently).toBe(true);
    await sleep(200);
    for (const { node, heard } of all) {
      const others = [...members.keys()].filter((name) => name !== node.name);
      expect(heard.filter((text) => text.includes(round)).sort()).toEqual(
        others.flatMap((name) => texts.map((text) => `${name} ${text}`)).sort(),
      );
    }
  }
  for (const name of ['a', 'b']) await start(released, name);
  for (const name of ['c', 'd']) await start(today, name);
  await exchange('before');

  await members.get('b')!.node[Symbol.asyncDispose]();
  await start(today, 'b');
  await exchange('after');
  expect(rejected).toEqual([]);
});

test.each([
  ['0.2.0', '915489ee'],
  ['0.5.0', '426f7972'],
])('a join through a member of %s is refused by name, until that member is upgraded', async (_, commit) => {
  const warnings: string[] = [];
  const note = ({ code, message }: NodeJS.ErrnoException) => code === 'ENGRAM_OLDER_MEMBER' && warnings.push(message);
  process.on('warning', note);
  onTestFinished(() => void process.off('warning', note));
  const key = today.generateKey();
  async function open({ createSwim, Keyring }: typeof today, name: string, seeds: string[]) {
    const node = await createSwim({ cluster: 'mixed', name, bind: '127.0.0.1:0', seeds, keyring: new Keyring(key) });
    onTestFinished(() => node.close());
    node.handle(() => name);
    return node;
  }
  const old = await open(await load(commit, 'index.js'), 'old', []);
  await old.join();
  const node = await open(today, 'new', [old.address]);

  const message = `old at ${old.address} runs @engram/swim 0.5.0 or earlier, and this release works only beside 0.6.0 and later`;
  const refusal = { code: 'precondition_failed', message, hint: expect.stringContaining('Upgrade in steps') };
  await expect(node.join()).rejects.toMatchObject(refusal);
  await expect(node.request('old', '')).rejects.toMatchObject(refusal);
  await expect(node.send('old', '', { reliable: false })).rejects.toMatchObject(refusal);
  await expect.poll(() => warnings).toEqual([expect.stringContaining(`${message}. Upgrade in steps`)]);

  await old[Symbol.asyncDispose]();
  await (await open(today, 'old', [node.address])).join();
  await expect.poll(() => node.request('old', '').then(String), { timeout: 30_000 }).toBe('old');
});

/** Members n0, n1, … of the given releases, on simulated machines. */
async function simulate(codes: readonly (typeof current)[]) {
  const world = new SimWorld({ seed: 1 });
  const run = (ms: number) => runAsync(world, { untilMs: world.nowMs + ms });
  const members: { node: today.SwimNode; heard: string[] }[] = [];
  async function boot(code: typeof current, name: string, env: Parameters<typeof simulatedMachine>[0]): Promise<void> {
    const options = { cluster: 'mixed', name, bind: env.address, seeds: ['10.0.0.1:7946'] };
    const node = await code.createSwim({ ...options, clock: env.clock, machine: code.simulatedMachine(env) });
    const heard: string[] = [];
    node.on('broadcast', ({ from, bytes }) => heard.push(`${from} ${Buffer.from(bytes).toString()}`));
    members.push({ node, heard });
    await node.join();
  }
  for (const [index, code] of codes.entries()) {
    const start = (env: Parameters<typeof simulatedMachine>[0]): object => {
      void boot(code, `n${index}`, env);
      return {};
    };
    world.addNode(`n${index}`, start, { address: `10.0.0.${index + 1}:7946` });
    await run(50);
  }
  await run(20_000);
  return { world, run, members };
}

test('in a cluster that needs a tree, members of three releases hear each other once and in order', async () => {
  const codes = [current, await simulated('78e55136'), await simulated('c714e0d3')];
  const { run, members } = await simulate(Array.from({ length: 80 }, (_, index) => codes[index % 3]));
  const senders = members.slice(0, 3).map(({ node }) => node);
  const rounds = ['1', '2', '3', '4', '5'];
  for (const round of rounds) {
    for (const node of senders) await node.broadcast('t', round);
    await run(1_000);
  }
  await run(5_000);
  for (const { node, heard } of members) {
    for (const { name } of senders.filter((sender) => sender !== node)) {
      const texts = heard.filter((text) => text.startsWith(`${name} `));
      expect(texts, node.name).toEqual(rounds.map((round) => `${name} ${round}`));
    }
  }
});

test('a member of 0.5.0 that joins stays in the view, gets no broadcasts, and holds up neither them nor a leave', async () => {
  const { run, members } = await simulate([current, current, await simulated('426f7972')]);
  const { node } = members[1]!;
  await node.broadcast('t', 'first');
  await run(1_000);
  await node.broadcast('t', 'x'.repeat(1_000));
  await run(100);
  expect(members.map(({ heard }) => heard.length)).toEqual([2, 0, 0]);
  expect([node.members.get('n2')?.state, node.metrics().queued.broadcasts]).toEqual(['alive', 0]);
  await expect(node.send('n2', '')).rejects.toMatchObject({ code: 'precondition_failed' });
  void node.leave();
  await run(200);
  expect(members[0]!.node.members.get('n1')?.state).toBe('left');
});

test('a node tells a member of 0.5.0 from those of later releases', async () => {
  const released = await Promise.all(['426f7972', 'c714e0d3', '78e55136'].map(simulated));
  const { run, members } = await simulate([current, current, ...released]);
  const node = members[0]!.node as today.SwimHandle;
  const verdicts = Promise.all(['n1', 'n2', 'n3', 'n4'].map((name) => node.isOlderMember(name)));
  await run(1_000);
  expect(await verdicts).toEqual([false, true, false, false]);
});

test('a member of 0.6.0 gets a broadcast as large as a request', async () => {
  const { run, members } = await simulate([current, await simulated('c714e0d3')]);
  await members[0]!.node.broadcast('t', 'x'.repeat(262_144));
  await run(1_000);
  expect(members[1]!.heard.map(({ length }) => length)).toEqual(['n0 '.length + 262_144]);
});

test('today’s member relays a broadcast between two members of 0.6.0', async () => {
  const released = await simulated('c714e0d3');
  const { world, run, members } = await simulate([current, released, released]);
  world.network.block(['n1'], ['n2']);
  await members[1]!.node.broadcast('t', 'relayed');
  await run(3_000);
  expect(members[2]!.heard).toEqual(['n1 relayed']);
});

test.each([
  ['0.7.0 repairs today’s member', true],
  ['today’s member repairs one of 0.7.0', false],
])('after a sender has crashed, %s', async (_, isHolderReleased) => {
  const released = await simulated('78e55136');
  const codes = isHolderReleased ? [current, released, current] : [released, current, released];
  const { world, run, members } = await simulate(codes);
  world.network.partition([['n0', 'n1'], ['n2']]);
  await members[0]!.node.broadcast('t', 'last');
  await run(100);
  world.node('n0').kill();
  world.network.heal();
  await run(10_000);
  expect(members[2]!.heard).toEqual(['n0 last']);
});
