import { afterEach, describe, expect, test, vi } from 'vitest';
import { bindZone, has, startBind, startDnsmasq } from '../../test/dns-servers.js';
import { createDiscovery } from './create-discovery.js';
import { dnsSource, type DnsSourceOptions } from './dns-source.js';

const running: { stop(): Promise<void> }[] = [];
afterEach(() => Promise.all(running.splice(0).map((server) => server.stop())));
async function started<T extends { stop(): Promise<void> }>(server: Promise<T>): Promise<T> {
  running.push(await server);
  return server;
}
/** A long timeout for busy machines. Tests of timeouts set their own. */
function ask(options: DnsSourceOptions, signal = new AbortController().signal) {
  return dnsSource({ timeoutMs: 5_000, ...options }).lookUp({ signal });
}

describe.skipIf(!has('dnsmasq', '--version'))('dnsmasq', { meta: { skipReason: 'dnsmasq is not installed' } }, () => {
  const lines = [
    'srv-host=_engram._tcp.test,node1.test,7946,0,5',
    'srv-host=_engram._tcp.test,node2.test,7947,10,5',
    'srv-host=_half._tcp.test,node1.test,1',
    'srv-host=_half._tcp.test,gone.test,2',
    'srv-host=_gone._tcp.test,gone.test,1',
    'srv-host=_not-offered._tcp.test',
    'host-record=node1.test,10.0.0.1,fd00::1',
    'host-record=node2.test,10.0.0.2',
    'txt-record=empty.test,nothing',
    'local-ttl=7',
  ];

  test('SRV records provide the ports, and their targets the addresses', async () => {
    const { address: resolver } = await started(startDnsmasq(lines));
    const { endpoints, ttlMs, notes } = await ask({ name: '_engram._tcp.test', resolver });
    expect([...endpoints].sort()).toEqual(['10.0.0.1:7946', '10.0.0.2:7947', '[fd00::1]:7946']);
    expect([ttlMs, notes]).toEqual([7_000, []]);
  });

  test('a headless service provides the addresses for the configured port; without a port, SRV is tried first', async () => {
    const { address: resolver } = await started(
      startDnsmasq(lines, '10.0.0.1 headless.test\n10.0.0.2 headless.test\nfd00::3 headless.test\n'),
    );
    expect([...(await ask({ name: 'headless.test', port: 80, resolver })).endpoints].sort()).toEqual([
      '10.0.0.1:80',
      '10.0.0.2:80',
      '[fd00::3]:80',
    ]);
    expect([...(await ask({ name: 'node1.test', resolver })).endpoints].sort()).toEqual([
      '10.0.0.1:7946',
      '[fd00::1]:7946',
    ]);
    expect((await ask({ name: '_engram._tcp.test', port: 80, resolver })).endpoints).toHaveLength(3);
    expect((await ask({ name: 'node2.test', records: 'address', resolver: [resolver] })).endpoints).toEqual([
      '10.0.0.2:7946',
    ]);
  });

  test('a headless Service that declares only its HTTP port gives the SWIM port', async () => {
    const name = 'orders.shop.svc.test';
    const records = [`srv-host=${name},pod.${name},8080`, `srv-host=_http._tcp.${name},pod.${name},8080`];
    const { address: resolver } = await started(startDnsmasq(records, `10.0.0.1 ${name} pod.${name}\n`));
    expect((await ask({ name, resolver })).endpoints).toEqual(['10.0.0.1:7946']);
  });

  test('an unresolvable target does not affect the others; the look-up fails if no target can be resolved', async () => {
    const { address: resolver } = await started(startDnsmasq(lines));
    const { endpoints, notes } = await ask({ name: '_half._tcp.test', resolver });
    expect([...endpoints].sort()).toEqual(['10.0.0.1:1', '[fd00::1]:1']);
    expect(notes).toEqual([
      '1 of 2 targets cannot be resolved completely; gone.test: the name does not exist (NXDOMAIN)',
    ]);
    await expect(ask({ name: '_gone._tcp.test', resolver })).rejects.toThrow(
      'A and AAAA of the targets of _gone._tcp.test: 1 of 1 cannot be resolved',
    );
  });

  test('an unknown name fails with the DNS servers in the message; a name without records gives an empty answer', async () => {
    const { address: resolver } = await started(startDnsmasq(lines));
    await expect(ask({ name: '_typo._tcp.test', resolver })).rejects.toMatchObject({
      code: 'discovery_failed',
      retryable: true,
      message: `dns: asking ${resolver} for SRV _typo._tcp.test: the name does not exist (NXDOMAIN)`,
      hint: expect.stringContaining('check the spelling') as unknown,
    });
    await expect(ask({ name: 'typo.test', port: 1, resolver })).rejects.toThrow(
      'for A and AAAA typo.test: the name does not exist (NXDOMAIN)',
    );
    expect(await ask({ name: 'empty.test', port: 1, resolver })).toEqual({
      endpoints: [],
      notes: ['empty.test has no A or AAAA record'],
    });
    expect(await ask({ name: 'node1.test', records: 'srv', resolver })).toEqual({
      endpoints: [],
      notes: ['node1.test has no SRV record'],
    });
    expect(await ask({ name: '_not-offered._tcp.test', resolver })).toEqual({
      endpoints: [],
      notes: ['_not-offered._tcp.test has no SRV record'],
    });
  });

  test('changed answers are used, and the endpoints stay when the server fails', async () => {
    const server = await started(startDnsmasq([], '10.0.0.1 pods.test\n'));
    await using discovery = createDiscovery({
      sources: [dnsSource({ name: 'pods.test', port: 1, resolver: server.address, refreshMs: 50, timeoutMs: 1_000 })],
      refreshMinMs: 20,
    });
    discovery.start();
    const sets = discovery.changes()[Symbol.asyncIterator]();
    expect((await sets.next()).value).toMatchObject({ endpoints: ['10.0.0.1:1'] });
    server.reload({ hosts: '10.0.0.1 pods.test\n10.0.0.2 pods.test\n' });
    expect((await sets.next()).value).toMatchObject({ version: 2, endpoints: ['10.0.0.1:1', '10.0.0.2:1'] });
    await server.stop();
    await vi.waitFor(() => expect(discovery.health().sources[0]).toMatchObject({ state: 'failing' }), {
      timeout: 10_000,
    });
    expect(discovery.current).toMatchObject({ version: 2, endpoints: ['10.0.0.1:1', '10.0.0.2:1'] });
  });

  test('two hundred addresses, more than fit into one datagram, are complete', async () => {
    const hosts = Array.from({ length: 200 }, (_, i) => `10.0.${i >> 7}.${i & 127} many.test`).join('\n');
    const { address: resolver } = await started(startDnsmasq([], hosts));
    expect(new Set((await ask({ name: 'many.test', port: 1, resolver })).endpoints).size).toBe(200);
  });
});

