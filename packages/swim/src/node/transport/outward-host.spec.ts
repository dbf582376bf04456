import type { NetworkInterfaceInfo } from 'node:os';
import { expect, test } from 'vitest';
import { defaultInterfaceIn, outwardHost } from './outward-host.js';

test.each([
  ['0.0.0.0', ['172.17.0.1', '10.0.0.5'], 'eth1', '10.0.0.5'],
  ['0.0.0.0', ['172.17.0.1', '10.0.0.5'], '10.0.0.5', '10.0.0.5'],
  ['0.0.0.0', ['169.254.172.2', '10.0.0.5', '10.1.0.5'], undefined, '10.0.0.5'],
  ['0.0.0.0', ['169.254.172.2'], undefined, '169.254.172.2'],
  ['0.0.0.0', ['fd00::5'], 'eth0', '127.0.0.1'],
  ['::', ['fd00::5', '10.0.0.5'], undefined, '10.0.0.5'],
  ['::', ['172.17.0.1', 'fd00::5'], 'eth1', 'fd00::5'],
  ['::', ['fd00::5', '10.0.0.5'], 'eth1', '10.0.0.5'],
  ['::', ['172.17.0.1', 'fd00::5'], 'lo', '172.17.0.1'],
  ['::', ['169.254.172.2', 'fe80::1', 'fd00::5', 'fd01::5'], 'eth3', 'fd01::5'],
])('%s among %j with the default route at %s advertises %s', async (wildcard, addresses, route, expected) => {
  const interfaces = addresses.map((address, i) => [
    `eth${i}`,
    [{ address, family: address.includes(':') ? 'IPv6' : 'IPv4', internal: false } as NetworkInterfaceInfo],
  ]);
  const defaultRoute = async () => route ?? Promise.reject(new Error('no route'));
  expect(await outwardHost(wildcard, Object.fromEntries(interfaces), defaultRoute)).toBe(expected);
});

test('the default route with the lowest metric counts', () => {
  const v4 = [
    'Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT',
    'tun0\t00000000\t0100080A\t0003\t0\t0\t0\t00000080\t0\t0\t0',
    'wlan0\t00000000\t0101A8C0\t0003\t0\t0\t600\t00000000\t0\t0\t0',
    'eth0\t00000000\t0100000A\t0003\t0\t0\t100\t00000000\t0\t0\t0',
  ];
  const any = '0'.repeat(32);
  const v6 = [
    `${any} 00 ${any} 00 ${any} ffffffff 00000001 00000000 00200200       lo`,
    `${any} 00 ${any} 00 ${any} 00000400 00000001 00000000 00000003     eth1`,
  ];
  expect([defaultInterfaceIn(v4.join('\n'), 'IPv4'), defaultInterfaceIn(v6.join('\n'), 'IPv6')]).toEqual([
    'eth0',
    'eth1',
  ]);
});
