import { expect, test } from 'vitest';
import { candidateOf, parseSettings, settingsText } from './directory-settings.js';
import { settingsOf } from './options.js';

test('settings are read as they were written, also after an editor has added a byte order mark', () => {
  const settings = { hasPeers: true, hasOthers: false, partitions: 4, zone: 'ü', storeBytesMax: 9, isBoundSet: true };
  expect(parseSettings(`\ufeff${settingsText(settings)}\r\n`)).toEqual(settings);
  expect(parseSettings(undefined)).toEqual({});
});

test.each([
  '',
  '{"hasPe',
  'null',
  '7',
  '[]',
  '{"partitions":0}',
  '{"storeBytesMax":"9"}',
  '{"hasPeers":1}',
  '{"zone":""}',
])('%j is damaged', (text) => expect(parseSettings(text)).toBeUndefined());

test.each([
  [{}, 'none'],
  [{ peers: '10.0.0.1' }, 'self'],
  [{ peers: 'store', expect: 1 }, 'self'],
  [{ peers: 'store' }, 'others'],
  [{ peers: '10.0.0.1,10.0.0.2' }, 'others'],
])('the peers of %j are %s', (options, peers) => {
  expect(candidateOf(settingsOf({ ...options, key: Buffer.alloc(32).toString('base64') })).peers).toBe(peers);
});
