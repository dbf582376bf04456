import { expect, test } from 'vitest';
import { complaintAbout } from './skipped-reporter.js';

test.each([
  [undefined, undefined, 'linux', true],
  ['it needs root', 'quick', 'linux', true],
  ['Windows has no file modes', 'quick', 'win32', false],
  ['helm is not installed', 'slow', 'linux', true],
  ['it needs root', 'slow', 'linux', false],
  ['helm is not installed', undefined, 'linux', false],
])('a skip with the reason %s in the tier %s on %s fails the run: %s', (reason, tier, platform, fails) => {
  expect(complaintAbout(reason, tier, platform) !== undefined).toBe(fails);
});
