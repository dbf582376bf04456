import { expect, test } from 'vitest';
import { runExample } from '../examples/run-example.js';
import { root } from '../releases/releases.js';

test('swim loads no native addon, as its README states', async () => {
  const code = `await import('@engram/swim');
    console.log(process.report.getReport().sharedObjects.filter((file) => file.endsWith('.node')));`;
  expect(await runExample(code, root)).toBe('[]\n');
});
