import { expect, test } from 'vitest';
import { JobSignals } from './job-signals.js';

test.each([2, 2 ** 31 - 1, 2 ** 32])(
  'the jobs up to number %i are skipped, and a running one is waited for',
  (last) => {
    const main = new JobSignals();
    const worker = new JobSignals(main.buffer);
    expect(main.skipUpTo(last, 0)).toBe(true);
    expect([last - 1, last, last + 1].map((job) => worker.unlessSkipped(job, () => 'ran'))).toEqual([
      undefined,
      undefined,
      'ran',
    ]);
    expect(worker.unlessSkipped(last + 2, () => main.skipUpTo(last + 2, 0))).toBe(false);
    expect(main.skipUpTo(last + 2, 0)).toBe(true);
  },
);
