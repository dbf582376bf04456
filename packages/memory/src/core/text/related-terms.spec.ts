import { expect, test } from 'vitest';
import { analyse } from './analysis.js';
import { relatedTable } from './related-table.js';
import { eachRelated } from './related-terms.js';

const termOf = (word: string): string => analyse(word).terms[0]!;

function relatedTo(term: string): [string, number][] {
  const related: [string, number][] = [];
  eachRelated(term, (other, closeness) => related.push([other, closeness]));
  return related;
}

const closenessOf = (one: string, other: string): number | undefined =>
  new Map(relatedTo(termOf(one))).get(termOf(other));

test.each([
  ['dogs', 'puppies'],
  ['ferry', 'boat'],
  ['babies', 'newborn'],
  ['children', 'parents'],
])('%s and %s are related, both ways', (one, other) => {
  expect(closenessOf(one, other)).toBeGreaterThan(0);
  expect(closenessOf(other, one)).toBe(closenessOf(one, other));
});

test('a word that can replace another is closer than one of the same topic', () => {
  expect(closenessOf('dog', 'puppy')).toBe(1);
  expect(closenessOf('dog', 'horse')).toBeLessThan(1);
});

test('an unknown word has no related words', () => {
  expect(relatedTo('zeppelinology')).toEqual([]);
});

test('the table is small, and relates no word to itself and no pair twice @slow', () => {
  const terms = relatedTable.split(/\s/).map((entry) => entry.split(':')[0]!);
  const broken = terms.filter((term) => {
    const related = relatedTo(term).map(([other]) => other);
    return related.length === 0 || new Set(related).size < related.length || related.includes(term);
  });
  expect(terms.length).toBeGreaterThan(15_000);
  expect(relatedTable.length).toBeLessThan(650_000);
  expect(broken).toEqual([]);
});

test.each(['dog', 'ferry', 'child'])('each word that is related to %s has the same relation to it', (word) => {
  const term = termOf(word);
  const related = relatedTo(term);
  expect(related.map(([other]) => [other, new Map(relatedTo(other)).get(term)])).toEqual([...new Map(related)]);
});
