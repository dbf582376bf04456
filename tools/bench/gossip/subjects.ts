/** The maps that the benchmark of sizes compares, behind one interface. */
import { once } from 'node:events';
import { connect, createServer, type AddressInfo, type Socket } from 'node:net';
import { openSharedMap, type SharedMapOptions } from '@engram/gossip';
import { requirePackage } from '../search/peer-packages.js';

export const subjects = { latest: 'without a merge', merge: 'with a merge', yjs: 'Yjs' } as const;
export type Subject = keyof typeof subjects;

export interface Replica {
  readonly address: string;
  readonly size: number;
  set(key: string, value: number, ttlMs?: number): void;
  /** Runs many sets, as cheaply as the subject can. */
  batch(run: () => void): void;
  onReceived(listener: () => void): void;
  /** Resolves when nothing of the opening is left to do: for a shared map, when its first comparison has found no difference. */
  readonly settled: Promise<unknown>;
  close(): Promise<void>;
}

interface Doc {
  getMap(): Map<string, number>;
  transact(run: () => void): void;
  on(name: 'update', listener: (update: Uint8Array, origin: unknown) => void): void;
}

interface Yjs {
  Doc: new () => Doc;
  applyUpdate(doc: Doc, update: Uint8Array, origin: unknown): void;
  encodeStateAsUpdate(doc: Doc): Uint8Array;
}

/** Resolves when the replica has the content of its first peer. */
export function openReplica(subject: Subject, options: SharedMapOptions = {}): Promise<Replica> {
  return subject === 'yjs' ? openYjs(options.peers?.[0]) : openOurs(subject, options);
}

async function openOurs(subject: Subject, options: SharedMapOptions): Promise<Replica> {
  const latest = subject === 'latest' ? await openSharedMap<number>(options) : undefined;
  const merged = latest ? undefined : await openSharedMap<number>(Math.max, options);
  const map = (latest ?? merged)!;
  return {
    address: map.address,
    get size() {
      return map.size;
    },
    set: (key, value, ttlMs) => map.set(key, value, ttlMs === undefined ? undefined : { ttlMs }),
    batch: (run) => run(),
    onReceived: (listener) => latest?.on('change', listener) ?? merged!.on('received', listener),
    settled: new Promise((resolve) => latest?.on('equal', resolve) ?? merged!.on('equal', resolve)),
    close: () => map.close(),
  };
}

/** A `Y.Map` over plain TCP: the whole state with its length first, and then each update as it is, one at a time. */
async function openYjs(peer: string | undefined): Promise<Replica> {
  const Y = requirePackage('yjs') as Yjs;
  const doc = new Y.Doc();
  const sockets: Socket[] = [];
  let onReceived = (): void => undefined;
  const server = createServer({ noDelay: true }, (socket) => {
    const state = Y.encodeStateAsUpdate(doc);
    socket.on('error', () => undefined).write(Buffer.from(Uint32Array.of(state.length).buffer));
    socket.write(state);
    if (sockets.length === 0) doc.on('update', (update) => sockets[0]!.write(update));
    sockets.push(socket);
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  if (peer !== undefined) {
    const socket = connect({ host: '127.0.0.1', port: Number(peer.split(':')[1]), noDelay: true });
    sockets.push(socket.on('error', () => undefined));
    Y.applyUpdate(doc, await stateFrom(socket), socket);
    socket.on('data', (update: Buffer) => {
      Y.applyUpdate(doc, update, socket);
      onReceived();
    });
  }
  const map = doc.getMap();
  return {
    address: `127.0.0.1:${(server.address() as AddressInfo).port}`,
    get size() {
      return map.size;
    },
    set: (key, value) => map.set(key, value),
    batch: (run) => doc.transact(run),
    onReceived: (listener) => (onReceived = listener),
    settled: Promise.resolve(),
    async close() {
      for (const socket of sockets) socket.destroy();
      await once(server.close(), 'close');
    },
  };
}

function stateFrom(socket: Socket): Promise<Buffer> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  return new Promise((resolve) => {
    socket.on('data', function collect(chunk: Buffer) {
      chunks.push(chunk);
      bytes += chunk.length;
      if (bytes < 4 + chunks[0]!.readUInt32LE(0)) return;
      socket.off('data', collect);
      resolve(Buffer.concat(chunks).subarray(4));
    });
  });
}
