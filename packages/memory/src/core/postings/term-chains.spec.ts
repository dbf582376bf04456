import { Random } from '@engram/kernel';
import { expect, test } from 'vitest';
import { ImageReader, ImageWriter } from '../table/table-image.js';
import { noTerm, TermChains } from './term-chains.js';

function imageOf(chains: TermChains) {
  const image = new ImageWriter();
  chains.writeTo(image);
  return image;
}

function copyOf(chains: TermChains) {
  const { numbers, arrays } = imageOf(chains);
  const reader = new ImageReader({ numbers, arrays: arrays.map((array) => array.slice()) });
  const copy = new TermChains();
  copy.readFrom(reader);
  reader.end();
  return copy;
}

const isDoubling = (chains: TermChains) => imageOf(chains).arrays.length === 3;

/** With the keys from 1 on, each with itself as its term. */
function halfDoubled() {
  const chains = new TermChains();
  let keys = 0;
  while (keys < 2 ** 14 + 64) chains.add(++keys, keys);
  return { chains, keys };
}

test.each([1, 2, 3, 4, 5, 6])(
  'groups are those of a Map while the table doubles, and in its images: seed %i',
  (seed) => {
    const random = Random.fromSeed(seed);
    const groups = new Map<number, Set<number>>();
    const present: [key: number, term: number][] = [];
    let chains = new TermChains();
    let checksWhileDoubling = 0;

    for (let term = 0; term < 9_000; term++) {
      const key = random.below(30_000) - 15_000;
      chains.add(key, term);
      groups.set(key, (groups.get(key) ?? new Set<number>()).add(term));
      present.push([key, term]);
      if (random.chance(0.4)) {
        const [goneKey, goneTerm] = present.splice(random.below(present.length), 1)[0]!;
        chains.remove(goneKey, goneTerm);
        groups.get(goneKey)!.delete(goneTerm);
      }
      if (!isDoubling(chains) && term % 1_000 !== 999) continue;
      if (isDoubling(chains)) checksWhileDoubling++;
      chains = copyOf(chains);
      const wrong = [...groups].filter(([each, terms]) => `${chains.group(each, 99).toSorted()}` !== `${[...terms]}`);
      expect(wrong).toEqual([]);
    }

    expect(checksWhileDoubling).toBeGreaterThan(30);
  },
);

test('one added term moves only a few keys', () => {
  const { chains, keys } = halfDoubled();
  const movedKeys = () => imageOf(chains).arrays[2]!.filter((word, at) => at % 2 === 1 && word !== 0).length;
  const before = movedKeys();

  chains.add(keys + 1, keys + 1);

  expect(movedKeys() - before).toBeGreaterThan(0);
  expect(movedKeys() - before).toBeLessThan(256);
});

test('the doubling ends even if most keys are removed meanwhile', () => {
  const { chains, keys } = halfDoubled();
  for (let key = 1; key <= keys; key++) chains.remove(key, key);

  for (let key = 1; key <= 64; key++) chains.add(key, key);

  expect(isDoubling(chains)).toBe(false);
});

test('nothing of a key remains that is removed while the table doubles', () => {
  const { chains, keys } = halfDoubled();

  for (let key = 1; key <= keys; key++) chains.remove(key, key);

  const [slots, , larger] = imageOf(chains).arrays;
  expect([slots!.some(Boolean), larger!.some(Boolean)]).toEqual([false, false]);
  expect(chains.first(1)).toBe(noTerm);
});
