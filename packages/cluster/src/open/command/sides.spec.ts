import { expect, test } from 'vitest';
import { recoverAmong } from './sides.js';
import { reportOfAll } from './status-report.js';

/** The first node of a side. It plans to give up all others, unless it has a majority. */
function nodeOf(side, { hasQuorum = false, failure, isLocal = false, ...view } = {}) {
  const [node] = side;
  const members = [...side].map((id) => ({ id, address: `${id}:1`, state: 'alive', isSelf: id === node }));
  return {
    isLocal,
    view: { node, clusterId: 'one', nodes: [], ...view },
    status: { node, failure, format: 5, members, metrics: { hasQuorum, partitions: {} } },
    call: async ({ dryRun }) => ({
      isNeeded: !hasQuorum,
      survivors: [...side],
      done: `${node} ${dryRun ? 'looks' : 'recovers'}`,
    }),
  };
}
const [majority, stray] = [{ hasQuorum: true }, { clusterId: undefined, isMinority: true }];

test.each([
  ['a majority', [nodeOf('a'), nodeOf('b', majority)], 'b looks'],
  ['two minorities', [nodeOf('a'), nodeOf('bc')], 'cut off from b: a.'],
  ['one side', [nodeOf('ab'), nodeOf('ba')], 'a recovers'],
  ['a stray node', [nodeOf('a', stray), nodeOf('b')], 'b recovers'],
  ['a failed node', [nodeOf('a', { failure: 'disk' }), nodeOf('b')], 'b recovers'],
  ['an earlier era', [nodeOf('ab', majority), nodeOf('c', { ...majority, era: 9 })], 'c looks'],
  ['two clusters', [nodeOf('a'), nodeOf('b', { clusterId: 'two' })], '2 different clusters'],
  ['nobody', [], 'No node'],
])('recover --yes reaches %s', async (_, nodes, words) => {
  expect(
    await recoverAmong(nodes, false).then(
      ({ done }) => done,
      ({ message }) => message,
    ),
  ).toContain(words);
});

test.each([
  [{}, true, 'runs, but it reaches no majority'],
  [{ isLocal: true }, false, 'runs, but it reaches no majority'],
  [stray, false, 'belongs to another cluster'],
  [{ clusterId: 'two', ...majority }, false, 'belongs to another cluster'],
])('status speaks for the majority, and names a node with %j', (differences, isServing, words) => {
  const report = reportOfAll([nodeOf('a', differences), nodeOf('bc', majority)]);
  expect([report.isServing, report.lines[0], report.lines.at(-1)]).toEqual([
    isServing,
    'According to b, the cluster takes writes.',
    expect.stringContaining(`a at a:1 ${words}`),
  ]);
});
