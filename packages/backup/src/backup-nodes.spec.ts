import { RequestStreams } from '@engram/cluster/internal/node';
import { EngramError, ManualClock, parseNodeId } from '@engram/kernel';
import { expect, onTestFinished, test, vi } from 'vitest';
import { NodesOfCluster } from './backup-nodes.js';

const limits = { partitions: 1, messageBytesMax: 4_096 };
const two = parseNodeId('two');
const map = { roster: [{ id: 'two' }, { id: 'one' }, { id: 'dead' }], table: [{ primary: 'two' }] };
const driver = { links: {}, map: () => map, isAlive: (id: string) => id !== 'dead' };
const nodeOf = (nodeId: string, backup = {}) =>
  new NodesOfCluster({ nodeId, backup } as never, limits, { driver, clock: new ManualClock() } as never);

test('a node reaches itself and those that are alive, and leads everything if it runs alone', async () => {
  const [one, alone] = [nodeOf('one'), new NodesOfCluster({ nodeId: 'one' } as never, limits)];
  expect([one.reachable(), one.primaryOf(0), one.primaryOf(1)]).toEqual([['one', 'two'], 'two', undefined]);
  expect([alone.reachable(), alone.primaryOf(0)]).toEqual([['one'], 'one']);
  await expect(alone.ask(two, 'BackupEnd', { backup: 'b' })).rejects.toThrow('Node two cannot be reached');
});

test('another node answers with or without a chunk, or with its error', async () => {
  const refusal = new EngramError('precondition_failed', 'Unknown backup.');
  const part = { isEnd: false, chunk: Buffer.of(7) };
  const source = {
    nextPart: (backup: string) => (backup === 'b' ? part : Promise.reject(refusal)),
    deletedSpace: () => 'notes',
  };
  const { answer } = nodeOf('two', source).answering({} as never);
  // A direct call stands in for the stream between the nodes.
  const call = vi.fn(async ({ method, request }) => {
    const { outcome, ...rest } = await answer(method, request, undefined as never);
    return { kind: outcome === 'answered' ? 'answered' : 'refused', ...rest };
  });
  const streams = vi.spyOn(RequestStreams.prototype, 'to').mockReturnValue({ call } as never);
  onTestFinished(() => streams.mockRestore());

  const one = nodeOf('one');
  expect(await one.ask(two, 'BackupState', { backup: 'b' })).toEqual(part);
  expect(await one.ask(two, 'RestoreDeletedSpace', {})).toEqual({ space: 'notes' });
  await expect(one.ask(two, 'BackupState', { backup: 'c' })).rejects.toBe(refusal);
  call.mockResolvedValue({ kind: 'disconnected' } as never);
  await expect(one.ask(two, 'BackupState', { backup: 'b' })).rejects.toMatchObject({ code: 'unavailable' });
});

test('a truncated request is refused, and other methods are passed on', async () => {
  const { answer } = nodeOf('two').answering({ answer: () => 'passed on' } as never);
  for (const bytes of [Buffer.alloc(3), Buffer.of(1, 0, 0, 0)])
    expect(await answer('BackupEnd', bytes, undefined as never)).toMatchObject({
      outcome: 'failed',
      error: { code: 'invalid_argument' },
    });
  expect(answer('toString', Buffer.alloc(0), undefined as never)).toBe('passed on');
});
