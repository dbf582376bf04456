import { expect, it } from 'vitest';
import { select } from './selection.js';

const catalogue = {
  figures: ['store', 'peers'],
  parts: { peers: ['rate', 'tail', 'kill'] },
  groups: { writes: ['peers:rate', 'peers:tail'] },
};

it('selects every figure with all of its parts by default', () => {
  expect(Object.fromEntries(select([], catalogue).wanted)).toEqual({ store: [], peers: ['rate', 'tail', 'kill'] });
});

it('gathers the parts of a figure, so that its servers start once', () => {
  const { wanted } = select(['peers:kill', 'store', 'writes'], catalogue);
  expect([...wanted]).toEqual([
    ['peers', ['kill', 'rate', 'tail']],
    ['store', []],
  ]);
});

it('reports what it does not know', () => {
  const names = ['stor', 'peers:rat', 'store:rate', 'constructor'];
  expect(select(names, catalogue).unknown).toEqual(names);
});
