import { expect, test } from 'vitest';
import { settingsOf } from './options.js';
import { ownEntry, resolveAdvertised, resolvePeers, seatingOf } from './own-entries.js';

const machine = { hostName: 'Pod-1', ownIps: ['127.0.0.1', '10.0.0.2'] };
const dns = { a: ['10.0.0.1'], b: ['10.0.0.2'], all: ['10.0.0.1', '10.0.0.2'], debian: ['127.0.1.1'] };
const lookUp = async (host: string) => dns[host] ?? (/^\d/.test(host) ? [host] : Promise.reject(new Error('unknown')));

test.each([
  [{ peers: 'a,b,c' }, true, 'b:7946', 3],
  [{ peers: 'a,debian' }, true, 'debian:7946', 2],
  [{ peers: '10.0.0.2' }, true, '10.0.0.2:7946', 1],
  [{ peers: 'b,pod-1.store,pod-10.store' }, true, 'pod-1.store:7946', 3],
  [{ peers: 'a,c', advertise: '10.0.0.1' }, true, 'a:7946', 2],
  [{ peers: 'c:1,c:2', advertise: 'C:2' }, true, 'c:2', 2],
  [{ peers: 'b:1,b:2', listen: '0.0.0.0:2' }, true, 'b:2', 2],
  [{ peers: '127.0.0.1,127.0.0.2', listen: '127.0.0.2' }, true, '127.0.0.2:7946', 2],
  [{ peers: 'all' }, true, 'pod-1:7946', undefined],
  [{ peers: 'a', advertise: 'a' }, true, 'pod-1:7946', undefined],
  [{ peers: 'a' }, false, 'pod-1:7946', undefined],
  [{ peers: 'a,c', advertise: '10.0.0.2' }, false, 'pod-1:7946', undefined],
  [{ peers: 'a,b', listen: '0.0.0.0:8000' }, false, 'pod-1:8000', undefined],
])('with %j, pod-1 at 10.0.0.2 is named: %s, and has the seat %s', async (options, isNamed, seat, seats) => {
  const settings = settingsOf({ ...options, key: Buffer.alloc(32).toString('base64') });
  const peers = await resolvePeers(settings.peers!, lookUp);
  const own = { listen: settings.listen, advertised: await resolveAdvertised(settings, lookUp) };
  expect(ownEntry(peers, machine, own) !== undefined).toBe(isNamed);
  const listen = own.listen ?? { host: '0.0.0.0', port: 7946 };
  expect(seatingOf(peers, machine, { ...own, listen })).toEqual({ seat, seats });
});
