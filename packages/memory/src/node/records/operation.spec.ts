import { expect, test } from 'vitest';
import { memoryWith, someSpace as space } from '../../../test/memory-fixtures.js';
import { checkOperation } from './operation.js';

const memory = memoryWith('m1', 'tea');
const deletion = { kind: 'delete-space', space, generation: 1, atMs: 1 } as const;
const storing = (fields: object) => ({ kind: 'store', memory: { ...memory, ...fields } });

test.each([deletion, { kind: 'conflict', memory, others: [memory], generation: 0 }])(
  'a valid $kind passes',
  (operation) => {
    expect(() => checkOperation(operation as never)).not.toThrow();
  },
);

test.each([
  ['an operation is an object', null],
  ['from 1 on', { ...deletion, generation: 0 }],
  ['from 0 on', { ...storing({}), generation: -1 }],
  ['generation is 1.5', { ...deletion, generation: 1.5 }],
  ['atMs of a deletion', { ...deletion, atMs: 0.5 }],
  ['space', { ...deletion, space: 'A' }],
  ['non-empty string', { kind: 'conflict', memory, others: [{ ...memory, content: '' }] }],
  ['array of numbers', storing({ embedding: 'tea' })],
  ['array of strings', storing({ tags: 'tea' })],
  ['surrogate pair', storing({ metadata: { half: '\ud800' } })],
  ['is larger than', storing({ metadata: { list: Array(2 ** 17) } })],
  ['pass it as a string', storing({ metadata: { ['k'.repeat(200)]: 1n } })],
])('an operation that could not be decoded again is refused: %s', (why, operation) => {
  expect(() => checkOperation(operation as never)).toThrow(why);
});
