import { afterAll, beforeAll, expect, test } from 'vitest';
import { RoutedNodes } from '@engram/api/test/routed-nodes';
import { run } from '../../../test/fake-cli.js';

let nodes: RoutedNodes;
beforeAll(async () => void (nodes = await RoutedNodes.start(['n1', 'n2'])));
afterAll(() => nodes.end());

const conflicts = (...argv: string[]) => run(['conflicts', ...argv], { env: { ENGRAM_URL: nodes.get('n1').url } });
const decision = { number: 1, strategy: 'keep_both', others: 1, made: [], atMs: 0 };

function conflict(space: string, id: string, contents = ['tea', 'milk']) {
  const fields = { space, id, tags: [], confidence: 1, whenMs: 0, storedAtMs: 0 };
  const [memory, ...others] = contents.map((content) => ({ ...fields, content }));
  return { memory, others };
}

/** Makes the engine of a node answer with these conflicts. */
function give(node: string, all): void {
  Object.assign(nodes.get(node).engine, {
    listConflicts: ({ limit, which, space }) => ({
      conflicts: all
        .filter(({ memory }) => space === undefined || memory.space === space)
        .filter((one) => which === 'all' || one.decision?.others !== one.others.length)
        .slice(0, limit),
      missingNodes: [],
    }),
    decideConflict: async (_, id) =>
      Object.assign(
        all.find(({ memory }) => memory.id === id),
        { decision },
      ),
  });
}

const crowd = Array.from({ length: 1_000 }, (_, at) => conflict('art', `m${at}`));
const resolve = () => conflicts('resolve', '--space', 'zoo', '--strategy', 'keep_both');

test.each(['n1', 'n2'])(
  'a replica finds a conflict behind 1 000 of other spaces (primary: %s) @slow',
  async (primary) => {
    nodes.place('zoo', primary);
    const all = [...crowd, conflict('zoo', 'menu')];
    for (const node of ['n1', 'n2']) give(node, all);
    expect((await conflicts('show', 'menu', '--space', 'zoo')).out).toContain('milk');
    expect((await resolve()).out).toBe('zoo/menu: resolved by keep_both\n0 conflicts left\n');
  },
);

test('a primary whose answer is filled by other spaces is named @slow', async () => {
  nodes.place('zoo', 'n2');
  give('n1', []);
  give('n2', [...crowd, conflict('zoo', 'menu')]);
  expect((await resolve()).err).toMatch(/^partial: .*n2/);
  expect((await conflicts('show', 'menu', '--space', 'zoo')).err).toMatch(/partial: .*n2/);
  give('n2', [conflict('zoo', 'menu')]);
  expect((await conflicts('show', 'menu', '--space', 'zoo')).out).toMatch(
    /0 .*tea.*\n.*1 .*milk[^]*\nchoice 0 has the id\n$/,
  );
  expect(await resolve()).toMatchObject({ out: expect.stringContaining('zoo/menu'), err: '' });
});

test('a conflict that a later memory has reopened is shown as open', async () => {
  nodes.place('zoo', 'n1');
  give('n1', [
    { ...conflict('zoo', 'done'), decision },
    { ...conflict('zoo', 'menu', ['tea', 'milk', 'water']), decision },
  ]);
  expect((await conflicts('list')).out).toMatch(/menu.*open/);
  expect((await conflicts('list', '--all')).out).toMatch(/done.*keep_both[^]*menu.*open/);
  expect((await conflicts('show', 'menu', '--space', 'zoo')).out).toMatch(/^open again/m);
  expect((await conflicts('show', 'done', '--space', 'zoo')).out).toMatch(/^resolved by keep_both/m);
});
