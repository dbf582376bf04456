/** `process.memoryUsage()` counts the heap of the calling thread, and the buffers that this thread has made. This counts the rest. */
import type { Worker } from 'node:worker_threads';
import { poolLimits } from '../core/pool/recall-pool.js';

/**
 * The heap, code and stack of a thread at work, and the replaced buffers that it may keep. Node.js tells a heap only by a promise, which
 * a busy thread settles late.
 */
const bytesOfThread = 40 * 2 ** 20 + poolLimits.garbageBytesMax;

let bytes = 0;
const released = new FinalizationRegistry((size: number) => void (bytes -= size));

/** The RAM of the threads of all stores, and of the shared buffers that they have made. A buffer counts until a turn after it is collected. */
export const threadRamBytes = (): number => bytes;

export function countThread(worker: Worker): void {
  bytes += bytesOfThread;
  worker.once('exit', () => void (bytes -= bytesOfThread));
}

/** For new buffers from a thread, which outlive it. */
export function countBuffers(buffers: Iterable<ArrayBufferLike>): void {
  for (const buffer of buffers) {
    bytes += buffer.byteLength;
    released.register(buffer, buffer.byteLength);
  }
}
