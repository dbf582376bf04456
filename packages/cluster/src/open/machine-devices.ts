import { lookup } from 'node:dns/promises';
import { readFile } from 'node:fs/promises';
import { hostname, networkInterfaces } from 'node:os';
import { join, resolve } from 'node:path';
import { performance } from 'node:perf_hooks';
import timers from 'node:timers';
import tls from 'node:tls';
import { instant, msBetween, OptionsError, type Clock, type Instant } from '@engram/kernel';
import { hasPskSuite, jsonSafe, printOrDrop, pskWarning } from '@engram/kernel/internal/node';
import { pskSocket } from '../node/tls/psk-socket.js';
import { connectTcp } from '../node/transport/tcp.js';
import type { Devices } from './devices.js';
import { settingsFileOf } from './directory-settings.js';
import { connectLocal, localHolder } from './local-socket.js';

// The fake timers of a test runner replace the global ones, and would make every call hang.
const { setTimeout, clearTimeout, setImmediate, setInterval } = timers;
const { now: wallClockMs } = Date;
const timerMsMax = 2 ** 31 - 1;

const now = (): Instant => instant(Math.floor(performance.now() * 1_000));

const clock: Clock = {
  now,
  soon: (run) => void setImmediate(run),
  schedule(at, run) {
    const arm = (): NodeJS.Timeout =>
      setTimeout(
        () => (now() < at ? (timer = arm()) : run()),
        Math.min(Math.max(1, Math.ceil(msBetween(now(), at))), timerMsMax),
      ).unref();
    let timer = arm();
    return () => clearTimeout(timer);
  },
};

let anchor: NodeJS.Timeout | undefined;
let holds = 0;

export function keepAlive(): () => void {
  if (holds++ === 0) (anchor ??= setInterval(() => undefined, timerMsMax)).ref();
  return () => void (--holds === 0 && anchor!.unref());
}

/** A node outlives the test file that has started it, and Jest fails a run that uses the console of a finished one. */
const write = (details: object, message: string): void =>
  printOrDrop(() =>
    process.stderr.write(
      `engram: ${message}${Object.keys(details).length > 0 ? ` ${JSON.stringify(jsonSafe(details))}` : ''}\n`,
    ),
  );

export const lookUp: Devices['lookUp'] = async (host) =>
  (await lookup(host, { all: true })).map(({ address }) => address);

/** @throws OptionsError where every connection to a peer would fail */
export function checkRuntime(): void {
  if (hasPskSuite(tls.getCiphers?.() ?? []) && pskWarning() === undefined) return;
  throw new OptionsError(
    'peers',
    'need TLS with pre-shared keys, which this runtime lacks; use Node.js without FIPS mode, or Bun 1.5 or newer',
  );
}

const readDirectory: Devices['readDirectory'] = async (directory) => {
  const [nodeId, settings, holder] = await Promise.all([
    readFile(join(directory, 'node.json'), 'utf8')
      .then((text) => (JSON.parse(text) as { node_id?: string }).node_id)
      .catch(({ code }: NodeJS.ErrnoException) => (code === 'ENOENT' ? '' : undefined)),
    readFile(settingsFileOf(directory), 'utf8').catch(() => undefined),
    localHolder(directory),
  ]);
  return { nodeId, settings, holder };
};

export const machine: Devices['machine'] = () => ({
  hostName: hostname(),
  ownIps: Object.values(networkInterfaces()).flatMap((all = []) => all.map(({ address }) => address)),
});

/** A file that cannot be read counts as a member's, so that the start of its node reports the fault. */
const hasCluster: Devices['hasCluster'] = (directory) =>
  readFile(join(directory, 'cluster.json'), 'utf8')
    .then((text) => 'cluster_id' in (JSON.parse(text) as object))
    .catch(({ code }: NodeJS.ErrnoException) => code !== 'ENOENT');

export function machineDevices(hold: Devices['hold']): Devices {
  return {
    clock,
    log: { info: () => undefined, warn: write, error: write },
    encrypt: pskSocket,
    wallClockMs,
    keepAlive,
    absolutePath: resolve,
    machine,
    hasCluster,
    lookUp,
    connect: (address) => connectTcp(address).unref(),
    readDirectory,
    connectLocal,
    hold,
  };
}
