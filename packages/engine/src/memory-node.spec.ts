import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { EngramError } from '@engram/kernel';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { openMemoryNode } from './memory-node.js';
import { RoutedEngine } from './node/routing/routed-engine.js';
import { Purges } from './node/purge/purges.js';

let memory, directory;
beforeAll(async () => {
  directory = mkdtempSync(join(tmpdir(), 'engram-options-'));
  memory = await openMemoryNode({ name: 'one', directory, listen: '127.0.0.1:0', policies: { partitions: 1 } });
});
afterAll(async () => {
  await memory.close();
  rmSync(directory, { recursive: true });
});

const id = '01ARZ3NDEKTSV4RRFFQ69G5FAV';
const [space, ack, any] = ['notes', 'all', expect.anything()];
const details = { space, tags: ['a'], confidence: 0.25, whenMs: 7 };
const filter = { tag: 'a', afterMs: 1, beforeMs: 2, match: 'tea', limit: 3 };
const recalling = { limit: 3, minConfidence: 0.25, explain: true, patterns: false };

test.each([
  ['remember', ['tea'], { ...details, id, ack }, [{ ...details, id }, { ack }]],
  ['put', ['key', 'tea'], { ...details, ack, ifVersion: id }, [details, { ack, ifVersion: id }]],
  ['get', [id], { space }, [space, id]],
  ['getByKey', ['key'], { space }, [space, any]],
  ['forget', [id], { space, ack }, [space, id, { ack }]],
  ['forgetByKey', ['key'], { space, ack }, [space, any, { ack }]],
  ['recall', ['tea'], { space, ...recalling }, [{ spaces: [space], ...recalling }]],
  ['list', [], { space, ...filter }, [space, filter]],
  ['patterns', [], { space, limit: 3 }, [space, 3]],
  ['spaces', [], {}, []],
])('%s passes its options on to the router', async (method, operands, options, expected) => {
  const operation = vi.fn(() => ({}));
  const operations = new Proxy(
    {},
    { get: (_, name) => (['session', 'staleReason'].includes(name) ? undefined : operation) },
  );
  const routing = vi.spyOn(RoutedEngine.prototype, 'for').mockReturnValue(operations);
  onTestFinished(() => routing.mockRestore());
  await memory[method](...operands, { ...options, timeoutMs: 3_600_000 });
  expect(operation.mock.calls).toMatchObject([expected]);
  expect(routing.mock.calls[0][0].remainingMs()).toBeGreaterThan(3_000_000);
});

test.each([
  ['recall', ['tea'], { space: ['new', 'old'] }],
  ['deleteSpace', ['old'], {}],
])('the second request of %s has only the time that the first has left', async (method, operands, options) => {
  const recall = async ({ spaces }) => {
    await pause(25);
    if (spaces.includes('new')) throw new EngramError('space_not_found', 'No space.', { details: { space: 'new' } });
    return {};
  };
  const timesLeft: number[] = [];
  const routing = vi.spyOn(RoutedEngine.prototype, 'for').mockImplementation((caller) => {
    timesLeft.push(caller.remainingMs());
    return { recall, erasure: { deleteSpace: () => pause(25, {}) } };
  });
  onTestFinished(() => routing.mockRestore());
  await memory[method](...operands, { ...options, timeoutMs: 3_600_000 });
  expect(timesLeft).toHaveLength(2);
  expect(timesLeft[1]).toBeLessThan(3_600_000 - 20);
});

test('each memory without an id gets its own before it is routed', async () => {
  const routing = vi.spyOn(RoutedEngine.prototype, 'for').mockReturnValue({ store: (draft) => ({ memory: draft }) });
  onTestFinished(() => routing.mockRestore());
  const [first, second] = [await memory.remember('tea'), await memory.remember('tea')];
  expect([first.id.length, first.id < second.id]).toEqual([26, true]);
});

test('purge passes on its id and its time limit, and refuses wrong options', async () => {
  const run = vi.spyOn(Purges.prototype, 'run').mockResolvedValue('report');
  onTestFinished(() => run.mockRestore());
  expect(await memory.purge({ id, timeoutMs: 7 })).toBe('report');
  await expect(memory.purge({ timeoutMs: -1 })).rejects.toThrow('timeoutMs');
  await expect(memory.purge({ space })).rejects.toThrow('space');
  expect(run.mock.calls).toEqual([[7, id, undefined]]);
});

test('a forget with a misspelt option is refused before it is routed', async () => {
  const routing = vi.spyOn(RoutedEngine.prototype, 'for');
  onTestFinished(() => routing.mockRestore());
  await expect(memory.forget(id, { dry_run: true })).rejects.toMatchObject({
    code: 'invalid_options',
    message: expect.stringMatching(/dry_run.*did you mean dryRun/),
  });
  expect(routing).not.toHaveBeenCalled();
});

test('an abort ends the wait for the router, and leaves it no time for another attempt', async () => {
  const routing = vi.spyOn(RoutedEngine.prototype, 'for').mockReturnValue({ store: () => new Promise(() => {}) });
  onTestFinished(() => routing.mockRestore());
  const controller = new AbortController();
  const storing = memory.remember('tea', { signal: controller.signal });
  await expect.poll(() => routing.mock.calls[0][0].remainingMs()).toBeGreaterThan(0);
  controller.abort(new Error('enough'));
  await expect(storing).rejects.toThrow('enough');
  expect(routing.mock.calls[0][0].remainingMs()).toBe(0);
});
