import { getEventListeners } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { freePorts } from '../../../tools/e2e/harness/free-ports.js';
import { openMemoryNode } from './memory-node.js';

const scratch = mkdtempSync(join(tmpdir(), 'engram-signals-'));
const reason = new Error('enough');
const id = '01ARZ3NDEKTSV4RRFFQ69G5FAV';
const log = { info() {}, warn() {}, error() {} };
const open = (name, more) =>
  openMemoryNode({
    name,
    directory: join(scratch, name),
    listen: '127.0.0.1:0',
    policies: { partitions: 1 },
    log,
    ...more,
  });

const calls = [
  ['ready'],
  ['remember', 'tea'],
  ['put', 'drink', 'tea'],
  ['get', id],
  ['getByKey', 'drink'],
  ['recall', 'tea'],
  ['list'],
  ['patterns'],
  ['spaces'],
  ['forget', id],
  ['forgetByKey', 'drink'],
  ['forgetMatching', { tag: 'a' }],
  ['deleteSpace', 'default'],
  ['purge'],
  ['finalizeUpgrade'],
];

/** The peers of `waiting` never start, so it has no cluster. */
let ready, waiting;
beforeAll(async () => {
  const peers = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  waiting = await open('waiting', { listen: peers[0], peers });
  ready = await open('ready');
  await ready.ready();
});
afterAll(async () => {
  await Promise.all([ready.close(), waiting.close()]);
  rmSync(scratch, { recursive: true });
});

describe.each(calls)('%s', (method, ...operands) => {
  test('rejects with the reason of its signal, also while it waits', async () => {
    await expect(ready[method](...operands, { signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
    const controller = new AbortController();
    const call = waiting[method](...operands, { signal: controller.signal });
    controller.abort(reason);
    await expect(call).rejects.toBe(reason);
  });

  test('refuses what is no signal, and leaves no listener on one that does not abort', async () => {
    const controller = new AbortController();
    await expect(ready[method](...operands, { signal: controller })).rejects.toMatchObject({ code: 'invalid_options' });
    await ready[method](...operands, { signal: controller.signal });
    await expect.poll(() => getEventListeners(controller.signal, 'abort')).toEqual([]);
  });
});

test('a write whose signal has aborted is not made', async () => {
  await expect(ready.remember('tea', { id, space: 'late', signal: AbortSignal.abort(reason) })).rejects.toBe(reason);
  expect(await ready.get(id, { space: 'late' })).toBeUndefined();
});

test('an opening that is aborted frees its directory, and a later abort closes nothing', async () => {
  const [early, late] = [new AbortController(), new AbortController()];
  const opening = open('aborted', { signal: early.signal });
  early.abort(reason);
  await expect(opening).rejects.toBe(reason);
  await using node = await open('aborted', { signal: late.signal });
  late.abort(reason);
  await node.ready();
  expect(await node.remember('tea')).toMatchObject({ content: 'tea' });
});
