import { expect, onTestFinished, test, vi } from 'vitest';
import { EventStream } from './event-stream.js';

/** Without a size, Node.js 26 reads only the first chunk. */
const waiting = ({ readable }: EventStream): string => String(readable.read(readable.readableLength) ?? '');

test('an event consists of its id, its name and its data on one line', () => {
  const stream = new EventStream({ retryMs: 500 });
  stream.send('7-1', 'joined', { text: 'two\nlines' });
  expect(waiting(stream)).toBe('retry: 500\n\nid: 7-1\nevent: joined\ndata: {"text":"two\\nlines"}\n\n');
  stream.end();
});

test('an idle stream sends heartbeats until it ends', () => {
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const stream = new EventStream({ heartbeatMs: 1_000 });
  waiting(stream);
  vi.advanceTimersByTime(2_500);
  expect(waiting(stream)).toBe(': heartbeat\n\n: heartbeat\n\n');
  stream.end();
  expect(vi.getTimerCount()).toBe(0);
});

test('a reader that reads nothing is disconnected at the limit', async () => {
  const onEnd = vi.fn();
  const [set, clear] = [vi.spyOn(globalThis, 'setInterval'), vi.spyOn(globalThis, 'clearInterval')];
  onTestFinished(() => void vi.restoreAllMocks());
  const stream = new EventStream({ waitingBytesMax: 1_000, onEnd });
  expect(set).toHaveBeenCalledOnce();
  const closed = new Promise((resolve) => stream.readable.once('close', resolve));
  for (let n = 0; n < 100; n += 1) stream.send(`7-${n}`, 'updated', { filler: 'x'.repeat(100) });
  expect(stream.readable.destroyed).toBe(true);
  expect(stream.readable.readableLength).toBeLessThan(1_200);
  await closed;
  expect(onEnd).toHaveBeenCalledTimes(1);
  expect(clear.mock.calls.flat()).toContain(set.mock.results[0]!.value);
  stream.send('7-101', 'updated', {});
  stream.end();
});
