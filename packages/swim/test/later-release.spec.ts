/** Today's members beside one of an invented later release: today's code, whose packets and frames are rewritten on their way. */
import { Packr } from '@engram/kernel/internal/packr';
import { expect, test } from 'vitest';
import { updateTopic } from '../src/core/broadcasts/update.js';
import { decodeCallFrame } from '../src/core/requests/frames.js';
import { headerBytes } from '../src/core/transport/codec.js';
import { createSwim, EngramError } from '../src/index.js';
import { simulatedMachine } from '../src/testing/index.js';
import { RouteWorld } from './route-world.js';

const packr = new Packr({ useRecords: false });
const pack = (items) => new Uint8Array(packr.pack(items));
const isPacket = (bytes) => bytes[0] === 0x53 && bytes.length > headerBytes;
const messagesOf = (packet) => packr.unpack(packet.subarray(headerBytes)).slice(3);
const field = ['invented', 7];

/** Keeps the long count, which a disguised hello needs. */
function withMessages(packet, change) {
  const items = packr.unpack(packet.subarray(headerBytes));
  const changed = [...items.slice(0, 3), ...change(items.slice(3))];
  const count = Uint8Array.of(0xdc, changed.length >>> 8, changed.length);
  return new Uint8Array(Buffer.concat([packet.subarray(0, headerBytes), count, ...changed.map(pack)]));
}

/** `sent` gives the frames or the datagram that leave in place of one, and `received` what arrives in place of a frame. */
function releaseThat({ sent = (bytes) => [bytes], received = (bytes) => bytes }) {
  const machineOf = (env) => {
    const machine = simulatedMachine(env);
    const bind = async (options) => {
      const onFrame = (stream, from, bytes) => options.onFrame(stream, from, received(bytes, stream));
      const { udp, tcp } = await machine.bind({ ...options, onFrame });
      const [sendDatagram, sendFrame] = [udp.send.bind(udp), tcp.send.bind(tcp)];
      udp.send = (host, port, bytes) => sendDatagram(host, port, sent(bytes)[0]);
      tcp.send = (stream, bytes) => sent(bytes, stream).forEach((frame) => sendFrame(stream, frame));
      return { udp, tcp };
    };
    return { ...machine, bind };
  };
  return { createSwim, simulatedMachine: machineOf };
}

/** Adds a message to each packet, a field to each message, and both to calls and to updates of broadcasts. */
function inventive() {
  /** What each stream has sent beyond what the member's own flow control knows of. */
  const extraBytes = new Map();
  return releaseThat({
    sent(bytes, stream) {
      if (isPacket(bytes))
        return [withMessages(bytes, (list) => [[99, 'invented'], ...list.map((old) => [...old, field])])];
      if (stream === undefined) return [bytes];
      const items = packr.unpack(bytes);
      if (items[5] === updateTopic) items[6] = pack([...packr.unpack(items[6]), field]);
      const frames = [pack([...items, field]), pack([items[0], 0, 99, 'invented'])];
      const isCounted = decodeCallFrame(bytes).message.kind !== 'credit';
      const added = (isCounted ? frames[0].length - bytes.length : 0) + frames[1].length + 64;
      extraBytes.set(stream, (extraBytes.get(stream) ?? 0) + added);
      return frames;
    },
    received(bytes, stream) {
      if (isPacket(bytes)) return bytes;
      const items = packr.unpack(bytes);
      const taken = Math.min(items[1], extraBytes.get(stream) ?? 0);
      extraBytes.set(stream, (extraBytes.get(stream) ?? 0) - taken);
      return pack(items.with(1, items[1] - taken));
    },
  });
}

/** Tells the versions 7 and 8, in its welcomes and perhaps also in its full syncs. */
function stranger({ inSyncs }) {
  const retold = (message, min) => {
    if (message[0] === 18) return message.with(1, min).with(2, min + 1);
    return message[1] === 'engram.terms' ? message.with(3, pack(retold(packr.unpack(message[3]), min))) : message;
  };
  const retell = (bytes, min) =>
    inSyncs && isPacket(bytes) ? withMessages(bytes, (list) => list.map((message) => retold(message, min))) : bytes;
  return releaseThat({
    // Today's code finds no common version in 0 and 1, as the stranger does in today's range.
    received: (bytes) => retell(bytes, 0),
    sent(bytes, stream) {
      if (isPacket(bytes)) return [retell(bytes, 7)];
      const isWelcome = stream !== undefined && decodeCallFrame(bytes)?.message.kind === 'welcome';
      return [isWelcome ? pack(packr.unpack(bytes).with(6, 7).with(7, 8)) : bytes];
    },
  });
}

