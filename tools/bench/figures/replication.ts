/** The cost of replicas: three nodes in one process at `quorum` and at `local`, compared with one, on the same disk. */
import { openEngine, type Engine } from '@engram/engine/node';
import { partition, ReplicatedNodes, space, until } from '@engram/engine/testing';
import { Random } from '@engram/kernel';
import type { Bar, Figure } from '../figure.js';
import { LatencyHistogram } from '../histogram.js';
import { interleavedRatio, median, noiseOf } from '../ratio.js';
import type { BenchContext } from '../bench-context.js';

const WRITERS = 256;
/** The settings of a server, but with long timeouts, because three nodes share this process with the writers. */
const replication = { heartbeatMs: 500, peerTimeoutMs: 10_000, ackTimeoutMs: 10_000, appendBytes: 600_000 };

export async function measureReplication(world: BenchContext): Promise<Figure> {
  const alone = new Series('one node, local (baseline)');
  const quorum = new Series('three nodes in one process, quorum');
  const local = new Series('three nodes in one process, local');
  await round(world, new Series('warm-up'), 'quorum', true);
  for (let turn = 0; turn < world.sizes.rounds; turn += 1) {
    world.progress(`replication, round ${turn + 1} of ${world.sizes.rounds}`);
    await round(world, alone, undefined);
    await round(world, quorum, 'quorum');
    await round(world, local, 'local');
  }
  await round(world, alone, undefined);
  const fromLog = new Series('catch-up of one copy from the log');
  const fromSnapshot = new Series('catch-up of one copy from a snapshot');
  for (const [series, cutLog] of [
    [fromLog, false],
    [fromSnapshot, true],
  ] as const) {
    world.progress(`replication, ${series.label}`);
    await catchUp(world, series, cutLog);
  }
  const atQuorum = interleavedRatio(quorum.perSecond, alone.perSecond);
  const atLocal = interleavedRatio(local.perSecond, alone.perSecond);
  return {
    name: 'replication',
    title: `Stores by ${WRITERS} writers, durable on copies`,
    bars: [
      ...[alone, quorum, local].map((series) => series.bar()),
      ...[fromLog, fromSnapshot].map((series) => series.bareBar()),
    ],
    findings: [
      {
        label: 'quorum on three ÷ one node alone',
        value: atQuorum.value,
        unit: '×',
        range: [atQuorum.lowest, atQuorum.highest],
      },
      {
        label: 'local on three ÷ one node alone',
        value: atLocal.value,
        unit: '×',
        range: [atLocal.lowest, atLocal.highest],
      },
      {
        label: 'processor time, quorum on three ÷ one node alone',
        value: median(quorum.micros) / median(alone.micros),
        unit: '×',
      },
      {
        label: 'catch-up from the log ÷ stores of one node alone',
        value: median(fromLog.perSecond) / median(alone.perSecond),
        unit: '×',
      },
      {
        label: 'catch-up from a snapshot ÷ stores of one node alone',
        value: median(fromSnapshot.perSecond) / median(alone.perSecond),
        unit: '×',
      },
    ],
    noise: { ...noiseOf(alone.perSecond), baseline: 'stores per second of one node', unit: '/s' },
    notes: [
      'All three nodes share one process, one event loop and one disk: they do three times the work with the resources that the single node of the baseline has alone. A ratio of one third would mean that replication costs nothing beyond the additional copies. The connection between the nodes only copies each message.',
      `Processor time is that of the whole process, writers included. Catch-up transfers ${world.sizes.memories} entries once, without other load; it ends when the replica has all of them durable and applied.`,
    ],
  };
}

/** Each round uses new directories, so that it does not pay for the previous one. */
async function round(
  world: BenchContext,
  series: Series,
  ack: 'quorum' | 'local' | undefined,
  brief = false,
): Promise<void> {
  const { sizes, corpus } = world;
  const nodes = new ReplicatedNodes();
  const engine =
    ack === undefined
      ? await openEngine({
          dataDirectory: world.directory(),
          version: '0.0.0-bench',
          random: Random.fromSeed(1),
          wallClockMs: () => Date.now(),
        })
      : await three(nodes);
  let index = 0;
  let stored = 0;
  const endsAt = performance.now() + (brief ? sizes.warmUpMs : sizes.roundMs);
  const cpu = process.cpuUsage();
  const from = performance.now();
  await Promise.all(
    Array.from({ length: WRITERS }, async () => {
      while (performance.now() < endsAt) {
        const { content, tags } = corpus.memory(index++ % sizes.memories);
        const began = performance.now();
        await engine.store({ space, content, tags }, ack === undefined ? {} : { ack });
        series.latency.record(performance.now() - began);
        stored += 1;
      }
    }),
  );
  const seconds = (performance.now() - from) / 1_000;
  const { user, system } = process.cpuUsage(cpu);
  series.perSecond.push(stored / seconds);
  series.micros.push((user + system) / stored);
  if (ack === undefined) await engine.close();
  await nodes.end();
}

/** Measures how a replica catches up that was down while all memories of the corpus were stored. */
async function catchUp(world: BenchContext, series: Series, cutLog: boolean): Promise<void> {
  const { sizes, corpus } = world;
  const nodes = new ReplicatedNodes();
  // The segments are small and none is retained, so that a checkpoint removes nearly the whole log. Little of it is
  // cached in memory.
  const engine = await three(
    nodes,
    cutLog
      ? { wal: { segmentBytesMax: 1_000_000, groupBytesMax: 900_000, entryBytesMax: 800_000, retainBytes: 0 } }
      : {},
    { ringEntries: 1_000 },
  );
  const seqOf = (name: string): number => nodes.get(name).core.partition(partition)!.position.seq;
  nodes.disconnect('c');
  let index = 0;
  await Promise.all(
    Array.from({ length: WRITERS }, async () => {
      while (index < sizes.memories) {
        const { content, tags } = corpus.memory(index++);
        await engine.store({ space, content, tags }, { ack: 'quorum' });
      }
    }),
  );
  if (cutLog) await engine.checkpoint();
  const behind = seqOf('a') - seqOf('c');
  const cpu = process.cpuUsage();
  const from = performance.now();
  nodes.reconnect('c');
  await until(() => seqOf('c') >= seqOf('a'));
  const seconds = (performance.now() - from) / 1_000;
  const { user, system } = process.cpuUsage(cpu);
  if (nodes.get('c').core.counters().snapshotsReceived > 0 !== cutLog)
    throw new Error(`the copy did not catch up as it was meant to: ${series.label}`);
  series.perSecond.push(behind / seconds);
  series.micros.push((user + system) / behind);
  await nodes.end();
}

async function three(nodes: ReplicatedNodes, engine: object = {}, more: object = {}): Promise<Engine> {
  const options = { engine, replication: { ...replication, ...more } };
  const [first] = [
    await nodes.start('a', undefined, options),
    await nodes.start('b', undefined, options),
    await nodes.start('c', undefined, options),
  ];
  nodes.setTable('a', ['a', 'b', 'c']);
  await first.engine.store({ space, content: 'the copies have met', tags: [] }, { ack: 'all' });
  return first.engine;
}

class Series {
  readonly perSecond: number[] = [];
  readonly micros: number[] = [];
  readonly latency = new LatencyHistogram();

  constructor(readonly label: string) {}

  bar(): Bar {
    return { ...this.bareBar(), latency: this.latency.summary() };
  }

  bareBar(): Bar {
    return { label: this.label, perSecond: this.perSecond, serverMicros: median(this.micros) };
  }
}
