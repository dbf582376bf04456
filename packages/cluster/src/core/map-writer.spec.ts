import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { MapWriter } from './map-writer.js';

const refused = (kind, more = {}) => ({ kind: 'refused', refusal: { kind, ...more } });

test.each([
  [refused('unavailable'), false, 500, []],
  [refused('unavailable'), true, 500, [{ tickMs: 0 }]],
  [refused('indeterminate'), false, 500, ['read']],
  [refused('indeterminate', { current: { version: 8 } }), false, 0, [{ tickMs: 0 }]],
  [refused('version-mismatch', { current: { version: 7 } }), false, 20, [{ tickMs: 20 }]],
  [refused('bad-voters', { current: { version: 8 } }), false, 500, []],
  [{ kind: 'invalid', problem: 'why' }, false, 5_000, [{ level: 'warn', problem: 'why' }]],
])('after %j (urgent: %s), the next change of map 7 waits %i ms', (outcome, isUrgent, pauseMs, expected) => {
  const [now, done, map] = [instant(1_000), [], { version: 7 }];
  const writer = new MapWriter(
    { float: () => 0.5 },
    {
      coordinator: { change: (_version, _content, _voters, then) => then(outcome, now) },
      outbox: { report: (level, _, details) => done.push({ level, ...details }) },
      map: () => map,
      learn: (state) => Object.assign(map, state),
      askVoters: () => done.push('read'),
      isUrgent: () => isUrgent,
      ticks: { dueAt: (due) => done.push({ tickMs: (due - now) / 1_000 }) },
    },
  );
  writer.change({}, undefined, now);
  expect(done).toEqual(expected);
  expect([pauseMs - 1, pauseMs].map((ms) => writer.isReady(now + ms * 1_000))).toEqual([false, true]);
});
