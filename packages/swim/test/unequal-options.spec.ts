/** Members whose options differ, as in a rolling deploy. `released-limits.spec.ts` has members of 0.9.0 among them. */
import { expect, onTestFinished, test } from 'vitest';
import { broadcastLimits } from '../src/core/broadcasts/broadcast-core.js';
import { createSwim } from '../src/index.js';
import { simulatedMachine } from '../src/testing/index.js';
import { RouteWorld } from './route-world.js';

const plain = {};
const low = { protocol: { messageBytesMax: 20_000, streamBytesMax: 24_096, syncEntriesMax: 16 } };
const lowBytesMax = 20_000;
const raised = { protocol: { messageBytesMax: 4_000_000, streamBytesMax: 4_100_000 } };
const plainBytesMax = 1_044_480;

/** Each member answers the topic `sized` with as many bytes as the request says, and notes the sizes of its broadcasts. */
async function start(options, release = undefined) {
  const sim = new RouteWorld();
  for (const more of options) await sim.add(release, more);
  const heard = {};
  for (const [name, node] of sim.nodes) {
    heard[name] = [];
    node.handle((bytes) => new Uint8Array(Number(`${bytes}`)), { topic: 'sized' });
    node.on('broadcast', ({ bytes }) => heard[name].push(bytes.length));
    node.on('broadcasts-missed', () => heard[name].push('missed'));
  }
  await sim.run(3_000);
  return { sim, heard };
}

const tooLarge = (what, bytes, bytesMax, member) => ({
  code: 'payload_too_large',
  retryable: false,
  message: expect.stringContaining(`${what} of ${bytes} bytes is larger than the ${bytesMax} that ${member} takes`),
});

test.each([
  ['a request', (node, bytes) => node.request('n0', new Uint8Array(bytes))],
  ['a message', (node, bytes) => node.send('n0', new Uint8Array(bytes))],
  ['a broadcast', (node, bytes) => node.broadcast('t', new Uint8Array(bytes))],
])('%s above the limit of a member fails alone, and one at the limit passes', async (what, send) => {
  const { sim } = await start([low, plain]);
  const beside = sim.node('n1').request('n0', '300', { topic: 'slow' });
  expect(await sim.outcome(send(sim.node('n1'), lowBytesMax + 1))).toMatchObject({
    ...tooLarge(what, lowBytesMax + 1, lowBytesMax, 'n0'),
    hint: 'Send less at once, or raise protocol.streamBytesMax on n0.',
    details: { member: 'n0', limitedBy: 'n0', bytesMax: lowBytesMax },
  });
  expect(await sim.outcome(send(sim.node('n1'), lowBytesMax))).toBeTypeOf('string');
  expect(await sim.outcome(beside)).toBe('n0');
});

test('an answer above the limit of its caller fails alone, and one at the limit passes', async () => {
  const { sim } = await start([low, plain]);
  const ask = (bytes) => sim.node('n0').request('n1', `${bytes}`, { topic: 'sized' });
  const beside = sim.node('n0').request('n1', '300', { topic: 'slow' });
  expect(await sim.outcome(ask(lowBytesMax + 1))).toMatchObject(
    tooLarge('an answer', lowBytesMax + 1, lowBytesMax, 'n0'),
  );
  expect(await sim.outcome(ask(lowBytesMax).then(({ length }) => length))).toBe(`${lowBytesMax}`);
  expect(await sim.outcome(beside)).toBe('n1');
});

test('a query fails only at the members that do not take it', async () => {
  const { sim } = await start([low, plain, plain]);
  const query = sim.node('n1').query(new Uint8Array(30_000));
  await sim.outcome(query);
  const { answers, failed } = await query;
  expect([...answers.keys()].sort()).toEqual(['n1', 'n2']);
  expect(failed.get('n0')).toMatchObject(tooLarge('a request', 30_000, lowBytesMax, 'n0'));
});

test('a request or an answer above the limit of a relay fails alone, and names the relay', async () => {
  const { sim } = await start([low, plain, plain]);
  sim.cutLink('n1', 'n2');
  const node = sim.node('n1');
  const beside = node.request('n2', '3000', { topic: 'slow' });
  expect(await sim.outcome(node.request('n2', new Uint8Array(30_000)))).toMatchObject({
    ...tooLarge('a request', 30_000, lowBytesMax, 'n0'),
    details: { member: 'n2', limitedBy: 'n0', mayHaveRun: false },
  });
  const answer = node.request('n2', '30000', { topic: 'sized' });
  expect(await sim.outcome(answer)).toMatchObject(tooLarge('an answer', 30_000, lowBytesMax, 'n0'));
  expect(await sim.outcome(beside)).toBe('n2');
});

test('a broadcast above the default asks a member that its sender has not met, and later ones keep their order', async () => {
  const { sim, heard } = await start([raised, raised, plain, raised]);
  const send = (bytes) => sim.node('n3').broadcast('t', new Uint8Array(bytes));
  const [refused] = [send(plainBytesMax + 1), send(1)];
  expect(await sim.outcome(refused)).toMatchObject(tooLarge('a broadcast', plainBytesMax + 1, plainBytesMax, 'n2'));

  await sim.outcome(sim.node('n2').leave());
  await sim.outcome(Promise.all([send(3_900_000), send(2)]));
  await sim.run(2_000);
  expect([heard.n0, heard.n2]).toEqual([[1, 3_900_000, 2], [1]]);
});

