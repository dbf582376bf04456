import { ObservedMap } from '@engram/conflict';
import { histories, mergeLaws } from '@engram/conflict/testing';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { changed, type Change } from './cart.js';

const merge = (a: ObservedMap, b: ObservedMap) => a.merge(b);

test('carts agree after any history, and no exchange undoes a change @slow', () => {
  const operations = fc.record<Change>({
    action: fc.constantFrom('add', 'remove'),
    item: fc.constantFrom('tea', 'milk'),
  });
  const carts = histories({ empty: ObservedMap.empty(), apply: changed, merge, operations });
  expect(() => mergeLaws(merge, carts)).not.toThrow();
});

test('an item that one adds while another removes it stays, once', () => {
  const both = changed(ObservedMap.empty(), { action: 'add', item: 'tea' }, 'ann');
  const ann = changed(both, { action: 'remove', item: 'tea' }, 'ann');
  const bob = changed(both, { action: 'add', item: 'tea' }, 'bob');
  expect(merge(ann, bob).value).toEqual({ tea: 1 });
});
