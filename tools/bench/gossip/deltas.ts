/** What one change of a large value costs, and what deleted keys cost a new process, beside Yjs: `npm run bench -- deltas`. */
import { subscribe } from 'node:diagnostics_channel';
import { once } from 'node:events';
import { mkdtemp, rm, stat } from 'node:fs/promises';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { Counter, ObservedMap, ObservedSet, Register } from '@engram/conflict';
import { openSharedMap, type DataType, type Mergeable } from '@engram/gossip';
import { Random } from '@engram/kernel';
import { installPackages, missingPackage, requirePackage } from '../search/peer-packages.js';

const { quick } = parseArgs({ options: { quick: { type: 'boolean' } } }).values;
const [SIZES, CHANGES, KEYS] = quick ? [[500], 50, 5_000] : [[5_000, 50_000], 1_000, 100_000];

interface Doc {
  getMap(): Map<string, number>;
  on(name: 'update', listener: (update: Uint8Array) => void): void;
}
if (missingPackage('yjs')) installPackages(['yjs']);
const Y = requirePackage('yjs') as {
  Doc: new () => Doc;
  applyUpdate(doc: Doc, update: Uint8Array): void;
  encodeStateAsUpdate(doc: Doc): Uint8Array;
};

const accepted: Socket[] = [];
subscribe('net.server.socket', (message) => accepted.push((message as { socket: Socket }).socket));
const bytesSoFar = (): number => accepted.reduce((sum, socket) => sum + socket.bytesRead + socket.bytesWritten, 0);

/** The mean of both ends together, with HTTP's headers. */
async function costOf(
  times: number,
  run: (round: number) => Promise<unknown>,
): Promise<{ bytes: number; 'CPU, ms': number }> {
  const [bytes, cpu] = [bytesSoFar(), process.cpuUsage()];
  for (let round = 0; round < times; round++) await run(round);
  const { user, system } = process.cpuUsage(cpu);
  return {
    bytes: Math.round((bytesSoFar() - bytes) / times),
    'CPU, ms': Number(((user + system) / 1e3 / times).toFixed(2)),
  };
}

async function changeOfOurs<Value extends Mergeable<Value>>(
  type: DataType<Value>,
  size: number,
  add: (value: Value, at: number) => Value,
) {
  // Frequent comparisons, so that their cost is part of the figure.
  const writer = await openSharedMap(type, { intervalMs: 250 });
  writer.set(
    'key',
    Array.from({ length: size }).reduce<Value>((value, _, at) => add(value, at), type.empty()),
  );
  const reader = await openSharedMap(type, { peers: [writer.address], intervalMs: 250 });
  await new Promise((resolve) => reader.on('equal', resolve));
  // A slow first comparison is repeated, and its copies of the value may still be on their way.
  while ((await costOf(1, () => pause(300)))['CPU, ms'] > 50);
  let arrived = (): void => undefined;
  reader.on('received', () => arrived());
  const cost = await costOf(CHANGES, (round) => {
    writer.update('key', (value) => add(value, size + round));
    return new Promise<void>((resolve) => (arrived = resolve));
  });
  await Promise.all([writer.close(), reader.close()]);
  if (JSON.stringify(reader.get('key')) !== JSON.stringify(writer.get('key'))) throw new Error('The maps differ.');
  return cost;
}

async function changeOfYjs(size: number) {
  const [writer, reader] = [new Y.Doc(), new Y.Doc()];
  for (let at = 0; at < size; at++) writer.getMap().set(`user-${at}`, at);
  Y.applyUpdate(reader, Y.encodeStateAsUpdate(writer));
  const server = createServer().listen(0, '127.0.0.1');
  await once(server, 'listening');
  const sender = connect({ port: (server.address() as AddressInfo).port, host: '127.0.0.1', noDelay: true });
  const [receiver] = (await once(server, 'connection')) as [Socket];
  writer.on('update', (update) => sender.write(update));
  const cost = await costOf(CHANGES, async (round) => {
    writer.getMap().set(`user-${size + round}`, round);
    Y.applyUpdate(reader, ((await once(receiver, 'data')) as [Buffer])[0]);
  });
  sender.end();
  server.close();
  return cost;
}

