/** Kills a subject after few writes and after many, and measures the next start. The live data and the cap on the heap are the same. */
import { mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { freePorts } from '../../e2e/harness/free-ports.js';
import type { Start } from './report.js';
import { restartKeys, type Subject } from './subject.js';

export async function startAfter(subject: Subject, nodes: number, writes: number, home: string): Promise<Start> {
  const [directory, ports] = [mkdtempSync(join(home, 'restart')), await freePorts(nodes)];
  const sites = ports.map((_, at) => ({ at, ports, directory: join(directory, `n${at}`) }));
  const rounds = Math.ceil(writes / restartKeys);
  let members = await Promise.all(sites.map(subject.startMember));
  const kill = (): Promise<unknown> => Promise.all(members.map((member) => member.process.kill()));
  try {
    await members[0]!.write(rounds);
    await kill();
    members = await Promise.all(sites.map(subject.startMember));
    await Promise.all(members.map((member) => member.check(rounds)));
    return {
      cpuMs: Math.max(...members.map((member) => member.process.cpuMs)),
      peakBytes: Math.max(...members.map((member) => member.process.peakBytes)),
    };
  } finally {
    await kill();
    rmSync(directory, { recursive: true, force: true });
  }
}
