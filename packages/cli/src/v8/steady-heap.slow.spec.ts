import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, test } from 'vitest';
import { fromSource } from '../../test/from-source.js';
import { growthPercent } from './steady-heap.js';

const MiB = 2 ** 20;

test.each([
  [50, 192, 200],
  [128, 192, 150],
  [50, 48, 75],
  [2_000, 192, 50],
])('a heap of %i MiB with room for %i MiB of garbage grows by %i %%', (heap, room, percent) => {
  expect(growthPercent(heap * MiB, room * MiB)).toBe(percent);
});

/** The tag of cached code is a hash of V8's flags. Returns for each step whether they are those of the start. */
async function flagsUnchanged(...nodeFlags: string[]): Promise<Record<string, boolean>> {
  const script = `
    import { cachedDataVersionTag as tag } from 'node:v8';
    import * as heap from '${new URL('steady-heap.ts', import.meta.url)}';
    import { withDefaultFlags } from '${new URL('v8-flags.ts', import.meta.url)}';
    const [first, seen] = [tag(), {}];
    heap.keepHeapSteady(['start'], { limitBytes: ${16 * MiB}, collectGarbage: () => console.error('collected') }, { warn: console.error });
    seen.starting = tag() === first;
    await new Promise((resolve) => setTimeout(resolve, 1_000));
    seen.running = tag() === first;
    withDefaultFlags(() => (seen.saving = tag() === first));
    console.log(JSON.stringify({ ...seen, saved: tag() === first }));`;
  const args = [...nodeFlags, ...fromSource, '--input-type=module', '--eval', script];
  const { stdout, stderr } = await promisify(execFile)(process.execPath, args);
  expect(stderr).not.toMatch(/flag/);
  expect(stderr.match(/collected/g)).toHaveLength(1);
  return JSON.parse(stdout);
}

test.concurrent('a node has its own flags, except while it starts and while it saves code for the next start', async () => {
  expect(await flagsUnchanged()).toEqual({ starting: true, running: false, saving: true, saved: false });
});

test.concurrent('the flags of the operator stay', async () => {
  const seen = await flagsUnchanged('--heap_growing_percent=20');
  expect(seen).toEqual({ starting: true, running: true, saving: true, saved: true });
});

test.concurrent('a flag that V8 does not take is logged and tried once', async () => {
  // A name in the script itself would count as given by the operator.
  const script = `
    import { setFlag } from '${new URL('v8-flags.ts', import.meta.url)}';
    for (const value of [1, 2]) setFlag(['no', 'such', 'flag'].join('-'), value, { warn: (_details, line) => console.log(line) });`;
  const { stdout } = await promisify(execFile)(process.execPath, [...fromSource, '--input-type=module', '-e', script]);
  expect(stdout.trim().split('\n')).toEqual([expect.stringContaining('V8 does not take --no-such-flag')]);
});
