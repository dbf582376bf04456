/** The CPU time of a request between two members of `@engram/swim`, beside that of `node:http` with keep-alive. */
import { fork } from 'node:child_process';
import { resolve } from 'node:path';
import { generateKey } from '@engram/swim';
import { quickSizes, type BenchContext } from '../bench-context.js';
import type { Bar, Figure, Finding } from '../figure.js';
import { interleavedRatio, median, noiseOf } from '../ratio.js';

const payloadBytes = 100;
const labels = { http: 'node:http, keep-alive (baseline)', plain: 'swim', sealed: 'swim with a keyring' } as const;
type Way = keyof typeof labels;

interface End {
  readonly addresses: unknown;
  /** Resolves with the CPU time of the process so far, in microseconds. */
  readonly ask: (message: object) => Promise<number>;
}

export async function measureSwimRequests({ sizes, progress }: BenchContext): Promise<Figure> {
  const [count, roundsMax] = sizes === quickSizes ? [2_000, 2] : [2_000, 10];
  const stop = new AbortController();
  try {
    const key = generateKey();
    const member = await start({ name: 'member', key }, stop.signal);
    const caller = await start({ name: 'caller', key, other: member.addresses }, stop.signal);
    const micros = async (way: Way, atOnce: number): Promise<number> => {
      const before = (await caller.ask({})) + (await member.ask({}));
      return ((await caller.ask({ way, atOnce, count })) + (await member.ask({})) - before) / count;
    };
    const bars: Bar[] = [];
    const findings: Finding[] = [];
    let baseline: number[] = [];
    for (const atOnce of [64, 1]) {
      const load = atOnce === 1 ? 'sequential' : `${atOnce} at once`;
      const rounds: Record<Way, number[]> = { http: [], plain: [], sealed: [] };
      const ways = Object.keys(labels) as Way[];
      // The compiler needs some thousand requests, and its time must not count.
      for (const way of [...ways, ...ways, ...ways]) await micros(way, atOnce);
      for (let round = 1; round <= roundsMax; round++) {
        progress(`swim-requests: ${load}, round ${round} of ${roundsMax}`);
        for (const way of ways) rounds[way].push(await micros(way, atOnce));
      }
      rounds.http.push(await micros('http', atOnce));
      baseline = rounds.http;
      for (const way of ways) {
        const label = `${labels[way]}, ${load}`;
        bars.push({ label, serverMicros: median(rounds[way]) });
        if (way === 'http') continue;
        const { value, lowest, highest } = interleavedRatio(rounds[way], rounds.http);
        findings.push({
          label: `${label}: CPU ÷ HTTP`,
          value,
          unit: '×',
          range: [lowest, highest],
          aim: { atMost: 1 },
        });
      }
    }
    return {
      name: 'swim-requests',
      title: 'CPU time of a request between two members',
      bars,
      findings,
      noise: { ...noiseOf(baseline), baseline: 'node:http, sequential', unit: 'µs' },
      notes: [
        `Two processes on loopback echo ${payloadBytes} bytes, ${count} times per round. CPU time is that of both, user and system. HTTP is never encrypted.`,
      ],
    };
  } finally {
    stop.abort();
  }
}

async function start(options: object, signal: AbortSignal): Promise<End> {
  const script = resolve(import.meta.dirname, '../request-process.mjs');
  const env = { ...process.env, NODE_OPTIONS: '' };
  const child = fork(script, [JSON.stringify({ ...options, payloadBytes })], { execArgv: [], env });
  signal.addEventListener('abort', () => child.kill());
  const ended = new Promise<never>((_, reject) =>
    child.once('exit', (code) => reject(new Error(`a process of the figure ended with ${code}`))),
  );
  const next = <T>(): Promise<T> => Promise.race([ended, new Promise<T>((settle) => child.once('message', settle))]);
  return {
    addresses: await next(),
    ask(message) {
      child.send(message);
      return next();
    },
  };
}
