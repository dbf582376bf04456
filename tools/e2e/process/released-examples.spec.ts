/** Every example in a README of a release runs on today's build, and prints what it printed then. */
import { test } from 'vitest';
import { runExample } from '../examples/run-example.js';
import { readExamples } from '../releases/examples.js';
import { recordOf, releases, root } from '../releases/releases.js';

const all = releases.flatMap((release) =>
  readExamples(recordOf(release, 'examples.txt')).map((example) => ({ release, ...example })),
);
const distinct = all.filter(
  ({ code, output }, index) => all.findIndex((each) => each.code === code && each.output === output) === index,
);

test.concurrent.for(distinct)('$release $name', async ({ code, output }, { expect }) => {
  // Rejects unless the example exits with 0.
  const printed = await runExample(code, root);
  if (output !== undefined) expect(printed).toBe(output);
});
