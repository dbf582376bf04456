import { expect, test } from 'vitest';
import { momentOf, shortened } from './checker.js';
import { clustersApart } from './clusters-apart.js';
import { identitiesGrow } from './identities-grow.js';
import { noResurrection } from './no-resurrection.js';

/** The times of the violations, if `a` sees one change of `b` each second: `STATE GENERATION INCARNATION [LIFE OF a]`. */
function violatedAt(makeChecker, changes: string, { clusterOf = {}, generations = [1, 2] } = {}) {
  const node = { generationAtStart: 0 };
  const checker = makeChecker({ plan: { clusterOf }, cluster: { node: () => node } });
  for (const [at, change] of changes.split(', ').entries()) {
    const [state, ...numbers] = change.split(' ');
    const [generation, incarnation, life = 0] = numbers.map(Number);
    node.generationAtStart = generations[life];
    const effect = { kind: `member-${state}`, version: at, member: { id: 'b', state, generation, incarnation } };
    checker.onEffect({ atMs: 1_000 * at, node: 'a', life, effect });
  }
  return checker.finish().violations.map(momentOf);
}

test.each([
  ['suspect 1 1, alive 1 1', [], []],
  ['alive 1 1, alive 1 0', [1_000], []],
  ['dead 1 1, alive 1 1', [], [1_000]],
  ['left 2 1, alive 1 5', [1_000], [1_000]],
  ['dead 1 1, alive 1 2', [], []],
  ['dead 1 1, alive 2 0', [], []],
  ['dead 1 1, forgotten 1 1, alive 1 0', [], [2_000]],
  ['dead 1 1, alive 1 0 1', [], []],
])('a member that is %s goes back at %j, and is resurrected at %j', (changes, back, resurrected) => {
  expect([violatedAt(identitiesGrow, changes), violatedAt(noResurrection, changes)]).toEqual([back, resurrected]);
});

test('a node must not start twice with one generation', () => {
  expect(violatedAt(identitiesGrow, 'alive 1 1, alive 1 1 1', { generations: [1, 1] })).toEqual([1_000]);
});

test('only a node of the same cluster may become a member', () => {
  expect(violatedAt(clustersApart, 'alive 1 1')).toEqual([]);
  expect(violatedAt(clustersApart, 'alive 1 1', { clusterOf: { b: 'other' } })).toEqual([0]);
});

test('a long list of violations ends with the number of the others', () => {
  expect(shortened(['a', 'b'], 2)).toEqual(['a', 'b']);
  expect(shortened(['a', 'b', 'c'], 2)).toEqual(['a', 'b', '… and 1 more']);
});
