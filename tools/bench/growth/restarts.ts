/** Kills a subject after few writes and after many, and measures the next start. The live data and the cap on the heap are the same. */
import { cpSync, mkdtempSync, rmSync, statSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../e2e/harness/free-ports.js';
import { median } from '../ratio.js';
import type { Start } from './report.js';
import { restartKeys, type Site, type Subject } from './subject.js';

const turns = 5;

type Members = readonly Awaited<ReturnType<Subject['startMember']>>[];

/** The starts take turns, because the machine's speed changes while a subject ages. */
export async function youngAndAged(
  subject: Subject,
  nodes: number,
  writes: number,
  home: string,
): Promise<[Start, Start]> {
  const scratch = mkdtempSync(join(home, 'restart'));
  try {
    const startYoung = await killedAfter(subject, nodes, restartKeys, join(scratch, 'young'));
    const startAged = await killedAfter(subject, nodes, writes, join(scratch, 'aged'));
    const [young, aged]: [Start[], Start[]] = [[], []];
    for (let turn = 0; turn < turns; turn++) {
      young.push(await startYoung());
      aged.push(await startAged());
    }
    return [medianOf(young), medianOf(aged)];
  } finally {
    rmSync(scratch, { recursive: true, force: true });
  }
}

/** Returns a function that measures a start on the files as the kill has left them. */
async function killedAfter(
  subject: Subject,
  nodes: number,
  writes: number,
  directory: string,
): Promise<() => Promise<Start>> {
  const [ports, rounds, kept] = [await freePorts(nodes), Math.ceil(writes / restartKeys), `${directory}-killed`];
  const sites = ports.map((_, at) => ({ at, ports, directory: join(directory, `n${at}`) }));
  await untilKilled(subject, sites, ([first]) => first!.write(rounds));
  cpSync(directory, kept, { recursive: true, filter: (path) => !statSync(path).isSocket() });
  return async () => {
    const start = await untilKilled(subject, sites, async (members) => {
      await Promise.all(members.map((member) => member.check(rounds)));
      return {
        cpuMs: Math.max(...members.map((member) => member.process.cpuMs)),
        peakBytes: Math.max(...members.map((member) => member.process.peakBytes)),
      };
    });
    rmSync(directory, { recursive: true });
    cpSync(kept, directory, { recursive: true });
    return start;
  };
}

async function untilKilled<Result>(
  subject: Subject,
  sites: readonly Site[],
  work: (members: Members) => Promise<Result>,
): Promise<Result> {
  const members = await Promise.all(sites.map(subject.startMember));
  return work(members).finally(() => Promise.all(members.map((member) => member.process.kill())));
}

const medianOf = (starts: readonly Start[]): Start => ({
  cpuMs: median(starts.map(({ cpuMs }) => cpuMs)),
  peakBytes: median(starts.map(({ peakBytes }) => peakBytes)),
});
