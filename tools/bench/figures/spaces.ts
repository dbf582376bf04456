/** What many small spaces cost: CPU time, RAM and the longest turn of the event loop, compared with a tenth of them. */
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { request } from 'undici';
import type { ServerProcess } from '../../e2e/harness/server-process.js';
import type { BenchContext } from '../bench-context.js';
import { liveStoreBody } from '../corpus.js';
import type { Figure, Finding } from '../figure.js';
import { storeStreamed } from '../node-api.js';
import { residentBytes, schedulerSeconds } from '../process-facts.js';
import { median, noiseOf } from '../ratio.js';
import { longestTurn } from './longest-turn.js';

const MEMORIES_EACH = 10;
const SINGLE_REQUESTS = 200;
const ROUNDS = 3;

/** By what was measured. */
interface Costs {
  readonly cpuMs: Map<string, number>;
  readonly turnMs: Map<string, number>;
  readonly resident: Map<string, number>;
}

export async function measureSpaces(world: BenchContext): Promise<Figure> {
  const few = Math.min(2_000, Math.floor(world.sizes.memories / 50));
  const many = 10 * few;
  const [small, large, again] = [await costsOf(world, few), await costsOf(world, many), await costsOf(world, few)];
  const ratios = (of: 'cpuMs' | 'resident', what: string): Finding[] =>
    [...large[of]].map(([label, value]) => ({
      label: `${what} ${label}, ${many} ÷ ${few} spaces`,
      value: value / small[of].get(label)!,
      unit: '×',
      aim: { atMost: 12 },
    }));
  return {
    name: 'spaces',
    title: `${many} spaces of ${MEMORIES_EACH} memories on one node`,
    bars: [...large.cpuMs].map(([label, ms]) => ({ label, serverMicros: 1_000 * ms })),
    findings: [
      ...ratios('cpuMs', 'CPU time of'),
      ...ratios('resident', 'RAM'),
      ...[...large.resident].map(
        ([label, bytes]): Finding => ({
          label: `RAM of a further space ${label}`,
          value: (bytes - small.resident.get(label)!) / (many - few),
          unit: 'bytes',
          aim: { atMost: 6 * 1_024 },
        }),
      ),
      ...[...large.turnMs].map(
        ([label, value]): Finding => ({ label: `longest turn, ${label}`, value, unit: 'ms', aim: { atMost: 50 } }),
      ),
    ],
    noise: {
      ...noiseOf([small, again].map(({ cpuMs }) => cpuMs.get('import')!)),
      baseline: `CPU time of the import of ${few} spaces`,
      unit: 'ms',
    },
    notes: [
      `Needs Linux. RAM is resident memory without mapped files. V8 lets garbage grow to several times the live heap. A turn is CPU time of the main thread, the median of ${ROUNDS} requests.`,
    ],
  };
}

export async function costsOf(world: BenchContext, spaces: number): Promise<Costs> {
  world.progress(`${spaces} spaces`);
  const { corpus } = world;
  const costs: Costs = { cpuMs: new Map(), turnMs: new Map(), resident: new Map() };
  const directory = world.directory();
  const recorder = pathToFileURL(join(import.meta.dirname, '../cpu-turn-recorder.mjs')).href;
  const start = (): Promise<ServerProcess> => world.startNode(directory, { nodeArguments: ['--import', recorder] });
  let node = await start();
  const spaceAt = (at: number): string => `tenant-${at % spaces}`;
  const usedMs = (): number => 1_000 * schedulerSeconds(node.pid).running;
  const timed = async (label: string, times: number, work: (at: number) => Promise<unknown>): Promise<void> => {
    const before = usedMs();
    for (let at = 0; at < times; at++) await work(at);
    costs.cpuMs.set(label, (usedMs() - before) / times);
  };
  const noteResident = async (label: string): Promise<void> => {
    await pause(2_000);
    costs.resident.set(label, residentBytes(node.pid).anonymous!);
  };
  const noteCollected = async (label: string): Promise<void> => {
    await noteResident(label);
    process.kill(node.pid, 'SIGWINCH');
    while (!node.output().includes('collected\n')) await pause(20);
    await noteResident(`${label}, without garbage`);
  };
  const ask = async (path: string, body?: Buffer): Promise<void> => {
    const posted = body && { method: 'POST', headers: { 'content-type': 'application/json' }, body };
    const answer = await request(`${node.url}${path}`, posted);
    const text = await answer.body.text();
    if (answer.statusCode > 201 || text.includes('"partial":true'))
      throw new Error(`${path} answered ${answer.statusCode}: ${text.slice(0, 300)}`);
  };
  const words = (at: number): string => encodeURIComponent(corpus.cue(at).text);
  const ofAll = (at: number): string => `/api/v1/recall?spaces=*&timeout_ms=60000&q=${words(at)}`;

  function* lines(): Generator<Buffer> {
    for (let at = 0; at < spaces * MEMORIES_EACH; at++) {
      yield liveStoreBody(corpus, at % world.sizes.memories, spaceAt(Math.floor(at / MEMORIES_EACH)));
      yield Buffer.from('\n');
    }
  }
  await timed('import', 1, () => storeStreamed(node.url, lines()));
  await noteResident('after the import');
  await timed('store', SINGLE_REQUESTS, (at) => ask('/api/v1/memory', liveStoreBody(corpus, at, spaceAt(7 * at))));
  await timed('recall', SINGLE_REQUESTS, (at) => ask(`/api/v1/recall?space=${spaceAt(7 * at)}&q=${words(at)}`));
  const wide: Record<string, (at: number) => string> = {
    'recall of all': ofAll,
    list: () => '/api/v1/spaces',
    'a page of the list': () => '/api/v1/spaces?limit=100&after=tenant-1',
    'list with placement': () => '/api/v1/cluster/spaces',
    status: () => '/api/v1/system/status',
    health: () => '/health',
    metrics: () => '/metrics',
  };
  for (const [label, pathOf] of Object.entries(wide)) {
    const turns: number[] = [];
    await longestTurn(node);
    await timed(label, ROUNDS, async (at) => turns.push(await ask(pathOf(at)).then(() => longestTurn(node))));
    costs.turnMs.set(label, median(turns));
    if (pathOf === ofAll) await noteCollected('after recalls of all');
  }

  await node.kill('SIGTERM');
  node = await start();
  costs.cpuMs.set('start', usedMs());
  await noteResident('after a restart');
  await ask(ofAll(0));
  await noteCollected('after a restart and a recall of all');
  await node.kill('SIGTERM');
  return costs;
}
