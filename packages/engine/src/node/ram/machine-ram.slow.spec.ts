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
