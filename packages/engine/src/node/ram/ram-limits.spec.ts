import { totalmem } from 'node:os';
import { limitAllocations } from '@engram/memory/internal/node';
import { threadRamBytes } from '@engram/memory/internal/node';
import { webAssemblyUse } from '@engram/memory/internal/web-assembly';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { machineRam } from './machine-ram.js';
import { cgroupLimit, processUsage, resourceLimits } from './ram-limits.js';

afterEach(() => limitAllocations(undefined));

const MiB = 2 ** 20;
const reader = (files: Record<string, string>) => (path: string) => files[path];
const status =
  'Name:\tnode\nVmSize:\t 1024000 kB\nVmRSS:\t 900000 kB\nRssAnon:\t 102400 kB\nVmData:\t 204800 kB\nVmSwap:\t 1024 kB\n';
const rlimits = (data: string, addresses: string): string =>
  `Max data size             ${data}  unlimited  bytes\nMax address space         ${addresses}  unlimited  bytes\n`;

test.each<[string, Record<string, string>, number]>([
  ['a container with version 2', { '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/memory.max': '500\n' }, 500],
  ['version 2 without a limit', { '/proc/self/cgroup': '0::/\n', '/sys/fs/cgroup/memory.max': 'max\n' }, Infinity],
  [
    'a service whose slice is throttled',
    {
      '/proc/self/cgroup': '0::/system.slice/engram.service\n',
      '/sys/fs/cgroup/system.slice/engram.service/memory.max': '900\n',
      '/sys/fs/cgroup/system.slice/memory.high': '700\n',
    },
    700,
  ],
  [
    'a container with version 1, which sees only its own group',
    {
      '/proc/self/cgroup': '5:cpu:/docker/a\n4:memory:/docker/a/worker\n0::/\n',
      '/proc/self/mountinfo': '9 8 0:30 /docker/a /cg/mem ro,nosuid master:1 - cgroup cgroup rw,memory\n',
      '/cg/mem/memory.limit_in_bytes': '600\n',
      '/cg/mem/worker/memory.limit_in_bytes': '400\n',
    },
    400,
  ],
  [
    'version 1 without a limit',
    { '/proc/self/cgroup': '4:memory:/\n', '/sys/fs/cgroup/memory/memory.limit_in_bytes': '9223372036854771712\n' },
    Infinity,
  ],
  ['a system without cgroups', {}, Infinity],
])('the limit of the cgroup is found for %s', (_, files, limit) => {
  expect(cgroupLimit(reader(files))).toBe(limit);
});

test('each limit is compared with what the system counts against it', () => {
  const files = { '/proc/self/status': status, '/proc/self/limits': rlimits(`${400 * MiB}`, `${1_100 * MiB}`) };
  const ram = machineRam(350 * MiB, undefined, reader(files));

  expect(ram.read({ ramBytes: () => 0 })).toEqual([
    { kind: 'configured', limitBytes: 350 * MiB, usedBytes: 101 * MiB },
    { kind: 'data_rlimit', limitBytes: 400 * MiB, usedBytes: 200 * MiB },
    { kind: 'address_rlimit', limitBytes: 300 * MiB, usedBytes: 200 * MiB },
    expect.objectContaining({ kind: 'heap' }),
  ]);
  expect(ram.limitBytes).toBe(300 * MiB);
});

test('without the files of Linux, the limit is that of the machine, and buffers count @slow', () => {
  const ram = machineRam(undefined, undefined, () => undefined);
  const usedBytes = (): number => ram.read({ ramBytes: () => 0 })[0]!.usedBytes;
  ram.collectGarbage();
  const before = usedBytes();
  const buffer = Buffer.alloc(64 * MiB, 1);

  expect(usedBytes() - before).toBeGreaterThan(buffer.length / 2);
  expect(ram.limitBytes).toBeLessThanOrEqual(totalmem());
});

test('the range that V8 reserves for code is neither used nor available under a data rlimit', () => {
  const files = {
    '/proc/self/status': status,
    '/proc/self/limits': rlimits(`${400 * MiB}`, 'unlimited'),
    '/proc/self/maps':
      '7f8700000000-7f8708000000 rwxp 00000000 00:00 0\n7f8708000000-7f8709000000 rw-p 00000000 00:00 0\n',
  };

  const readings = machineRam(Infinity, undefined, reader(files)).read({ ramBytes: 0 });

  expect(readings).toContainEqual({ kind: 'data_rlimit', limitBytes: 272 * MiB, usedBytes: 72 * MiB });
});

test('what the system does not tell is no limit, and the anonymous RAM stands in for other usage', () => {
  expect([processUsage(reader({})), resourceLimits(reader({}))]).toEqual([
    undefined,
    { data_rlimit: Infinity, address_rlimit: Infinity },
  ]);
  expect(processUsage(() => '\nRssAnon:\t2 kB\n')).toEqual({ anonymous: 2_048, data: 2_048, addressSpace: 2_048 });
});

test('without the files of Linux, heap and buffers count once, up to the resident size', () => {
  const usage = vi.spyOn(process, 'memoryUsage');
  onTestFinished(() => usage.mockRestore());
  const used = (rss: number, external: number, arrayBuffers: number) => {
    usage.mockReturnValue({ rss, heapTotal: 100, heapUsed: 1, external, arrayBuffers });
    return machineRam(undefined, undefined, reader({})).read({ ramBytes: () => 0 })[0]!.usedBytes;
  };
  const others = 64 * MiB + webAssemblyUse().sharedBytes + threadRamBytes();
  expect([used(2 ** 50, 20, 3), used(2 ** 50, 3, 30), used(9, 3, 3)]).toEqual([others + 120, others + 130, 9]);
});