const refusal = {
  code: 'precondition_failed',
  message:
    'n0 at 10.0.0.1:7946 speaks versions 7 to 8 of the protocol of @engram/swim, and this process speaks versions 2 to 3',
  hint: expect.stringMatching(/^Upgrade this process /),
};

test('members go on beside one that sends invented messages and fields', async () => {
  const sim = await RouteWorld.start(2);
  const troubles = [];
  const heard = [];
  sim.onBroadcast = (from, to) => heard.push(`${from} > ${to}`);
  await sim.add(inventive(), { metadata: new Uint8Array(4_000) });
  for (const node of sim.nodes.values())
    for (const type of ['rejected', 'suspect']) node.on(type, (event) => troubles.push(event));
  await sim.run(2_000);

  expect([await sim.ask('n0', 'n2'), await sim.ask('n2', 'n0')]).toEqual(['n2', 'n0']);
  for (const name of ['n0', 'n2']) await sim.node(name).broadcast('t', 'news');
  await sim.run(30_000);
  expect(heard.sort()).toEqual(['n0 > n1', 'n0 > n2', 'n2 > n0', 'n2 > n1']);
  expect([sim.node('n1').members.get('n2').metadata.length, troubles]).toEqual([4_000, []]);
  await sim.outcome(sim.node('n2').leave());
  expect(sim.node('n0').members.get('n2').state).toBe('left');
});

test('a join through a member without a common version is refused, and neither side lists the other', async () => {
  const sim = new RouteWorld();
  await sim.add(stranger({ inSyncs: true }));
  await sim.add(undefined, { peers: ['10.0.0.1:7946'] });
  const reasons = new Set();
  sim.node('n1').on('rejected', ({ reason }) => reasons.add(reason));
  await sim.run(30_000);
  expect(await sim.outcome(sim.node('n1').join())).toMatchObject(refusal);
  expect([sim.reachable('n0'), sim.reachable('n1'), [...reasons]]).toEqual([['n0'], ['n1'], ['other-version']]);
});

test('a member without a common version that is in the view gets no calls, and holds up no broadcast', async () => {
  const sim = new RouteWorld();
  await sim.add(stranger({ inSyncs: false }));
  for (let count = 0; count < 2; count++) await sim.add();
  await sim.run(2_000);
  const heard = [];
  sim.onBroadcast = (from, to) => heard.push(to);
  await sim.node('n1').broadcast('t', 'first');
  await sim.run(1_000);
  await sim.node('n1').broadcast('t', 'x'.repeat(1_000));
  await sim.run(5_000);
  expect([heard, sim.node('n1').metrics().queued.broadcasts]).toEqual([['n2', 'n2'], 0]);
  expect(await sim.ask('n1', 'n0')).toMatchObject({ ...refusal, details: { member: 'n0', mayHaveRun: false } });
});

test('members that have told their terms open connections, ask for callbacks and report errors without a disguise', async () => {
  const kinds = new Set();
  const frames = [];
  const watched = releaseThat({
    sent(bytes, stream) {
      if (isPacket(bytes)) for (const [number] of messagesOf(bytes)) kinds.add(number);
      else if (stream !== undefined) frames.push(decodeCallFrame(bytes).message);
      return [bytes];
    },
  });
  const sim = new RouteWorld();
  for (let count = 0; count < 2; count++) await sim.add(watched);
  await sim.run(1_000);
  sim.world.network.disturb('*', 'n0', { streamRefuse: 1 });
  sim.node('n0').handle(() => Promise.reject(new EngramError('forbidden', 'no', { details: { role: 'guest' } })), {
    topic: 'fails',
  });

  const error = await sim.outcome(sim.node('n1').request('n0', '', { topic: 'fails' }));
  expect(error).toMatchObject({ code: 'forbidden', details: { role: 'guest' } });
  expect([19, 20, 3].map((number) => kinds.has(number))).toEqual([true, true, false]);
  expect(frames.map(({ kind }) => kind)).toEqual(['welcome', 'terms', 'request', 'failure']);
});
