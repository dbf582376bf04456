/** `engram bench`: how a running node or cluster answers at a fixed rate of requests. */
import { createHistogram, type RecordableHistogram } from 'node:perf_hooks';
import { EngramError, Random } from '@engram/kernel';
import { atFixedRate } from '@engram/kernel/node';
import { InvalidArgumentError, type Command } from 'commander';
import type { ApiClient } from '../connection/api-client.js';
import { exitCodes, jsonText, print, type Cli } from '../cli.js';
import { UsageError } from '../output/failures.js';
import { Progress } from '../output/progress.js';
import {
  readCount,
  readDuration,
  readFraction,
  withClient,
  withDefault,
  withRemoteOptions,
  type RemoteOptions,
} from '../connection/remote.js';
import { renderTable } from '../output/tables.js';

interface BenchOptions extends RemoteOptions {
  readonly rate: number;
  readonly duration: number;
  readonly recalls: number;
  readonly connections: number;
  readonly space: string;
  readonly everyNode?: boolean;
  readonly keep?: boolean;
}

/** Further requests are not sent but counted, so that a node that hangs does not fill the memory of this program. */
const underWayMax = 10_000;
/** A request that leaves later than this after it was due says that this program is too slow, not the node. */
const lateMs = 20;

export function benchCommand(program: Command, cli: Cli, exit: (code: number) => void): void {
  withRemoteOptions(program.command('bench'))
    .description('store and recall at a fixed rate, and report the latency; exits 3 if requests were refused')
    .option('--rate <count>', 'requests per second', readCount, 200)
    .addOption(withDefault('--duration <duration>', 'how long, such as 30s', readLength, '10s'))
    .option('--recalls <share>', 'share of recalls, from 0 to 1; the others are stores', readFraction, 0.5)
    .option('--connections <count>', 'maximum connections per node', readCount, 64)
    .option('--space <space>', 'space for the memories', 'engram-bench')
    .option('--every-node', 'send to all nodes that are alive in turn, not only to one')
    .option('--keep', 'keep the memories; otherwise they are forgotten at the end')
    .action((options: BenchOptions) =>
      withClient(cli, options, async (client) => exit(await bench(cli, client, options))),
    );
}

/** Elsewhere a number without a unit is milliseconds, which nobody means here. */
function readLength(text: string): number {
  if (/^\d+$/.test(text)) throw new InvalidArgumentError(`Write its unit, such as ${text}s.`);
  return readDuration(text);
}

/** Returns the exit code. */
export async function bench(cli: Cli, client: ApiClient, options: BenchOptions): Promise<number> {
  const { rate, duration, recalls, connections, space } = options;
  if (rate < 1 || connections < 1)
    throw new UsageError('the rate and the connections must be at least 1', 'Write --rate 100.');
  const { addresses = [], hidden = [] } = options.everyNode === true ? await otherNodes(client) : {};
  for (const id of hidden)
    print(
      cli.stderr,
      `warning: ${id} serves HTTP only on its own machine (server.http_bind), so it gets only forwarded requests`,
    );
  const asked = client.with({ connections });
  const nodes = [asked, ...addresses.map((address) => asked.at(address))] as const;
  const total = Math.max(1, Math.floor((rate * duration) / 1_000));
  const [stored, recalled] = [new Answers(), new Answers()];
  const ids: string[] = [];
  let late = 0;
  let underWay = 0;
  const progress = new Progress(cli, { label: 'asking', total, format: String });
  const processorBefore = await processorSeconds(client);
  const began = performance.now();
  try {
    const send = async (at: number, due: number): Promise<void> => {
      const isRecall = Math.floor((at + 1) * recalls) > Math.floor(at * recalls);
      const answers = isRecall ? recalled : stored;
      if (underWay === underWayMax) return answers.refused('not sent');
      if (performance.now() - due > lateMs) late += 1;
      const node = nodes[at % nodes.length]!;
      underWay += 1;
      await answers.time(due, async () => {
        if (isRecall) return void (await node.recall({ cue: { text: cueOf(at) }, spaces: [space] }));
        ids.push((await node.store({ content: sentenceOf(at), memory_space: space })).id);
      });
      underWay -= 1;
      progress.update(at + 1, `${underWay} under way`);
    };
    // The space must be there before it is searched.
    ids.push((await client.store({ content: sentenceOf(0), memory_space: space })).id);
    await atFixedRate(rate, (sent) => sent >= total || cli.interrupted.aborted, send);
    const seconds = (performance.now() - began) / 1_000;
    progress.stop();
    const processor = await costOf(client, processorBefore, stored.count + recalled.count);
    const found = {
      rate,
      seconds: round(seconds),
      nodes: nodes.length,
      late,
      stores: stored.summary(seconds),
      recalls: recalled.summary(seconds),
      ...(processor && { processor }),
    };
    print(cli.stdout, options.json === true ? jsonText(found) : render(found));
    return stored.hasRefused || recalled.hasRefused ? exitCodes.partial : exitCodes.ok;
  } finally {
    progress.stop();
    if (options.keep !== true) await forgetAll(client, ids, space, connections);
    if (ids.length > 0) print(cli.stderr, `${ids.length} memories stay in the space ${space}`);
    for (const node of nodes) node.close();
  }
}

/** The answers to one kind of request. */
class Answers {
  /** In microseconds. */
  readonly #latency: RecordableHistogram = createHistogram({ figures: 3 });
  readonly #refused: Record<string, number> = {};

