import { expect, test } from 'vitest';
import { metadataBeyondText } from '../page/metadata-pairs.js';

test.each([
  ['Kettle (price: 12; stock: 3)', { price: 12, stock: 3, updated: 'May' }, ['updated']],
  ['price: 12; colours: red, blue', { price: '12', colours: ['red', 'blue'] }, []],
  ['Kettle (size: 2 (large))', { size: '2 (large)' }, []],
  ['Kettle (price: 120; old price: 12)', { price: 12 }, ['price']],
  ['Shipped to ada', { user: 'ada' }, ['user']],
])('below %j, the page shows of %j only %j', (content, metadata, keys) => {
  expect(metadataBeyondText({ content, metadata }).map(({ key }) => key)).toEqual(keys);
});
