import { originKeys } from '@engram/agents/origins';
import type { Person } from '@engram/agents/owners';
import { operationsAlone, type MemoryOperations, type RecallAnswer } from '@engram/engine/internal/node';
import { parseSpaceId } from '@engram/kernel';
import { afterAll, expect, test } from 'vitest';
import { bareNode } from '../../test/http-node.js';
import { OwnedOperations } from './owned-operations.js';

const space = parseSpaceId('default');
const node = await bareNode();
afterAll(() => node.close());
const operations = operationsAlone(node.engine)({
  header: () => undefined,
  remainingMs: () => Infinity,
  requestId: '',
});

/** Only a cluster gives early answers. This gives each answer as an early one first. */
const streaming = {
  async recall(request) {
    const answer = await operations.recall(request);
    request.onImproved(answer);
    return answer;
  },
} as MemoryOperations;

const as = (id: string, view: Person['view'], through: MemoryOperations) =>
  new OwnedOperations({ id, view, isAdmin: false, ownsAll: false }, through, () => true);

await operations.store({ space, content: 'tea of everybody', tags: [] });
for (const id of ['ada', 'bob'])
  await as(id, 'own', operations).store({ space, content: `tea of ${id}`, tags: ['personal'] });

async function earlyMemories(view: Person['view'], limit: number) {
  const early: RecallAnswer[] = [];
  const onImproved = (answer: RecallAnswer) => early.push(answer);
  await as('ada', view, streaming).recall({ spaces: [space], cue: { text: 'tea' }, limit, onImproved });
  return early.flatMap(({ memories }) => memories.map(({ memory }) => memory));
}

// With a limit of 3, the hit that is left out makes room for another, so the recall is repeated.
test.for([9, 3])(
  'the early answers for an agent lack the personal memories of others, with a limit of %i',
  async (limit) => {
    const contents = (await earlyMemories('own', limit)).map(({ content }) => content);
    expect(new Set(contents)).toEqual(new Set(['tea of everybody', 'tea of ada']));
  },
);

test.for([
  [undefined, 0],
  ['shown', 2],
] as const)('the early answers in the view %s have every memory, and %i owners', async ([view, owners]) => {
  const memories = await earlyMemories(view, 9);
  expect(memories).toHaveLength(3);
  expect(memories.filter(({ metadata }) => metadata?.[originKeys.owner])).toHaveLength(owners);
});
