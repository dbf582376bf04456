import { expect, test } from 'vitest';
import { recallEvents } from './stream.js';

const missing = [
  { partition: 1, space: 'work', node: 'n2', reason: 'down' },
  { partition: 2, reason: 'late' },
];
const asked = [
  { node: 'n1', partitions: 3, afterMs: 0.12345, tookMs: 2.0006 },
  { node: 'n2', partitions: 1, afterMs: 1 },
];
const answer = { memories: [], confidence: 0.5, partial: true, missing, penalty: 0, tookMs: 3, asked };
const hits = { memories: [], confidence: 0.5, coverage: 1, took_ms: 3 };

/** The events of a recall that improves once, and ends as given when that has been read. */
async function eventsOf(last: () => unknown) {
  let end!: () => void;
  const recall = (onImproved) => (onImproved(answer), new Promise<void>((resolve) => (end = resolve)).then(last));
  const events = [];
  for await (const text of recallEvents(recall, undefined, (error) => ({ error }))) {
    events.push([/^event: (.*)/m.exec(text)![1], JSON.parse(/^data: (.*)/m.exec(text)![1])]);
    end();
  }
  return events;
}

test('only the last event says what is missing, and who was asked', async () => {
  const times = [
    { node: 'n1', partitions: 3, after_ms: 0.123, took_ms: 2.001 },
    { node: 'n2', partitions: 1, after_ms: 1 },
  ];
  expect(await eventsOf(() => answer)).toEqual([
    ['hits', hits],
    ['done', { ...hits, partial: true, missing, penalty: 0, asked: times }],
  ]);
});

test('a failure after the first event is an event too', async () => {
  expect(await eventsOf(() => Promise.reject('lost'))).toEqual([
    ['hits', hits],
    ['error', { error: 'lost' }],
  ]);
});