// Warms up the JIT compiler.
await changeOfOurs<ObservedSet>(ObservedSet, 100, (set, at) => set.add('a', at));
await changeOfYjs(100);

const changes = [];
for (const entries of SIZES)
  changes.push(
    {
      type: 'ObservedSet',
      entries,
      ...(await changeOfOurs<ObservedSet>(ObservedSet, entries, (set, at) => set.add('a', `user-${at}`))),
    },
    {
      type: 'ObservedMap',
      entries,
      ...(await changeOfOurs(ObservedMap, entries, (map, at) =>
        map.update('a', `user-${at}`, Register, (one) => one.write('a', at)),
      )),
    },
    {
      type: 'Counter, by actors',
      entries,
      ...(await changeOfOurs(Counter, entries, (count, at) => count.increment(`pod-${at}`))),
    },
    { type: 'Y.Map over plain TCP', entries, ...(await changeOfYjs(entries)) },
  );
console.log(
  `One change reaches a peer, ${CHANGES} times. Aim: 1 kB and 2 ms among 5000 entries, twice that among 50000.`,
);
console.table(changes);

async function bytesSaved(saveDeltas: boolean): Promise<number> {
  const directory = await mkdtemp(join(tmpdir(), 'engram-deltas-'));
  const map = await openSharedMap<ObservedSet>(ObservedSet, { directory, saveDeltas });
  const sizeAfter = async (users: readonly number[]): Promise<number> => {
    map.update('key', (set) => users.reduce((all, at) => all.add('a', `user-${at}`), set));
    await map.saved();
    return (await stat(join(directory, 'map.map'))).size;
  };
  const before = await sizeAfter(Array.from({ length: 5_000 }, (_, at) => at));
  const after = await sizeAfter([5_000]);
  await map.close();
  await rm(directory, { recursive: true });
  return after - before;
}

console.log('Bytes that one change among 5000 entries adds to the file.');
console.table({ 'with saveDeltas': await bytesSaved(true), without: await bytesSaved(false) });

const fates = ['deleted, with collectDeletes', 'expired', 'deleted or expired, at random'] as const;
type Fate = (typeof fates)[number];

function fill(
  map: { set(key: string, value: number, options?: object): unknown; delete(key: string): unknown },
  fate: Fate,
  hasHistory: boolean,
): void {
  const random = Random.fromSeed(1);
  for (let at = 0; at < KEYS; at += hasHistory ? 1 : 100) {
    const stays = at % 100 === 0;
    map.set(`session-${at}`, at, fate === fates[0] ? {} : { ttlMs: stays ? 3_600_000 : 100 });
    if (!stays && (fate === fates[0] || (fate === fates[2] && random.chance(0.5)))) map.delete(`session-${at}`);
  }
}

async function loadOfOurs(fate: Fate, hasHistory: boolean, collectDeletes = true): Promise<number> {
  const full = await openSharedMap(Math.max, { collectDeletes });
  fill(full, fate, hasHistory);
  await pause(200);
  const { bytes } = await costOf(1, async () => {
    const fresh = await openSharedMap(Math.max, { peers: [full.address] });
    await fresh.close();
    if (fresh.size !== KEYS / 100) throw new Error(`The new map has ${fresh.size} keys.`);
  });
  await full.close();
  return bytes;
}

function loadOfYjs(hasHistory: boolean): number {
  const doc = new Y.Doc();
  fill(doc.getMap(), fates[0], hasHistory);
  return Y.encodeStateAsUpdate(doc).length;
}

const row = (others: string, bytes: number, alone: number) => ({
  others,
  bytes,
  'those keys alone': alone,
  ratio: Number((bytes / alone).toFixed(1)),
});
const loads = [];
for (const fate of fates) loads.push(row(fate, await loadOfOurs(fate, true), await loadOfOurs(fate, false)));
console.log(`A new process loads the ${KEYS / 100} keys that remain of ${KEYS}. Aim: 3 times what those need.`);
console.table([...loads, row('Yjs, deleted', loadOfYjs(true), loadOfYjs(false))]);
console.log(
  `Without collectDeletes or ttlMs, those keys alone take ${await loadOfOurs(fates[0], false, false)} bytes.`,
);
