import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';

const MiB = 2 ** 20;

/** Runs in a process of its own, where `ram` has no files of Linux. Returns the lines that it prints. */
async function printedBy(code: string): Promise<string[]> {
  const script = `
    import { machineRam } from '${new URL('machine-ram.ts', import.meta.url)}';
    import { zeros } from '${new URL('../../../../memory/src/core/growable.ts', import.meta.url)}';
    import { newKernels } from '${new URL('../../../../memory/src/core/vectors/code-memory.ts', import.meta.url)}';
    const ram = machineRam(undefined, { warn: (_details, line) => console.log(line) }, () => undefined);
    ${code}`;
  const loader = `--import=${new URL('../../../../../tools/workspace/typescript.mjs', import.meta.url)}`;
  const args = [loader, '--input-type=module', '--eval', script];
  return (await promisify(execFile)(process.execPath, args)).stdout.trim().split('\n');
}

test.concurrent('without the files of Linux, what recall threads can read counts once', async () => {
  const growths = await printedBy(`
    const used = () => (ram.collectGarbage(), ram.read()[0].usedBytes);
    // The estimate is capped by the resident size, so each array is written to.
    globalThis.kept = [Buffer.alloc(${64 * MiB}, 1)];
    for (const make of [() => zeros(Uint8Array, ${128 * MiB}, true), () => new Uint8Array(newKernels(${128 * MiB}).memory)]) {
      const before = used();
      kept.push(make().fill(1));
      console.log(used() - before);
    }`);
  expect(growths.map((bytes) => Math.round(Number(bytes) / (128 * MiB)))).toEqual([1, 1]);
});

test.concurrent('while no descriptor is left, the latest readings stand', async () => {
  const lines = await printedBy(`
    const { openSync } = await import('node:fs');
    const { execFileSync } = await import('node:child_process');
    const own = machineRam();
    console.log(own.read()[0].usedBytes);
    if (process.platform === 'linux') {
      execFileSync('prlimit', ['--pid', String(process.pid), '--nofile=64:']);
      try {
        for (;;) openSync('/dev/null');
      } catch {}
    }
    console.log(own.read()[0].usedBytes);`);
  expect(lines.map((bytes) => Number(bytes) > 16 * MiB)).toEqual([true, true]);
});

test.concurrent('only a node that is nearly full asks V8 for its free pages', async () => {
  const lines = await printedBy(`
    (await import('node:vm')).default.runInNewContext = () => (options) => options?.flavor && console.log(options.flavor);
    (await import('node:module')).syncBuiltinESMExports();
    for (const share of [0.5, 0.9]) {
      console.log(String(share));
      machineRam(ram.read()[0].usedBytes / share, undefined, () => undefined).collectGarbage();
    }`);
  expect(lines).toEqual(['0.5', '0.9', 'last-resort']);
});

test.concurrent('without WebAssembly, the log says once that JavaScript is used', async () => {
  const lines = await printedBy('delete globalThis.WebAssembly; newKernels(1_024); ram.read(); ram.read();');
  expect(lines).toEqual([expect.stringContaining('WebAssembly cannot be used')]);
});

test.concurrent('if V8 gives no collector and no inspector, the log says so once, and nothing fails', async () => {
  const lines = await printedBy(`
    const refuse = () => { throw new Error('not allowed'); };
    (await import('node:vm')).default.runInNewContext = refuse;
    (await import('node:inspector')).Session.prototype.connect = refuse;
    (await import('node:module')).syncBuiltinESMExports();
    for (const _ of [1, 2]) await (ram.collectGarbage(), ram.shrink());`);
  expect(lines).toEqual([expect.stringContaining('collect garbage'), expect.stringContaining('shrink its heap')]);
});

test('without the files of Linux, a store with an index thread counts at least 85 % of its RAM', async (context) => {
  if (process.platform !== 'linux') context.skip('only Linux tells the anonymous RAM of a process');
  const [counted, real] = await printedBy(`
    const { openMemoryStore, workerThreads } = await import('${new URL('../../../../memory/src/index.ts', import.meta.url)}');
    const { systemClock } = await import('${import.meta.resolve('@engram/kernel/node')}');
    const { simulatedDatabase, SimulatedTables } = await import('${new URL('../../../../memory/src/testing/simulated-database.ts', import.meta.url)}');
    const database = simulatedDatabase(new SimulatedTables(), { clock: systemClock });
    const isReady = Promise.withResolvers();
    const threads = workerThreads(1, isReady.reject);
    const startIndexer = (events) => threads.startIndexer({ ...events, ready: () => (events.ready(), isReady.resolve()) });
    const store = await openMemoryStore({ directory: 'none', database, recallThreads: { ...threads, memoriesMin: 50, startIndexer } });
    // Each member becomes a term with its long key, so small records make a large index.
    const members = (n) => Array.from({ length: 64 }, (_, at) => n + '-' + at);
    const memory = (n) => ({ space: 'mail', id: 'm' + n, content: 'tea', tags: [], confidence: 1, whenMs: n, storedAtMs: n });
    for (let n = 0; n < 3_000; n++) {
      const metadata = n < 50 ? {} : { ['k'.repeat(240)]: members(n) };
      store.merge([{ kind: 'store', memory: { ...memory(n), metadata } }]);
      if (n === 60) await isReady.promise;
      await store.indexes.caughtUp('mail');
    }
    await store.recallConcurrently(['mail'], { text: 'tea' }, { limit: 1 }, () => true);
    await store.flush();
    for (const host of [ram, machineRam()]) console.log(String(host.read()[0].usedBytes));
    await store.close();`);
  expect(Number(counted) / Number(real)).toBeGreaterThan(0.85);
  expect(Number(counted) / Number(real)).toBeLessThan(1.5);
});
