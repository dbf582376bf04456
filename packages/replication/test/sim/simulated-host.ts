import { EventEmitter } from 'node:events';
import { createHost } from '@engram/kernel/internal/node';
import type { ServiceHost } from '@engram/kernel/node';
import type { SimEnv, SimStream, StreamHandlers } from '@engram/kernel/sim';
import type { LogFileSystem } from '../../src/index.js';
import type { Sockets } from '../../src/node/log/sockets.js';

class Socket extends EventEmitter {
  stream!: SimStream;
  breaksAt: ((bytes: Uint8Array) => boolean) | undefined;
  readonly handlers: StreamHandlers = {
    // In two pieces, because TCP keeps no boundaries.
    onData: (bytes) => {
      for (const piece of [bytes.subarray(0, bytes.length % 7), bytes.subarray(bytes.length % 7)])
        this.emit('data', Buffer.from(piece));
    },
    onEnd: () => this.destroy(),
    onClosed: () => this.emit('close'),
  };

  write(bytes: Uint8Array): void {
    if (this.breaksAt?.(bytes) || !this.stream.write(bytes)) this.destroy();
  }

  destroy(): void {
    this.stream.reset();
  }
}

/** The parts of a simulated machine that a log uses. A connection that it opens is reset at a write that `breaksAt` picks. */
export function simulatedHost(env: SimEnv, files: LogFileSystem, breaksAt?: Socket['breaksAt']): ServiceHost {
  const { clock, random, streams } = env;
  const sockets: Sockets = {
    connect(address) {
      const socket = Object.assign(new Socket(), { breaksAt });
      socket.stream = streams.connect(address, socket.handlers);
      return socket;
    },
    async listen(_address, accept) {
      streams.onAccept((stream) => {
        const socket = Object.assign(new Socket(), { stream });
        accept(socket);
        return socket.handlers;
      });
      return { close: () => undefined };
    },
  };
  const parts = {
    ...sockets,
    files,
    clock,
    backgroundClock: clock,
    wallClockMs: () => env.wallClockMs(),
    newRandom: () => random.fork('log'),
    nextTurn: () => new Promise<void>((resolve) => clock.soon(resolve)),
  };
  return createHost(parts, { random: () => random.float(), randomUUID: () => String(random.uint32()) });
}
