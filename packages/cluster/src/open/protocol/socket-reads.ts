import { Socket } from 'node:net';
import type { ByteStream } from '@engram/peers';
import { isNodeJs } from '../../node/runtime.js';

const readBytes = 64 * 1024;

/** Passes on all that a stream reads, without a pause. The next read may overwrite the bytes. */
export function onRead(stream: ByteStream, listener: (bytes: Buffer) => void): void {
  stream.on('data', listener);
  if (stream instanceof Socket && stream.readableLength === 0 && isNodeJs()) useOneBuffer(stream, listener);
}

/**
 * Sets the option `onread` of `net.connect`, which Node.js offers neither for an accepted socket nor for TLS on an open one.
 * Without it each read allocates a buffer, and V8 runs a full collection after every few megabytes of those.
 * A socket that lacks these internals goes on emitting `data`.
 */
function useOneBuffer(socket: Socket, listener: (bytes: Buffer) => void): void {
  const handle = Reflect.get(socket, '_handle') as { useUserBuffer?(buffer: Buffer): void } | null;
  const unset = Object.getOwnPropertySymbols(socket).filter((key) => Reflect.get(socket, key) === null);
  const [bufferKey, callbackKey] = ['kBuffer', 'kBufferCb'].map((name) =>
    unset.find((key) => key.description === name),
  );
  if (!bufferKey || !callbackKey || !handle?.useUserBuffer || socket.connecting) return;
  const buffer = Buffer.allocUnsafeSlow(readBytes);
  Reflect.set(socket, bufferKey, buffer);
  Reflect.set(socket, callbackKey, (length: number): void => void listener(buffer.subarray(0, length)));
  handle.useUserBuffer(buffer);
}
