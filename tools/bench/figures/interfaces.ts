/** What each interface adds to a call, beside the same call over plain HTTP, in a small and in a large space. */
import type { BenchContext } from '../bench-context.js';
import { createCorpus } from '../corpus.js';
import type { Figure, Finding, Rows } from '../figure.js';
import { storeAll } from '../filled-node.js';
import { openInterfaces, type Calls, type Interfaces, type Operation } from '../interfaces/calls.js';
import { timeCommands } from '../interfaces/commands.js';
import { openLibrary } from '../interfaces/library.js';
import { Workload } from '../interfaces/workload.js';
import { schedulerSeconds } from '../process-facts.js';
import type { Aim } from '../ratio.js';
import { inTurns, ratioOf, Series } from '../rounds.js';

export const interfaceParts = ['small', 'large'];

const callers = 32;
const smallSpace = 2_000;
const roundMsMax = 1_000;
/** The reads come first, because the writes make a small space large. */
const operations: readonly Operation[] = ['get', 'recall', 'list', 'put', 'store'];
const rateAims: Readonly<Record<string, Aim>> = {
  'get, the client': { atLeast: 0.5 },
  'put, the client': { atLeast: 0.9 },
};

export async function measureInterfaces(world: BenchContext, parts: readonly string[]): Promise<Figure> {
  const rows: Rows[] = [];
  if (parts.includes('small')) rows.push(await inSpaceOf(smallSpace, world));
  if (parts.includes('large')) rows.push(await inSpaceOf(world.sizes.memories, world));
  return {
    name: 'interfaces',
    title: `Each interface of one node, with ${callers} callers`,
    bars: rows.flatMap(({ bars }) => bars),
    findings: rows.flatMap(({ findings }) => findings),
    notes: ['HTTP is node:http with open connections. The library runs in the process of its callers.'],
  };
}

async function inSpaceOf(size: number, world: BenchContext): Promise<Rows> {
  world.progress(`storing ${size} memories`);
  const work = new Workload(createCorpus(size, 'interfaces'), size);
  const node = await world.startNode(world.directory());
  await storeAll(node.url, size, (index) => Buffer.from(JSON.stringify(work.memory(index))));
  const findings = timeCommands(world, node.url, work);
  const [interfaces, library] = [openInterfaces(node, work), await openLibrary(world.directory(), work)];
  const all = new Map<string, Series>();
  for (const operation of operations) {
    if (operation === 'put') findings.push(await rememberBesideRecall(world, node.pid, interfaces));
    world.progress(operation);
    const labels: string[] = [];
    for (const [name, calls] of Object.entries<Calls>({ ...interfaces.calls, 'the library': library.calls })) {
      const call = calls[operation];
      if (call === undefined) continue;
      const label = `${operation}, ${name}`;
      const pid = calls === library.calls ? process.pid : node.pid;
      all.set(label, seriesOf(`${size}: ${label}`, pid, call));
      labels.push(label);
    }
    await runInTurns(world, new Map(labels.map((label) => [label, all.get(label)!])));
    const [plain, ...others] = labels.map((label) => [label, all.get(label)!.perSecond] as const);
    for (const [label, rates] of others)
      findings.push(ratioOf(`${label} ÷ HTTP`, rates, plain![1], '/s', rateAims[label]));
  }
  const [ofTool, ofHttp] = [all.get('get, a tool')!.micros, all.get('get, HTTP')!.micros];
  findings.push(ratioOf('CPU of get, a tool ÷ get, HTTP', ofTool, ofHttp, 'µs', { atMost: 40 }));
  interfaces.close();
  await library.close();
  await node.kill('SIGKILL');
  return {
    bars: [...all.values()].map((series) => series.bar()),
    findings: findings.map((finding) => ({ ...finding, label: `${size}: ${finding.label}` })),
  };
}

/** The two take turns, so that each round of both has about the same number of memories. */
async function rememberBesideRecall(world: BenchContext, pid: number, { calls }: Interfaces): Promise<Finding> {
  const remember = seriesOf('remember', pid, calls['a tool'].store!);
  const recall = seriesOf('recall', pid, calls.HTTP.recall!);
  await runInTurns(world, new Map(Object.entries({ remember, recall })));
  return ratioOf('CPU of store, a tool ÷ recall, HTTP', remember.micros, recall.micros, 'µs', { atMost: 6 });
}

async function runInTurns(world: BenchContext, series: ReadonlyMap<string, Series>): Promise<void> {
  const roundMs = Math.min(roundMsMax, world.sizes.roundMs);
  for (const each of series.values()) await each.warmUp(roundMs);
  await inTurns(world, [...series.keys()], world.sizes.rounds, (label) => series.get(label)!.round(roundMs));
}

function seriesOf(label: string, pid: number, call: () => Promise<unknown>): Series {
  const caller = { ask: () => call().then(() => true) };
  const open = async (count: number): Promise<(typeof caller)[]> => new Array<typeof caller>(count).fill(caller);
  return new Series({ label, cpuSeconds: () => schedulerSeconds(pid).running, open }, callers);
}
