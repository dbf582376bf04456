import { getEventListeners } from 'node:events';
import { expect, test } from 'vitest';
import { checkSignal, onAbort } from './caller-signal.js';

test('many calls share one listener of a signal, and leave none', () => {
  const controller = new AbortController();
  const heard: number[] = [];
  const stops = Array.from({ length: 20 }, (_, call) => onAbort(controller.signal, () => heard.push(call)));
  expect(getEventListeners(controller.signal, 'abort')).toHaveLength(1);
  for (const stop of stops.slice(2)) stop();
  controller.abort();
  expect(heard).toEqual([0, 1]);
  for (const stop of stops) stop();
  expect(getEventListeners(controller.signal, 'abort')).toEqual([]);
});

test('a controller is refused in place of its signal', () => {
  expect(() => checkSignal(new AbortController())).toThrow('such as controller.signal');
  expect(() => [undefined, null, AbortSignal.abort()].forEach(checkSignal)).not.toThrow();
});
