/**
 * `npm run cluster`: starts three nodes on loopback with their data in ./data/cluster. They find each other, form
 * one cluster and keep three replicas of everything. The page that it prints breaks and heals them. Ctrl-C stops them all.
 * Arguments after `--`: `--nodes N`, `--port P` (the first HTTP port; the others follow), `--data-dir D`.
 */
import { mkdirSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { parseArgs } from 'node:util';
import { EngramClient } from '@engram/client';
import { Control } from './control.js';
import { PlayNode } from './play-node.js';
import { followStartUp } from './start-up.js';
import { Writer } from './writer.js';

const usage = 'usage: npm run cluster -- [--nodes N] [--port P] [--data-dir D]';
const values = readOptions();
const count = whole('--nodes', values.nodes, 1, 9);
const firstPort = whole('--port', values.port, 1, 65_000);
const data = resolve(import.meta.dirname, '../..', values['data-dir']);
mkdirSync(data, { recursive: true });

/** The ports for HTTP, gRPC and SWIM are 100 apart, so that those of different nodes never collide. */
const portsOf = (at: number) => ({ http: firstPort + at, grpc: firstPort + 100 + at, swim: firstPort + 200 + at });
const numbers = Array.from({ length: count }, (_, at) => at);
const env = {
  ENGRAM_CLUSTER_ENABLED: 'true',
  ENGRAM_CLUSTER_NAME: 'local',
  ENGRAM_CLUSTER_SWIM_PRESET: 'fast',
  ENGRAM_CLUSTER_BOOTSTRAP_EXPECT: `${count}`,
  ENGRAM_CLUSTER_DISCOVERY_STATIC_SEEDS: numbers.map((at) => `127.0.0.1:${portsOf(at).swim}`).join(','),
  ENGRAM_LOG_FORMAT: 'json',
};
/** The last lines of the nodes' logs during the start. They are shown only if it fails. */
let heldBack: string[] | undefined = [];
console.log(`Starting ${count === 1 ? 'one node' : `${count} nodes`} …`);
const nodes = numbers.map((at) => {
  const name = `node-${at + 1}`;
  const onOutput = (text: string): void => tell(name, text);
  return new PlayNode({ name, directory: join(data, name), ports: portsOf(at), env, onOutput });
});
const urls = nodes.map(({ url }) => url);
const control = new Control(firstPort + 300, nodes, new Writer(new EngramClient({ url: urls, timeoutMs: 60_000 })));

let isStopping = false;
for (const signal of ['SIGINT', 'SIGTERM'] as const) process.on(signal, () => void stop());
// A signal sent to npm alone ends npm and its shell, but not this process. Orphaned nodes would keep their ports.
const parent = process.ppid;
setInterval(() => void (process.ppid !== parent && stop()), 500).unref();

try {
  await control.listen();
  await followStartUp(nodes, (name, words) => console.log(`${name}  ${words}`));
  heldBack = undefined;
  if (!isStopping) greet();
} catch (error) {
  if (!isStopping) {
    console.error([...(heldBack ?? []), (error as Error).message].join('\n'));
    process.exitCode = 1;
  }
  await stop();
}

function greet(): void {
  const one = urls[0]!;
  const last = nodes.at(-1)!;
  console.log(`
${count} nodes, one cluster. See it, break it and heal it in a browser:

  ${control.address}

Or in another terminal:

  curl -s ${one}/api/v1/memory -H 'content-type: application/json' -d '{"content":"The grey cat is called Ash"}'
  curl -s '${last.url}/api/v1/recall?q=cat'                  # any node answers
  npm run engram -- status --url ${one}                   # alive: ${count - 1}
  npm run engram -- members --url ${one} --watch          # and then, elsewhere:
  kill -9 ${last.pid}                                       # ${last.name} is gone; nothing is lost
  curl -s ${one}/api/v1/cluster/replication/status

Ctrl-C stops them all. The data stays in ${data}.
`);
}

async function stop(): Promise<void> {
  if (isStopping) return;
  isStopping = true;
  control.close();
  await Promise.all(nodes.map((node) => node.end()));
  process.exit();
}

/** Prints the lines of a node's log for people: the message without its JSON. */
function tell(name: string, text: string): void {
  for (const line of text.split('\n')) {
    if (line.trim() === '') continue;
    let said = line;
    try {
      const { level, msg, err } = JSON.parse(line) as { level: string; msg: string; err?: { message?: string } };
      said = `${level === 'info' ? '' : `${level}: `}${msg}${err?.message === undefined ? '' : ` (${err.message})`}`;
    } catch {
      // The line is not from the log, so it is printed unchanged.
    }
    if (heldBack === undefined) console.log(`${name}  ${said}`);
    else if (heldBack.push(`${name}  ${said}`) > 500) heldBack.shift();
  }
}

function readOptions(): { readonly nodes: string; readonly port: string; readonly 'data-dir': string } {
  const text = <Default extends string>(byDefault: Default) => ({ type: 'string', default: byDefault }) as const;
  const options = { nodes: text('3'), port: text('7432'), 'data-dir': text(join('data', 'cluster')) };
  try {
    const { help, ...given } = parseArgs({ options: { ...options, help: { type: 'boolean' } } }).values;
    if (help !== true) return given;
    console.log(usage);
  } catch (error) {
    console.error(`${(error as Error).message}\n${usage}`);
    process.exitCode = 64;
  }
  process.exit();
}

function whole(option: string, text: string, least: number, most: number): number {
  const value = Number(text);
  if (Number.isInteger(value) && value >= least && value <= most) return value;
  console.error(`${option} must be a whole number from ${least} to ${most}, not ${text}.`);
  process.exit(64);
}
