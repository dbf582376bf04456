import { instant } from '@engram/kernel';
import { expect, test } from 'vitest';
import { RefusedClaims } from './refused-claims.js';

function refusing(claims) {
  const reports = [];
  const refused = new RefusedClaims({ report: (...report) => reports.push(report) });
  for (const [from, ms] of claims) refused.add(from, String(ms), instant(ms * 1_000));
  return { reports, count: refused.count };
}

test('every claim is counted, and a node is reported once a minute', () => {
  expect(refusing([0, 59_999, 60_000].map((ms) => ['b', ms]))).toEqual({
    count: 3,
    reports: ['0', '60000'].map((reason) => ['warn', 'a message of another node was refused', { from: 'b', reason }]),
  });
});

test('at most 16 nodes are reported in that time', () => {
  expect(refusing(Array.from({ length: 17 }, (_, at) => [String(at), 0])).reports).toHaveLength(16);
});
