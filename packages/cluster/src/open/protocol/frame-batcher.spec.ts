import { expect, test } from 'vitest';
import { FrameBatcher } from './frame-batcher.js';

// A letter is a frame of that channel, a digit takes milliseconds, and a dot ends a turn.
test.each([
  ['a.b.', 'a.b.'],
  ['aba..', '.ab.'],
  ['aa.b..a.', '..ab.a.'],
  ['aa.a.a.a.a.', '....a.'],
  ['a4a..', '.a.'],
  ['a4a.1a.', '.a.'],
  ['a5a.', 'a.'],
])('%s is written as %s', (script, expected) => {
  let [ms, written] = [7, ''];
  const due = [];
  const batcher = new FrameBatcher({ now: () => 1_000 * ms, soon: (run) => due.push(run) });
  const flushes = { a: () => (written += 'a'), b: () => (written += 'b') };
  for (const step of script)
    if (step === '.') {
      for (const run of due.splice(0)) run();
      written += '.';
    } else if (step in flushes) batcher.add(flushes[step]);
    else ms += +step;
  expect([written, due]).toEqual([expected, []]);
});

test('a process is quiet from a batch of one frame until the next frame waits', () => {
  const [due, seen] = [[], []];
  const batcher = new FrameBatcher({ now: () => 0, soon: (run) => due.push(run) });
  for (const step of 'a.aa.a.') {
    if (step === 'a') batcher.add(() => undefined);
    else while (due.length > 0) due.shift()();
    seen.push(Number(batcher.isQuiet));
  }
  expect(seen.join('')).toBe('0100001');
});
