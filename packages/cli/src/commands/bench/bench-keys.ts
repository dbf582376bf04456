/** The workload `keys` of `engram bench`: it loads keys, and then reads, updates and inserts. */
import { randomBytes } from 'node:crypto';
import { EngramError, parseSpaceId } from '@engram/kernel';
import { atFixedRate } from '@engram/kernel/internal/node';
import { exitCodes, jsonText, print } from '@engram/terminal';
import type { Cli } from '../cli.js';
import type { ApiClient } from '@engram/contract/client/api-client';
import { Progress } from '@engram/terminal/progress';
import { KeyConnection, type KeyPlace } from './key-connection.js';
import { KeyMix, type KeyRequest } from './key-mix.js';
import { costOf, otherAddresses, processorSeconds } from './nodes.js';
import { lateMs, underWayMax, type BenchOptions } from './options.js';
import { Answers, render, round } from './report.js';

interface Run {
  readonly cli: Cli;
  readonly mix: KeyMix;
  readonly connections: readonly KeyConnection[];
}

type AnswersByKind = Readonly<Record<KeyRequest['kind'], Answers>>;

/** Returns the exit code. */
export async function benchKeys(cli: Cli, client: ApiClient, options: BenchOptions): Promise<number> {
  const { rate, duration, keys } = options;
  // Each run has keys of its own, so that it replaces and forgets nothing else in the space.
  const place = { space: parseSpaceId(options.space), prefix: `bench-${randomBytes(4).toString('hex')}-` };
  const addresses = options.everyNode === true ? await otherAddresses(cli, client) : [];
  const targets = [client, ...addresses.map((address) => client.at(address))].map(({ target }) => target);
  const mix = new KeyMix(keys);
  await loadFirst(client, mix, place);
  const connections = Array.from(
    { length: options.connections * targets.length },
    (_, at) => new KeyConnection(targets[at % targets.length]!, mix, place),
  );
  const run = { cli, mix, connections };
  try {
    await load(run);
    const answers = { read: new Answers(), update: new Answers(), insert: new Answers() };
    const processorBefore = await processorSeconds(client);
    const began = performance.now();
    const late = rate === Infinity ? await saturate(run, answers, duration) : await pace(run, answers, rate, duration);
    const seconds = (performance.now() - began) / 1_000;
    const all = Object.values(answers);
    const answered = all.reduce((sum, { count }) => sum + count, 0);
    const processor = await costOf(client, processorBefore, answered);
    const kinds = {
      reads: answers.read.summary(seconds),
      updates: answers.update.summary(seconds),
      inserts: answers.insert.summary(seconds),
    };
    const about = {
      rate: rate === Infinity ? 'max' : rate,
      seconds: round(seconds),
      nodes: targets.length,
      keys,
      late,
    };
    const found = { ...about, ...kinds, ...(processor && { processor }) };
    print(cli.stdout, options.json === true ? jsonText(found) : render(kinds, found));
    return all.some(({ hasRefused }) => hasRefused) ? exitCodes.partial : exitCodes.ok;
  } finally {
    const left = options.keep === true ? mix.written : await forgetAll(run);
    if (left > 0) print(cli.stderr, `${left} keys that begin with ${place.prefix} stay in the space ${place.space}`);
    for (const connection of connections) connection.close();
  }
}

/** The ordinary client explains a wrong address, key or certificate. */
async function loadFirst(client: ApiClient, mix: KeyMix, { space, prefix }: KeyPlace): Promise<void> {
  const request = mix.insert();
  await client.store({ memory_space: space, key: `${prefix}${request.key}`, content: mix.valueOf(request) });
  mix.settle(request, 'acknowledged');
}

async function load({ cli, mix, connections }: Run): Promise<void> {
  const progress = new Progress(cli, { label: 'loading', total: mix.keys, format: String });
  let failure: string | undefined;
  await Promise.all(
    connections.map(async (connection) => {
      while (mix.written < mix.keys && failure === undefined && !cli.interrupted.aborted) {
        const code = await connection.send(mix.insert());
        failure ??= code;
        progress.update(mix.written, 'keys');
      }
    }),
  );
  progress.stop();
  cli.interrupted.throwIfAborted();
  if (failure === undefined) return;
  throw new EngramError('unavailable', `the keys could not be loaded, because a put failed with ${failure}`, {
    hint: 'Check `engram status`, or try fewer --keys or --connections.',
  });
}

async function sendNext(connection: KeyConnection, mix: KeyMix, answers: AnswersByKind, due: number): Promise<void> {
  const request = mix.next();
  const failure = await connection.send(request);
  if (failure === undefined) answers[request.kind].answered(due);
  else answers[request.kind].refused(failure);
}

/** Each connection sends a request when it has the response to its last one, so none is late. */
async function saturate({ cli, mix, connections }: Run, answers: AnswersByKind, forMs: number): Promise<0> {
  const until = performance.now() + forMs;
  await Promise.all(
    connections.map(async (connection) => {
      for (let now = performance.now(); now < until && !cli.interrupted.aborted; now = performance.now())
        await sendNext(connection, mix, answers, now);
    }),
  );
  return 0;
}

/** A request that finds no free connection waits for one. Returns how many requests this program began late. */
async function pace(
  { cli, mix, connections }: Run,
  answers: AnswersByKind,
  rate: number,
  forMs: number,
): Promise<number> {
  const total = Math.max(1, Math.floor((rate * forMs) / 1_000));
  const free = [...connections];
  const waiting: number[] = [];
  let late = 0;
  const begin = async (_at: number, due: number): Promise<void> => {
    if (performance.now() - due > lateMs) late += 1;
    if (waiting.length === underWayMax) return answers[mix.nextKind()].refused('not sent');
    waiting.push(due);
    const connection = free.shift();
    if (connection === undefined) return;
    while (waiting.length > 0 && !cli.interrupted.aborted) await sendNext(connection, mix, answers, waiting.shift()!);
    free.push(connection);
  };
  await atFixedRate(rate, (sent) => sent >= total || cli.interrupted.aborted, begin);
  return late;
}

/** Each connection stops at its first failure. Returns how many keys are left. */
async function forgetAll({ mix, connections }: Run): Promise<number> {
  let next = 0;
  let forgotten = 0;
  await Promise.all(
    connections.map(async (connection) => {
      while (next < mix.written && (await connection.forget(next++))) forgotten += 1;
    }),
  );
  return mix.written - forgotten;
}
