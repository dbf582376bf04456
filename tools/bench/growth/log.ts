/** Three replicas of `openLog`. */
import assert from 'node:assert/strict';
import { join } from 'node:path';
import { openLog } from '@engram/replication';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { libraryMember } from './library-member.js';
import {
  addressesOf,
  inRounds,
  eventually,
  inGroups,
  inOwnProcess,
  type Member,
  type Site,
  type Subject,
  type Workload,
} from './subject.js';

export const log: Subject = {
  usualSize: 10_000,
  unit: 'entries',
  excuses: {},
  start: inOwnProcess(import.meta.url),
  startMember: libraryMember(import.meta.url),
};

export async function workload(size: number, directory: string): Promise<Workload> {
  const replicas = Object.fromEntries((await freePorts(3)).map((port, at) => [`r${at}`, `127.0.0.1:${port}`]));
  const logs = await Promise.all(
    Object.keys(replicas).map((id) => openLog({ name: id, peers: replicas, directory: join(directory, id) })),
  );
  const primary = logs[0]!;
  const entry = Buffer.alloc(512, 'entry ');
  let last = 0;
  let serial = 0;
  const append = async (): Promise<number> => (last = await primary.append(entry, { ack: 'all' }));
  const read = async (from: number): Promise<void> => {
    for await (const { position } of primary.follow(from)) return assert.equal(position, from);
  };
  await eventually(append);
  await inGroups(size, append);
  return {
    operations: {
      append: [100, append],
      'follow from the end': [100, () => read(last)],
      // At both sizes, the oldest tenth has left the 4 MiB that a log keeps in RAM.
      'follow from the disk': [100, () => read(last - size + 1 + ((++serial * 7_919) % (size / 10)))],
      saveCursor: [50, () => primary.saveCursor('reader', last - (++serial % 2))],
      status: [50_000, () => primary.status()],
      'append and trim': [50, async () => primary.trim((await append()) - size)],
    },
    async churn() {
      await eventually(append);
      await inGroups(size / 8, append);
      await primary.saveCursor('reader', last);
      for (const each of logs) await each.trim(last - size);
    },
  };
}

export async function member({ at, ports, directory }: Site): Promise<Member> {
  const replicas = Object.fromEntries(addressesOf(ports).map((address, each) => [`r${each}`, address]));
  const replica = await openLog({ directory, ...(ports.length > 1 && { name: `r${at}`, peers: replicas }) });
  const entryOf = (round: number): Buffer => Buffer.from(String(round).padStart(100, '0'));
  // A trim is refused without a majority.
  setInterval(() => replica.trim(Math.max(0, replica.status().committed - 1_000)).catch(() => undefined), 200);
  return {
    async write(rounds) {
      await eventually(() => replica.append(entryOf(0), { ack: 'all' }));
      await inRounds(rounds, (_, round) => replica.append(entryOf(round), { ack: 'all' }));
    },
    async check(rounds) {
      for await (const { bytes } of replica.follow()) if (entryOf(rounds).equals(bytes)) return;
    },
  };
}
