import { expect, test } from 'vitest';
import { settingsOf } from './options.js';

const key = Buffer.alloc(32).toString('base64');
const keys = (count) => Array(count).fill(key);

test.each([
  [
    { peers: '', key: 'unused', directory: '', zone: '' },
    { peers: undefined, keys: [], directory: '.engram', zone: undefined, listen: undefined, partitions: 64 },
  ],
  [
    { peers: ' A, a:7946,a:1,', key },
    {
      peers: [
        { host: 'a', port: 7946 },
        { host: 'a', port: 1 },
      ],
      directory: undefined,
    },
  ],
  [
    { peers: { lookUp() {} }, key: keys(4).join() },
    { peers: [], keys: keys(4) },
  ],
  [
    { peers: ['a', 'b', 'c'], key, expect: 2, listen: 'b:9', partitions: 1 },
    { expect: 2, listen: { host: 'b', port: 9 }, partitions: 1 },
  ],
])('options become settings (%#)', (options, settings) => {
  expect(settingsOf(options)).toMatchObject(settings);
});

test.each([
  [{ peer: 'a' }, 'peer'],
  [{ directory: 1 }, 'directory must be text'],
  ...[0, 1.5, '3'].map((partitions) => [{ partitions }, 'positive whole number']),
  ...[null, { info() {}, warn() {} }].map((log) => [{ log }, 'must have the methods']),
  [{ peers: ['a', 1], key }, 'a list of addresses'],
  [{ peers: 'a:0', key }, 'a:0'],
  [{ peers: 'redis://:secret@a', key }, /not a URL/],
  [{ peers: 'a,b,c,d', key, expect: 2 }, 'two clusters'],
  [{ peers: 'a' }, 'is needed with peers'],
  [{ peers: 'a', key: `${key},short` }, 'key must be 32 random bytes'],
  [{ peers: 'a', key: keys(5).join() }, 'at most 4'],
])('%j is refused', (options, words) => {
  expect(() => settingsOf(options)).toThrow(words);
});
