import { Writable } from 'node:stream';
import { setImmediate as nextTurn } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { writeWithBackpressure } from './backpressure.js';

test.each(['drain', 'close', 'error', 'status', 'cancelled'])(
  'a write that fills the stream waits until %s, and leaves no listener',
  async (event) => {
    const stream = new Writable({ highWaterMark: 2, write() {} });
    await writeWithBackpressure(stream, Uint8Array.of(1));
    const written = writeWithBackpressure(stream, Uint8Array.of(2));
    expect(await Promise.race([written, nextTurn('waits')])).toBe('waits');
    stream.emit(event);
    await written;
    expect([stream.listenerCount(event), stream.listenerCount('drain')]).toEqual([0, 0]);
  },
);
