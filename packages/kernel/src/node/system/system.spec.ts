import { afterEach, expect, test, vi } from 'vitest';
import { isDiskFull } from './error-codes.js';
import { fileIdentity, isOpenToOthers, retryWhileBusy } from './files.js';
import { ipv6Zone } from './network.js';
import { isProcessRunning, stopSignals } from './processes.js';

// Only the name of the platform is replaced here. tools/e2e/process/platforms.spec.ts runs a node under the rules of each.
const on = (platform: NodeJS.Platform) => vi.spyOn(process, 'platform', 'get').mockReturnValue(platform);
afterEach(() => void vi.restoreAllMocks());

function failing(...codes: string[]) {
  return vi.fn(async () => {
    const code = codes.shift();
    if (code !== undefined) throw Object.assign(new Error(code), { code });
    return 'done';
  });
}

test('on Windows an operation is repeated while its file is busy, but not after another error', async () => {
  on('win32');
  await expect(retryWhileBusy(failing('EPERM', 'EBUSY', 'EACCES'))).resolves.toBe('done');
  await expect(retryWhileBusy(failing('EBUSY', 'ENOENT'))).rejects.toThrow('ENOENT');
});

test('elsewhere a refusal is final', async () => {
  on('darwin');
  await expect(retryWhileBusy(failing('EPERM'))).rejects.toThrow('EPERM');
});

test('a full disk is recognised by the numbers of the system', () => {
  on('win32');
  expect([112, 39, 'ENOSPC', 28, 5].map((code) => isDiskFull({ code }))).toEqual([true, true, true, false, false]);
  on('linux');
  expect([28, 112, 'EIO'].map((code) => isDiskFull({ code }))).toEqual([true, false, false]);
  expect(isDiskFull(undefined)).toBe(false);
});

test('Windows has no modes, more signals that stop a server, and numbers for its interfaces', () => {
  const addresses = [{ scopeid: 0 }, { scopeid: 12 }] as never;
  on('win32');
  expect([isOpenToOthers({ mode: 0o666 }), ipv6Zone('Ethernet', addresses)]).toEqual([false, '12']);
  expect(stopSignals()).toEqual(expect.arrayContaining(['SIGINT', 'SIGBREAK', 'SIGHUP']));
  on('linux');
  expect([isOpenToOthers({ mode: 0o640 }), ipv6Zone('eth0', addresses)]).toEqual([true, 'eth0']);
});

test('on Windows a directory keeps its identity between versions of Node.js that disagree about its device', () => {
  const seen = [
    { dev: 0n, ino: 7n },
    { dev: 3_163_614_271n, ino: 7n },
    { dev: 0n, ino: 8n },
  ];
  on('win32');
  expect(seen.map(fileIdentity)).toEqual(['7', '7', '8']);
  on('linux');
  expect(new Set(seen.map(fileIdentity)).size).toBe(3);
});

test('a number that names no single process is not running', () => {
  expect([process.pid, 0, -1, Number.NaN].map(isProcessRunning)).toEqual([true, false, false, false]);
});
