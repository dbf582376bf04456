/** A chat whose messages go to one socket on another process: through Redis's adapter, and as clients of three plain nodes. */
import type { ChildProcess } from 'node:child_process';
import { setTimeout as pause } from 'node:timers/promises';
import { parseArgs } from 'node:util';
import { io } from 'socket.io-client';
import { within } from '../../e2e/durability/drill-cluster.js';
import { ask } from '../ask.js';
import { median, pairedRatio } from '../ratio.js';
import { runIsolated } from '../run-isolated.js';
import { cpuMsOf, Lab, type Servers } from './lab.js';

interface Chat {
  readonly processes: readonly ChildProcess[];
  /** Resolves when the receiver has the text. */
  say(text: string): Promise<void>;
}

interface Load {
  readonly bytes: number;
  /** Messages a second. Without it, 64 are in flight. */
  readonly rate?: number;
}

type Figures = Record<'cpuMs' | 'p50' | 'perSecond', number>;

const { values } = parseArgs({
  options: {
    rounds: { type: 'string', default: '9' },
    warm: { type: 'string', default: '30000' },
    processes: { type: 'string', default: '3,6' },
    isolated: { type: 'boolean' },
  },
});
const [rounds, warmMessages, sizes] = [
  Number(values.rounds),
  Number(values.warm),
  values.processes.split(',').map(Number),
];
if (![rounds, warmMessages, ...sizes].every((count) => Number.isInteger(count) && count > 0))
  throw new Error('npm run bench -- socket-io [--rounds 9] [--warm 30000] [--processes 3,6]');
const loads: readonly Load[] = [
  { bytes: 100 },
  { bytes: 10_000 },
  { bytes: 100, rate: 100 },
  { bytes: 10_000, rate: 100 },
];
/** Longer than receivers wait with their confirmations, so that each round pays for them. */
const roundMs = 1_200;

if (values.isolated) {
  const lab = new Lab();
  console.log(
    '| processes | bytes | load | CPU per message with Redis, ms | CPU ÷ Redis | p50 ÷ Redis | rate ÷ Redis |',
  );
  console.log('|--:|--:|---|--:|--:|--:|--:|');
  for (const size of sizes) await compare(lab, size).finally(() => lab.endAll());
} else await runIsolated();

async function compare(lab: Lab, size: number): Promise<void> {
  const chats = await Promise.all([await lab.redis(), await lab.plainNodes()].map((each) => start(lab, each, size)));
  // With few in flight, the code for each packet gets as warm as that for each message. Some messages span two reads,
  // because the first such one discards the optimized code of `ws`, and the slower system would take more rounds to get it back.
  for (const chat of chats)
    await keepInFlight(
      8,
      (sent) => sent < warmMessages,
      (sent) => chat.say('m'.repeat(sent % 97 === 0 ? 100_000 : sent % 7 === 0 ? 10_000 : 100)),
    );
  for (const load of loads) {
    const [peer, own]: [Figures[], Figures[]] = [[], []];
    // V8 compiles again when the load changes.
    for (const chat of chats) await measure(chat, load);
    for (let round = 0; round < rounds; round++) {
      peer.push(await measure(chats[0]!, load));
      own.push(await measure(chats[1]!, load));
    }
    const column = (runs: readonly Figures[], name: keyof Figures): number[] => runs.map((figures) => figures[name]);
    const ratio = (name: keyof Figures): string => pairedRatio(column(own, name), column(peer, name)).value.toFixed(2);
    const [title, rate] = load.rate ? [`${load.rate} a second`, ''] : ['64 in flight', ratio('perSecond')];
    const cells = [
      size,
      load.bytes,
      title,
      median(column(peer, 'cpuMs')).toFixed(2),
      ratio('cpuMs'),
      ratio('p50'),
      rate,
    ];
    console.log(`| ${cells.join(' | ')} |`);
  }
}

async function start(lab: Lab, { backend, servers }: Servers, size: number): Promise<Chat> {
  const sites = Array.from({ length: size }, () => lab.start('chat', backend));
  const ports = await Promise.all(sites.map((site) => ask<number>(site)));
  const open = new Map<number, () => void>();
  const sockets = Array.from({ length: 5 * size }, (_, at) =>
    io(`http://127.0.0.1:${ports[at % size]}`, {
      transports: ['websocket'],
      forceNew: true,
      reconnection: false,
      auth: { room: `room ${at}` },
    }).on('said', (id: number) => open.get(id)!()),
  );
  for (const socket of sockets)
    await within(60_000, 'the servers have not met', async () => (await socket.emitWithAck('count')) === size);
  let count = 0;
  const say = (text: string): Promise<void> =>
    new Promise((resolve, reject) => {
      const id = count++;
      const timer = setTimeout(() => reject(new Error('a message was lost')), 30_000);
      open.set(id, () => (open.delete(id), clearTimeout(timer), resolve()));
      sockets[id % sockets.length]!.emit('say', `room ${(id + 1) % sockets.length}`, id, text);
    });
  return { processes: [...sites, ...servers], say };
}

async function measure({ processes, say }: Chat, { bytes, rate }: Load): Promise<Figures> {
  const [text, tookMs, open] = ['m'.repeat(bytes), [] as number[], [] as Promise<void>[]];
  const [usedMs, beganAt] = [cpuMsOf(processes), performance.now()];
  const send = async (): Promise<void> => {
    const sentAt = performance.now();
    await say(text);
    tookMs.push(performance.now() - sentAt);
  };
  if (rate === undefined) await keepInFlight(64, () => performance.now() < beganAt + roundMs, send);
  else
    for (let dueAt = beganAt; dueAt < beganAt + roundMs; dueAt += 1_000 / rate) {
      await pause(Math.max(0, dueAt - performance.now()));
      open.push(send());
    }
  await Promise.all(open);
  const perSecond = (1_000 * tookMs.length) / (performance.now() - beganAt);
  return { cpuMs: (cpuMsOf(processes) - usedMs) / tookMs.length, p50: median(tookMs), perSecond };
}

async function keepInFlight(
  length: number,
  goesOn: (sent: number) => boolean,
  send: (sent: number) => Promise<void>,
): Promise<void> {
  let sent = 0;
  await Promise.all(
    Array.from({ length }, async () => {
      while (goesOn(sent++)) await send(sent);
    }),
  );
}
