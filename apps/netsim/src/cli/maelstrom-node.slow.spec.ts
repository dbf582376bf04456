import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { createInterface } from 'node:readline';
import { build } from 'vite';
import { afterAll, afterEach, beforeAll, expect, test } from 'vitest';
import { Random } from '@engram/kernel';
import { systemClock } from '@engram/kernel/node';
import { isLinearizable } from '../../test/linearizable.js';
import { runClients, type Histories } from '../../test/maelstrom-clients.js';
import { MaelstromNetwork } from '../../test/maelstrom-network.js';
import type { Message } from '../maelstrom/protocol.js';

const netsim = resolve(import.meta.dirname, '../..');
const directory = mkdtempSync(join(tmpdir(), 'netsim-'));
afterAll(() => rmSync(directory, { recursive: true, force: true }));

/** The program in one file. Eight processes start from it in the time that one takes to load the sources. */
beforeAll(async () => {
  const resolve = { conditions: ['@engram/source'] };
  await build({
    root: netsim,
    configFile: false,
    logLevel: 'error',
    resolve,
    ssr: { noExternal: true, resolve },
    build: { ssr: join(netsim, 'src/main.ts'), outDir: join(directory, 'dist'), minify: false },
  });
  copyFileSync(join(netsim, 'package.json'), join(directory, 'package.json'));
});

const started = new Set<ChildProcess>();
afterEach(() => {
  for (const child of started) child.kill('SIGKILL');
  started.clear();
});

interface NodeProcess {
  tell(line: string): void;
  /** Ends the input, and resolves with the exit code and everything that was written to stderr. */
  end(): Promise<{ readonly code: number | null; readonly errors: string }>;
}

function startNode(hear: (message: Message) => void): NodeProcess {
  const child = spawn(process.execPath, [join(directory, 'dist/main.js'), 'maelstrom-node'], { stdio: 'pipe' });
  started.add(child);
  const closed = once(child, 'close');
  // A process that died is reported by its exit code.
  child.stdin.on('error', () => undefined);
  let errors = '';
  child.stderr.on('data', (text: Buffer) => {
    errors += text.toString();
  });
  createInterface({ input: child.stdout }).on('line', (line) => hear(JSON.parse(line) as Message));
  return {
    // Messages of the others may still arrive after the end.
    tell: (line) => void (child.stdin.writable && child.stdin.write(`${line}\n`)),
    end: async () => {
      child.stdin.end();
      await closed;
      return { code: child.exitCode, errors };
    },
  };
}

test('netsim maelstrom-node answers on stdout, logs on stderr, and ends with its input', async () => {
  const answers: Message[] = [];
  const node = startNode((message) => answers.push(message));
  node.tell('this is no JSON');
  for (const body of [
    { type: 'init', msg_id: 1, node_id: 'n1', node_ids: ['n1'] },
    { type: 'write', msg_id: 2, key: 1, value: 5 },
    { type: 'read', msg_id: 3, key: 1 },
  ])
    node.tell(JSON.stringify({ src: 'c1', dest: 'n1', body }));
  expect(await node.end()).toEqual({ code: 0, errors: 'this line is not a message: "this is no JSON"\n' });
  expect(answers).toEqual([
    { src: 'n1', dest: 'c1', body: { type: 'init_ok', in_reply_to: 1 } },
    { src: 'n1', dest: 'c1', body: { type: 'write_ok', in_reply_to: 2 } },
    { src: 'n1', dest: 'c1', body: { type: 'read_ok', value: 5, in_reply_to: 3 } },
  ]);
});

/** Starts the processes, lets clients use them while the network is cut and healed, and ends them. */
async function judge(nodes: number): Promise<void> {
  const random = Random.fromSeed(nodes);
  const network = new MaelstromNetwork(systemClock, random.fork('network'), { delayMsMax: 2, loss: 0.05 });
  const names = Array.from({ length: nodes }, (_, index) => `n${index}`);
  const processes = names.map((name) => {
    const node = startNode((message) => network.send(message));
    network.addNode(name, (message) => node.tell(JSON.stringify(message)));
    return node;
  });
  await new Promise<void>((ready) => {
    const waiting = new Set(names);
    network.addClient('c0', ({ src }) => {
      waiting.delete(src);
      if (waiting.size === 0) ready();
    });
    for (const name of names)
      network.send({ src: 'c0', dest: name, body: { type: 'init', msg_id: 1, node_id: name, node_ids: names } });
  });
  const heal = network.cutAndHeal(200);
  const clients = { clients: 6, requestsEach: 12, keys: 4, timeoutMs: 5_000 };
  const histories = await new Promise<Histories>((done) =>
    runClients(network, systemClock, random.fork('clients'), clients, done),
  );
  heal();
  expect([...histories.values()].map(isLinearizable)).toEqual(Array(4).fill(true));
  expect([...histories.values()].flat().filter(({ outcome }) => outcome === 'ok').length).toBeGreaterThan(20);
  expect(network.stopped).toBeGreaterThan(0);
  expect(await Promise.all(processes.map((node) => node.end()))).toEqual(names.map(() => ({ code: 0, errors: '' })));
}

test('three and five processes are linearizable while the network loses messages and is cut', async () => {
  await Promise.all([judge(3), judge(5)]);
});