  get hasRefused(): boolean {
    return Object.keys(this.#refused).length > 0;
  }

  get count(): number {
    return this.#latency.count;
  }

  /** Times an answer from the moment when its request was due, so that waiting for a slow node counts. */
  async time(due: number, ask: () => Promise<void>): Promise<void> {
    try {
      await ask();
      this.#latency.record(Math.max(1, Math.round((performance.now() - due) * 1_000)));
    } catch (error) {
      this.refused(error instanceof EngramError ? error.code : 'interrupted');
    }
  }

  refused(code: string): void {
    this.#refused[code] = (this.#refused[code] ?? 0) + 1;
  }

  summary(seconds: number): AnswerSummary {
    const ms = (percentile: number): number => round(this.#latency.percentile(percentile) / 1_000);
    const { count } = this.#latency;
    return {
      answered: count,
      refused: this.#refused,
      per_second: round(count / seconds),
      ...(count > 0 && { ms: { p50: ms(50), p90: ms(90), p99: ms(99), p999: ms(99.9), max: ms(100) } }),
    };
  }
}

interface AnswerSummary {
  readonly answered: number;
  /** By error code. */
  readonly refused: Readonly<Record<string, number>>;
  readonly per_second: number;
  readonly ms?: Readonly<Record<'p50' | 'p90' | 'p99' | 'p999' | 'max', number>>;
}

/** Processor time of all nodes since they started. Undefined if a node does not say it, such as to a key without `monitor`. */
async function processorSeconds(client: ApiClient): Promise<number | undefined> {
  const { addresses, hidden } = await otherNodes(client);
  if (hidden.length > 0) return undefined;
  const others = addresses.map((address) => client.at(address));
  try {
    const metrics = await Promise.all([client, ...others].map((node) => node.metrics()));
    return metrics.reduce((sum, text) => sum + Number(/^process_cpu_seconds_total (\S+)$/m.exec(text)?.[1]), 0);
  } catch (error) {
    if (error instanceof EngramError) return undefined;
    throw error;
  } finally {
    for (const node of others) node.close();
  }
}

interface ProcessorCost {
  /** On all nodes together, in milliseconds. */
  readonly ms_per_request: number;
  /** Copies of each memory, on which it depends. */
  readonly copies: number;
}

async function costOf(
  client: ApiClient,
  before: number | undefined,
  requests: number,
): Promise<ProcessorCost | undefined> {
  const seconds = (await processorSeconds(client))! - before!;
  // Not a number if a node did not say it, and negative if one has restarted.
  if (!(seconds > 0) || requests === 0) return undefined;
  const { durability } = await client.status();
  return durability && { ms_per_request: round((seconds * 1_000) / requests), copies: durability.copies_wanted };
}

function render({
  late,
  stores,
  recalls,
  processor,
}: {
  readonly late: number;
  readonly stores: AnswerSummary;
  readonly recalls: AnswerSummary;
  readonly processor?: ProcessorCost;
}): string {
  const row = (name: string, { answered, refused, per_second, ms }: AnswerSummary): readonly string[] => [
    name,
    String(answered),
    Object.entries(refused)
      .map(([code, count]) => `${count} ${code}`)
      .join(', ') || '-',
    String(per_second),
    ...(['p50', 'p90', 'p99', 'p999', 'max'] as const).map((name) => (ms === undefined ? '-' : `${ms[name]} ms`)),
  ];
  return [
    renderTable(
      ['', 'answered', 'refused', 'per second', 'p50', 'p90', 'p99', 'p99.9', 'longest'],
      [row('stores', stores), row('recalls', recalls)],
    ),
    'Latency is measured from the scheduled send time.',
    ...(processor ? [`A request took ${processor.ms_per_request} ms of CPU time on all nodes together.`] : []),
    ...(late > 0 ? [`${late} requests were sent late: the client lacked CPU time, so latencies are overstated.`] : []),
  ].join('\n');
}

/** The other nodes that are alive: the addresses of those that can be called, and the ids of the rest. */
async function otherNodes(client: ApiClient): Promise<Record<'addresses' | 'hidden', readonly string[]>> {
  const others = (await client.members()).members.filter(({ self, state }) => !self && state === 'alive');
  return {
    addresses: others.flatMap(({ http }) => http ?? []),
    hidden: others.filter(({ http }) => http === undefined).map(({ id }) => id),
  };
}

/** Forgets memories and takes their ids off the list. Stops when the node refuses. */
async function forgetAll(client: ApiClient, ids: string[], space: string, atOnce: number): Promise<void> {
  const forget = async (): Promise<void> => {
    for (let id = ids.pop(); id !== undefined; id = ids.pop()) {
      try {
        await client.forget(id, space);
      } catch {
        return void ids.push(id);
      }
    }
  };
  await Promise.all(Array.from({ length: atOnce }, forget));
}

const words =
  'harbour winter letter garden copper violin market river lantern sister engine bakery mountain ticket island teacher pepper window journey blanket captain museum orchard signal velvet kitchen thunder passport glacier notebook'.split(
    ' ',
  );

function sentenceOf(at: number): string {
  const random = Random.fromSeed(`bench ${at}`);
  return `Note ${at}: ${Array.from({ length: 12 }, () => random.pick(words)).join(' ')}.`;
}

/** Two words that some of the memories have. */
function cueOf(at: number): string {
  const random = Random.fromSeed(`cue ${at}`);
  return `${random.pick(words)} ${random.pick(words)}`;
}

function round(value: number): number {
  return Number(value.toPrecision(4));
}
