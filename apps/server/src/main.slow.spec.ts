/** Runs `engram` as a separate process, and checks what a shell, a terminal and a supervisor see. */
import { spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { closeSync, existsSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { get } from 'node:http';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, afterEach, beforeEach, expect, onTestFinished, test } from 'vitest';
import { bundleProgram } from '../test/source-program.js';

const { main, remove } = await bundleProgram();
afterAll(remove);
let dataDir: string;
let running: ChildProcess[] = [];
beforeEach(() => void (dataDir = mkdtempSync(join(tmpdir(), 'engram-main-'))));
afterEach(() => {
  for (const child of running) child.kill('SIGKILL');
  running = [];
  rmSync(dataDir, { recursive: true, force: true });
});

interface Process {
  readonly child: ChildProcess;
  readonly out: () => string;
  readonly err: () => string;
  readonly exited: Promise<{ code: number | null; signal: NodeJS.Signals | null }>;
}

function engram(...argv: string[]): Process {
  const inherited = Object.fromEntries(Object.entries(process.env).filter(([name]) => !name.startsWith('ENGRAM_')));
  const child = spawn(process.execPath, [main, ...argv], {
    env: inherited,
    stdio: ['ignore', 'pipe', 'pipe'],
  });
  running.push(child);
  let [out, err] = ['', ''];
  child.stdout!.on('data', (piece) => (out += String(piece)));
  child.stderr!.on('data', (piece) => (err += String(piece)));
  return {
    child,
    out: () => out,
    err: () => err,
    exited: new Promise((resolve) => child.once('close', (code, signal) => resolve({ code, signal }))),
  };
}

/** Starts a node and waits for its banner. */
async function startNode(...argv: string[]): Promise<Process & { readonly url: string }> {
  const node = engram('start', '--data-dir', dataDir, '--http-port', '0', '--grpc-port', '0', ...argv);
  const url = await new Promise<string>((resolve, reject) => {
    node.child.stdout!.on('data', () => {
      const found = /^ {2}status .*--url (\S+)$/m.exec(node.out())?.[1];
      if (found !== undefined) resolve(found);
    });
    void node.exited.then(() => reject(new Error(`the node ended before it was ready: ${node.err()}`)));
  });
  return { ...node, url };
}

test('a node starts, answers its command line, locks its data directory, and stops on SIGTERM', async () => {
  const node = await startNode('--node-id', 'node-7');
  expect(node.out()).toMatch(/^ {2}engram \d+\.\d+\.\d+$/m);
  expect(node.out()).toContain('  node   node-7');
  expect(node.out()).toContain(`  data   ${dataDir}`);

  const [status, second] = [
    engram('status', '--url', node.url),
    engram('start', '--data-dir', dataDir, '--http-port', '0', '--grpc-port', '0'),
  ];
  expect(await status.exited).toEqual({ code: 0, signal: null });
  expect(status.out()).toMatch(/node-7 .* healthy/);
  expect(await second.exited).toEqual({ code: 1, signal: null });
  expect(second.err()).toMatch(/^error: The data directory .* is in use by another engram process.*\nhint: /);

  // On Windows every signal of another process ends the node at once.
  if (process.platform === 'win32') await fetch(`${node.url}/api/v1/shutdown`, { method: 'POST' });
  else node.child.kill('SIGTERM');
  expect(await node.exited).toEqual({ code: 0, signal: null });
  // Logs go to standard error, as one JSON object per line without a terminal.
  const logged = node
    .err()
    .trim()
    .split('\n')
    .map((line) => JSON.parse(line) as { level: string; msg: string });
  expect(logged.at(-1)).toMatchObject({ level: 'info', msg: 'stopped' });
});

test('a reader that closes the pipe early causes no error', async () => {
  const reference = engram('config', 'reference');
  reference.child.stdout!.destroy();
  expect(await reference.exited).toEqual({ code: 0, signal: null });
  expect(reference.err()).toBe('');
});

/** Runs a command whose standard output and standard error are closed pipes, or a full disk. */
function withoutOutput(output: 'closed' | 'full', argv: string[], input = '') {
  const target = output === 'closed' ? 'pipe' : openSync('/dev/full', 'w');
  if (target !== 'pipe') onTestFinished(() => closeSync(target));
  const env = { HOME: dataDir, ENGRAM_SERVER_AUTH_MODE: 'optional' };
  const child = spawn(process.execPath, [main, ...argv], { env, stdio: ['pipe', target, target] });
  running.push(child);
  child.stdout?.destroy();
  child.stderr?.destroy();
  child.stdin!.write(input);
  return { child, code: once(child, 'exit').then(([code]) => code) };
}

const needsFullDevice = 'it needs /dev/full';

test.for(['closed', 'full'] as const)(
  'a node whose output is %s serves, and counts its lines',
  async (output, { skip }) => {
    skip(!existsSync('/dev/full'), needsFullDevice);
    const { child, code } = withoutOutput(output, [
      'start',
      '--data-dir',
      dataDir,
      '--http-port',
      '0',
      '--grpc-port',
      '0',
    ]);
    const access = join(dataDir, 'local-access.json');
    await expect.poll(() => existsSync(access), { timeout: 60_000 }).toBe(true);
    const { url } = JSON.parse(readFileSync(access, 'utf8'));
    const dropped = async () =>
      Number(/^engram_log_lines_dropped_total (\d+)/m.exec(await (await fetch(`${url}/metrics`)).text())![1]);
    const before = await dropped();
    // A request for an unknown host causes a warning.
    const [response] = await once(get(`${url}/api/v1/memory`, { headers: { host: 'memory.example' } }), 'response');
    expect([response.resume().statusCode, await dropped()]).toEqual([421, before + 1]);
    child.kill('SIGTERM');
    expect(await code).toBe(0);
  },
);

test('lost output ends only the commands that print, and a lost result is a failure', async ({ skip }) => {
  skip(!existsSync('/dev/full'), needsFullDevice);
  const { url } = await startNode();
  const file = join(dataDir, 'notes.jsonl');
  const lines = Array.from({ length: 3_000 }, (_, at) => JSON.stringify({ content: `note ${at}` }));
  // The first line is reported at once, and makes the import partial.
  writeFileSync(file, ['{"content":"x","confidence":7}', ...lines].join('\n'));
  const run = (output: 'closed' | 'full', ...argv: string[]) => withoutOutput(output, [...argv, '--url', url]).code;
  const printed = engram('import', file, '--url', url, '--space', 'printed');
  const { code } = await printed.exited;
  expect(code).not.toBe(0);
  expect(await run('closed', 'import', file, '--space', 'closed')).toBe(code);
  expect(await (await fetch(`${url}/api/v1/spaces/closed`)).json()).toMatchObject({ memories: 3_000 });

  expect([await run('closed', 'export'), await run('full', 'export')]).toEqual([0, 1]);
  expect([await run('closed', 'status', '--watch'), await run('closed', 'members', '--watch')]).toEqual([0, 0]);
  // Its input stays open, and may have further calls.
  const agent = withoutOutput('closed', ['mcp', '--url', url], '{"jsonrpc":"2.0","id":1,"method":"ping"}\n');
  expect(await agent.code).toBe(1);
});
