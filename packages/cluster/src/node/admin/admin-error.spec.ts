import { instant, parseNodeId, type EngramError } from '@engram/kernel';
import { expect, test } from 'vitest';
import { AdminCommandQueue } from '../../core/admin-command-queue.js';
import { adminError } from './admin-error.js';
import type { CoordinatorStatus } from '../etcd/external-engine.js';

function timedOutWith(coordinator: CoordinatorStatus): EngramError | undefined {
  let error: EngramError | undefined;
  const queue = new AdminCommandQueue((_, answer) => {
    if (answer.kind === 'refused') error = adminError(answer, coordinator);
  });
  queue.enqueue(1, { kind: 'drain', node: parseNodeId('n1') }, instant(0));
  queue.expire(instant(10_000_000));
  return error;
}

test('a command that times out names the engine that keeps the map, and what is wrong with it', () => {
  expect(timedOutWith({ name: 'etcd', problem: 'etcd does not respond: refused' })).toMatchObject({
    code: 'unavailable',
    message: 'etcd did not confirm the change within 10 s, so nothing was changed (etcd does not respond: refused)',
    hint: expect.stringMatching(/^Repair etcd/),
  });
  expect(timedOutWith({ name: 'builtin', problem: undefined })?.message).toMatch(/^a majority of the voters/);
});

test('a command that is refused for another reason keeps that reason', () => {
  const refusal = { code: 'node_not_found', message: 'no node n9', hint: 'List them.' } as const;
  expect(adminError({ kind: 'refused', ...refusal }, { name: 'etcd', problem: 'etcd is full' })).toMatchObject(refusal);
});
