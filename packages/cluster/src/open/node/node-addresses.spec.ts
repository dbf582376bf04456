import { expect, test } from 'vitest';
import { settingsOf } from '../options.js';
import { nodeAddressesOf } from './node-addresses.js';

const key = Buffer.alloc(32).toString('base64');
const dns = {
  a: ['10.0.0.1'],
  b: ['10.0.0.2'],
  c: [],
  all: ['10.0.0.1', '10.0.0.2'],
  debian: ['127.0.1.1'],
  localhost: ['::1', '127.0.0.1'],
};

test.each([
  [{ peers: 'a, b ,c,a' }, ['0.0.0.0:7946 0.0.0.0:7947 10.0.0.2:7946 3']],
  [{ peers: ['a:7000', 'b:8000'] }, ['0.0.0.0:8000 0.0.0.0:8001 10.0.0.2:8000 2']],
  [{ peers: 'a,debian,c' }, ['0.0.0.0:7946 0.0.0.0:7947 3']],
  [{ peers: 'all' }, ['0.0.0.0:7946 0.0.0.0:7947 10.0.0.2:7946 3']],
  [{ peers: 'b' }, ['0.0.0.0:7946 0.0.0.0:7947 10.0.0.2:7946 3']],
  [{ peers: 'c:9000', expect: 5, advertise: 'me' }, ['0.0.0.0:9000 0.0.0.0:9001 me 5']],
  [{ peers: '10.0.0.2' }, ['0.0.0.0:7946 0.0.0.0:7947 10.0.0.2:7946 1']],
  [{ peers: '10.0.0.1' }, ['0.0.0.0:7946 0.0.0.0:7947 3']],
  [{ peers: 'localhost' }, ['127.0.0.1:7946 127.0.0.1:0 1']],
  [{ peers: 'localhost', listen: '127.0.0.1:8000' }, ['127.0.0.1:8000 127.0.0.1:0 3']],
  [{ peers: 'localhost', listen: '127.0.0.2' }, ['127.0.0.2:7946 127.0.0.2:0 3']],
  [{ peers: 'localhost:1,[::1]:2' }, ['127.0.0.1:1 127.0.0.1:0 2', '[::1]:2 [::1]:0 2']],
])('on 10.0.0.2, %j means: listen, replicate, advertise and expect %j', (options, expected) => {
  const settings = settingsOf({ ...options, key });
  const peers = settings.peers!.map((peer) => ({ ...peer, ips: dns[peer.host] ?? [peer.host] }));
  expect(
    nodeAddressesOf(peers, ['127.0.0.1', '10.0.0.2'], settings).map((each) => Object.values(each).join(' ')),
  ).toEqual(expected);
});

test.each([
  [{ peers: 'a' }, 'key is needed with peers'],
  [{ peers: 'a', key: 'secret' }, 'key must be 32 random bytes'],
  [{ peers: 'a', key: `${key},`.repeat(5) }, 'at most 4 keys'],
  [{ peers: 'redis://:secret@a', key }, 'not a URL'],
  [{ peers: 'a:0', key }, 'must have the form'],
  [{ peers: [7], key }, 'must be a list'],
  [{ peers: 'a,b,c,d', key, expect: 2 }, 'more than half'],
  [{ partitions: '8' }, 'positive whole number'],
  [{ directory: 7 }, 'must be text'],
  [{ dataDirectory: 'a' }, 'dataDirectory'],
])('%j is refused', (options, words) => {
  expect(() => settingsOf(options)).toThrow(words);
  expect(() => settingsOf(options)).not.toThrow('secret');
});

test.each([
  ['c', ['::1', 'fd00::2'], {}, '[::]:7946 [::]:7947 3'],
  ['c', ['10.0.0.2', 'fd00::2'], {}, '0.0.0.0:7946 0.0.0.0:7947 3'],
  ['c', ['127.0.0.1', 'fd00::2'], {}, '[::]:7946 [::]:7947 3'],
  ['c', ['::1'], {}, '0.0.0.0:7946 0.0.0.0:7947 3'],
  ['[fd00::2]', ['fd00::2'], {}, '[::]:7946 [::]:7947 [fd00::2]:7946 1'],
  ['b:1,b:2', ['10.0.0.2'], { advertise: 'me' }, '0.0.0.0:1 0.0.0.0:0 me 2'],
  ['localhost,a', [], {}, '0.0.0.0:7946 0.0.0.0:7947 2'],
  ['10.0.0.2', ['10.0.0.2'], { listen: '0.0.0.0' }, '0.0.0.0:7946 0.0.0.0:7947 1'],
  [{ lookUp() {} }, [], {}, '0.0.0.0:7946 0.0.0.0:7947 3'],
])('the first choice with the peers %j on %j and %j is %s', (given, ownIps, options, expected) => {
  const settings = settingsOf({ peers: given, key, ...options });
  const peers = settings.peers!.map((peer) => ({ ...peer, ips: dns[peer.host] ?? [peer.host] }));
  expect(Object.values(nodeAddressesOf(peers, ownIps, settings)[0]).join(' ')).toBe(expected);
});
