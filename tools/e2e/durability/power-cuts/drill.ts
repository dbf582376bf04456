/**
 * Power cuts, rebuilt from real system calls. `strace` records three lives of a program: killed, closed, and killed. For a moment of
 * that record, the drill builds what the disks may hold, starts the product on that, and reads every write acknowledged until then.
 */
import { spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { mkdirSync, readdirSync, rmSync } from 'node:fs';
import { join, relative } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { buildSync } from 'esbuild';
import type { Random } from '@engram/kernel';
import { endWithThisProcess } from '../../harness/end-with-this-process.js';
import { freePorts } from '../../harness/free-ports.js';
import { RecordedDisk } from './recorded-disk.js';
import { openSubject, valueOf, type Place } from './subjects.js';
import { straceFlags, systemCallsIn } from './system-calls.js';
import type { Life } from './writer.js';

export interface Recording extends Place {
  readonly trace: string;
  readonly acknowledgements: string;
}

export interface History {
  readonly place: Place;
  readonly disk: RecordedDisk;
  readonly acknowledged: readonly { readonly key: string; readonly at: number }[];
  /** The moments of each kind of step, such as `rename wal/N.wal.new`. */
  readonly steps: ReadonlyMap<string, readonly number[]>;
}

/** @param scratch An empty directory, with no symbolic link in its path. */
export async function record(form: Place['form'], scratch: string): Promise<Recording> {
  const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const [root, trace, acknowledgements] = [
    join(scratch, 'disks'),
    join(scratch, 'trace'),
    join(scratch, 'acknowledged'),
  ];
  const recording = { form, root, peers, trace, acknowledgements };
  mkdirSync(root);
  for (const name of ['first', 'second', 'third'])
    await live({ ...recording, name, isKilled: name !== 'second' }, trace);
  return recording;
}

const harness = join(import.meta.dirname, '../../harness');

/** It uses the built packages, because a loader of TypeScript would fill the record with its own calls. */
function writerCode(): string {
  return buildSync({
    entryPoints: [join(import.meta.dirname, 'writer.ts')],
    define: { 'import.meta.dirname': JSON.stringify(harness) },
    packages: 'external',
    platform: 'node',
    format: 'esm',
    bundle: true,
    write: false,
  }).outputFiles[0]!.text;
}

async function live(life: Life, trace: string): Promise<void> {
  const writer = [process.execPath, '--input-type=module', '--eval', writerCode(), JSON.stringify(life)];
  const child = spawn('strace', [...straceFlags(trace), ...writer], {
    cwd: harness,
    stdio: ['ignore', 'pipe', 'inherit'],
    // strace does not see the calls of io_uring.
    env: { ...process.env, UV_USE_IO_URING: '0' },
  });
  endWithThisProcess(child);
  const closed = once(child, 'close');
  const [outcome] = await Promise.race([closed, once(child.stdout, 'data')]);
  if (outcome === 0 && !life.isKilled) return;
  if (!Buffer.isBuffer(outcome)) throw new Error(`The ${life.name} life has ended with ${outcome}.`);
  const pids = [...new Set(String(outcome).split(' ').map(Number))];
  // The outcome of a call that a kill interrupts would be unknown.
  while (!hasStopped(pids[0]!, trace)) await pause(200);
  for (const pid of pids.toReversed()) process.kill(pid, 'SIGKILL');
  await closed;
}

function hasStopped(pid: number, trace: string): boolean {
  const stopped = spawnSync('grep', ['-F', 'stopped by SIGSTOP', trace], { encoding: 'utf8' }).stdout.split(/\s+/);
  return readdirSync(`/proc/${pid}/task`).every((thread) => stopped.includes(thread));
}

/** @param unsynced The syncs of these paths are ignored, which shows that the drill can fail. */
export async function historyOf(recording: Recording, unsynced?: RegExp): Promise<History> {
  const { root, trace, acknowledgements } = recording;
  const [disk, steps] = [new RecordedDisk(root), new Map<string, number[]>()];
  const acknowledged: { key: string; at: number }[] = [];
  const note = (step: string, at: number): void => void steps.set(step, [...(steps.get(step) ?? []), at]);
  for await (const call of systemCallsIn(trace)) {
    const { name, path, beganAt } = call;
    if (path === acknowledgements && name === 'write') {
      acknowledged.push({ key: String(call.texts[0]), at: beganAt });
      note('acknowledge', beganAt);
    } else if (`${path}/`.startsWith(`${root}/`) && disk.apply(call, unsynced?.test(path))) {
      const file = relative(root, path).split('/').slice(2).join('/').replaceAll(/\d+/g, 'N');
      if (!/^local\/|engram.lock/.test(file)) note(`${name.replace(/at2?$|64$/, '')} ${file || '.'}`, call.endedAt);
    }
  }
  checkComplete(disk, root);
  return { place: recording, disk, acknowledged, steps };
}

/** Only sockets, and the table of readers that lmdb maps, change without a recorded call. */
function checkComplete(disk: RecordedDisk, root: string): void {
  const whole = `${root}-whole`;
  disk.build(whole, Infinity, () => true);
  const { status, stdout } = spawnSync('diff', ['-rq', '-x', 'local', '-x', 'lock.mdb', root, whole]);
  rmSync(whole, { recursive: true });
  if (status !== 0) throw new Error(`The record does not explain the files: ${stdout}`);
}

/**
 * Resolves to the acknowledged keys that are missing or wrong. Of three nodes that have acknowledged something, only two start.
 *
 * @param luck The chance that something lasts which was not synced.
 * @throws if the product does not start, or takes no write
 */
export async function lostInCut(history: History, moment: number, luck: number, random: Random): Promise<string[]> {
  const root = `${history.place.root}-cut`;
  const keys = history.acknowledged.filter(({ at }) => at <= moment).map(({ key }) => key);
  rmSync(root, { recursive: true, force: true });
  history.disk.build(root, moment, () => random.chance(luck));
  const absent = history.place.form === 'three' && keys.length > 0 ? random.below(3) : undefined;
  const subject = await openSubject({ ...history.place, root }, absent);
  try {
    const lost: string[] = [];
    for (const key of keys) if ((await subject.get(key)) !== valueOf(key)) lost.push(key);
    await subject.set('after', 'the cut');
    return lost;
  } finally {
    await subject.close();
  }
}
