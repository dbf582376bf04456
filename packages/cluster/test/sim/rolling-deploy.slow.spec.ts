import { expect, test } from 'vitest';
import { rollingDeploy } from './rolling-deploy.js';

test.each([
  { seed: 2, generations: 10, nodes: 3, surge: 1 },
  { seed: 3, generations: 1, nodes: 3, surge: 0 },
  { seed: 4, generations: 1, nodes: 3, surge: 3 },
  { seed: 5, generations: 1, nodes: 5, surge: 1 },
  { seed: 9, generations: 1, nodes: 5, surge: 1 },
  { seed: 10, generations: 1, nodes: 5, surge: 1 },
])('a deploy with new names fails no call, and the roster stays short: %o', async (options) => {
  const { problems, longestRoster } = await rollingDeploy(options);
  expect(problems).toEqual([]);
  expect(longestRoster).toBeLessThanOrEqual(options.nodes + options.surge + 1);
});