test('deep in the tree, members miss only the broadcast that one of them does not take, and are told', async () => {
  const limits = { ...broadcastLimits, nearest: 1 };
  const deep = { createSwim, simulatedMachine: (env) => ({ ...simulatedMachine(env), broadcastLimits: limits }) };
  const { sim, heard } = await start([plain, plain, low, low, low, plain, plain, plain, plain], deep);
  for (const bytes of [1, 30_000, 2]) await sim.node('n8').broadcast('t', new Uint8Array(bytes));
  await sim.run(500);
  for (const name of ['n2', 'n3', 'n4']) expect(heard[name]).toEqual([1, 'missed', 2]);
  for (const name of ['n0', 'n1', 'n5', 'n6', 'n7'])
    expect(heard[name]).toEqual([1, expect.toBeOneOf([30_000, 'missed']), 2]);
  expect(Object.values(heard).flat()).toContain(30_000);
});

test('a backlog of small broadcasts reaches a member with a low limit', async () => {
  const { sim, heard } = await start([low, plain]);
  for (let count = 0; count < 20; count++) void sim.node('n1').broadcast('t', new Uint8Array(10_000));
  await sim.run(500);
  expect(heard.n0).toEqual(Array(20).fill(10_000));
});

test('a member with a low limit joins through one that lists many members in a step', async () => {
  const wide = { protocol: { metadataInlineBytesMax: 600 }, metadata: new Uint8Array(600) };
  const tiny = { protocol: { streamBytesMax: 5_000, messageBytesMax: 900, metadataBytesMax: 900, syncEntriesMax: 1 } };
  const { sim } = await start([...Array(10).fill(wide), tiny]);
  expect(sim.reachable('n10')).toHaveLength(11);
});

test.each([
  ['fetched', { metadataBytesMax: 50_000 }, 40_000],
  ['gossiped', { metadataInlineBytesMax: 600 }, 600],
])(
  'a member whose %s metadata is too large for another stays alive there, and its next value arrives',
  async (_, protocol, bytes) => {
    const narrow = { protocol: { metadataBytesMax: 200 } };
    const { sim } = await start([narrow, { protocol, metadata: new Uint8Array(bytes) }, { protocol }]);
    await sim.run(20_000);
    const seenBy = (name) => sim.node(name).members.get('n1');
    expect([seenBy('n0').state, seenBy('n0').metadata, seenBy('n2').metadata.length]).toEqual([
      'alive',
      undefined,
      bytes,
    ]);
    expect(sim.reachable('n0')).toEqual(['n0', 'n1', 'n2']);
    await sim.node('n1').setMetadata(new Uint8Array(200));
    await sim.run(2_000);
    expect(seenBy('n0').metadata).toHaveLength(200);
  },
);

test('members of all three presets suspect none that runs, and all notice a crash', async () => {
  const { sim } = await start(['fast', 'lan', 'wan', 'fast', 'wan'].map((preset) => ({ preset })));
  const suspects = [];
  for (const node of sim.nodes.values()) node.on('suspect', ({ member }) => suspects.push(member.name));
  await sim.run(60_000);
  sim.kill('n4');
  await sim.run(5_000);
  expect(new Set(suspects)).toEqual(new Set(['n4']));
  for (const node of sim.nodes.values()) expect(node.members.get('n4').state).toBe('dead');
});

function warningsOfLimits() {
  const warnings = [];
  const note = ({ code, message }) => code === 'ENGRAM_UNEQUAL_LIMITS' && warnings.push(message);
  process.on('warning', note);
  onTestFinished(() => void process.off('warning', note));
  return warnings;
}

test('a node warns once of metadata that it does not fetch, and of a broadcast that it withholds', async () => {
  const warnings = warningsOfLimits();
  const options = { cluster: 'unequal', listen: '127.0.0.1:0' };
  await using seed = await createSwim({ ...options, name: 'seed', protocol: { metadataBytesMax: 20_000 } });
  await using small = await createSwim({ ...options, name: 'small', peers: [seed.address], ...low });
  await using sender = await createSwim({ ...options, name: 'sender', peers: [seed.address] });
  for (const node of [seed, small, sender]) await node.join();
  const missed = [];
  small.on('broadcasts-missed', ({ from }) => missed.push(from));
  // Both are queued before the sender has a connection on which `small` could tell its limit.
  await Promise.all([1, 2].map(() => sender.broadcast('t', new Uint8Array(30_000))));
  await expect.poll(() => missed, { timeout: 30_000 }).toEqual(['sender', 'sender']);
  await seed.setMetadata(new Uint8Array(20_000));

  await expect.poll(() => new Set(warnings).size, { timeout: 30_000 }).toBe(3);
  expect(new Set(warnings)).toEqual(
    new Set([
      'small misses a broadcast of sender, because its payload of 30000 bytes is larger than the 20000 that small takes. Raise protocol.streamBytesMax on small.',
      ...['small', 'sender'].map(
        (name) =>
          `${name} lacks the metadata of seed, because a value of 20000 bytes is larger than the 16384 that ${name} takes. Raise protocol.metadataBytesMax on ${name}.`,
      ),
    ]),
  );
});

test('a node warns of a member that it has no room for', async () => {
  const warnings = warningsOfLimits();
  const options = { cluster: 'unequal', listen: '127.0.0.1:0' };
  await using full = await createSwim({ ...options, name: 'full', protocol: { membersMax: 2 } });
  await using second = await createSwim({ ...options, name: 'second', peers: [full.address] });
  await using third = await createSwim({ ...options, name: 'third', peers: [full.address] });
  for (const node of [full, second, third]) await node.join();
  // A newcomer takes the place of a member that has not answered a probe yet, so either may be left out.
  const expected = [second, third].map(
    ({ address }) => `full has no room for the member at ${address}. Raise protocol.membersMax on full.`,
  );
  await expect.poll(() => warnings, { timeout: 30_000 }).toEqual([expect.toBeOneOf(expected)]);
});
