import { getEventListeners, on, once } from 'node:events';
import { expect, test } from 'vitest';
import { Emitter } from './emitter.js';

function clockwork() {
  const listeners = new Set();
  const emitter = new Emitter((name, listener) => {
    if (name !== 'tick' && name !== 'stop') throw new Error(`${name} is not an event`);
    const entry = { name, listener };
    listeners.add(entry);
    return () => void listeners.delete(entry);
  });
  const emit = (name, event) => [...listeners].forEach((entry) => entry.name === name && entry.listener(event));
  return { emitter, emit, listeners };
}

test('events.once resolves with the next event, and leaves no listener', async () => {
  const { emitter, emit, listeners } = clockwork();
  const { signal } = new AbortController();
  const waits = [once(emitter, 'tick', { signal }), once(emitter, 'tick')];
  emit('tick', 1);
  emit('tick', 2);
  expect(await Promise.all(waits)).toEqual([[1], [1]]);
  expect([...listeners, ...getEventListeners(signal, 'abort')]).toEqual([]);
});

test('a signal ends events.once and events.on, and removes only their listeners', async () => {
  const { emitter, emit, listeners } = clockwork();
  const controller = new AbortController();
  const other = once(emitter, 'tick');
  const waits = [once(emitter, 'tick', controller), on(emitter, 'tick', controller).next()];
  controller.abort();
  for (const wait of waits) await expect(wait).rejects.toMatchObject({ name: 'AbortError' });
  expect(listeners.size).toBe(1);
  emit('tick', 1);
  expect(await other).toEqual([1]);
});

test('events.on yields the events in order, until a closing event or the end of its loop', async () => {
  const { emitter, emit, listeners } = clockwork();
  const [closed, left] = [on(emitter, 'tick', { close: ['stop'] }), on(emitter, 'tick')];
  for (const name of ['tick', 'tick', 'stop', 'tick']) emit(name, listeners.size);
  expect(await Array.fromAsync(closed)).toEqual([[3], [3]]);
  await left.return();
  expect(listeners.size).toBe(0);
});

test('events.once and events.on refuse an unknown event', async () => {
  const { emitter } = clockwork();
  await expect(once(emitter, 'tock')).rejects.toThrow('tock is not an event');
  expect(() => on(emitter, 'tock')).toThrow('tock is not an event');
});