describe.skipIf(!has('named', '-v'))('bind', { meta: { skipReason: 'BIND is not installed' } }, () => {
  const service = (count: number): string[] =>
    Array.from(
      { length: count },
      (_, i) => `_engram._tcp IN SRV 0 0 7946 n${i}\nn${i} ${i === 3 ? 2 : 60} IN A 10.1.0.${i}`,
    );

  test('two hundred SRV records, more than fit into one datagram, are complete, and the shortest TTL applies', async () => {
    const { address: resolver } = await started(startBind(service(200), 'max-udp-size 512;'));
    const { endpoints, ttlMs, notes } = await ask({ name: '_engram._tcp.test', resolver });
    expect(new Set(endpoints).size).toBe(200);
    expect([ttlMs, notes]).toEqual([2_000, []]);
  });

  test('the records of a reloaded zone are used', async () => {
    const server = await started(startBind(service(3)));
    const source = dnsSource({ name: '_engram._tcp.test', resolver: server.address, timeoutMs: 5_000 });
    const count = async () => (await source.lookUp({ signal: new AbortController().signal })).endpoints.length;
    expect(await count()).toBe(3);
    server.reload({ zone: bindZone(service(5)) });
    await vi.waitFor(async () => expect(await count()).toBe(5), { timeout: 20_000 });
  });

  test('a refused query is reported with a readable reason', async () => {
    const { address: resolver } = await started(startBind([]));
    await expect(ask({ name: '_engram._tcp.example.com', resolver })).rejects.toThrow(
      'the server refuses to answer (REFUSED)',
    );
  });
});
