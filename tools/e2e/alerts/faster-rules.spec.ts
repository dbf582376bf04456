import { expect, test } from 'vitest';
import { fasterRules } from './faster-rules.js';

test('a cause must last a twelfth of the time, and limits stay', () => {
  const rule = 'expr: rate(a[5m]) > 14.4 * 0.001 and b[6h] < 24 * 3600\nfor: 30s';
  expect(fasterRules(rule)).toBe('expr: rate(a[25000ms]) > 14.4 * 0.001 and b[1800000ms] < 24 * 3600\nfor: 2500ms');
});
