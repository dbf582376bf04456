import { expect, test } from 'vitest';
import { CloseStack } from './close-stack.js';

test('parts are closed once, in the reverse order, also after one has failed', async () => {
  const closed = [];
  const stack = new CloseStack();
  stack.use({ close: () => closed.push('store') });
  stack.use(undefined);
  stack.defer(() => Promise.reject(new Error('the port hangs')));
  stack.defer(async () => closed.push('backups'));
  await expect(stack.close()).rejects.toThrow('the port hangs');
  await expect(stack.close()).rejects.toThrow('the port hangs');
  expect(closed).toEqual(['backups', 'store']);
});

test('a start that fails closes what it has opened, and reports its own error', async () => {
  const closed = [];
  const starting = CloseStack.opening(async (stack) => {
    stack.defer(() => closed.push('store'));
    stack.defer(() => Promise.reject(new Error('cannot close')));
    throw new Error('the port is taken');
  });
  await expect(starting).rejects.toThrow('the port is taken');
  expect(closed).toEqual(['store']);
});

test('a start that succeeds closes nothing', async () => {
  const closed = [];
  await CloseStack.opening(async (stack) => stack.defer(() => closed.push('store')));
  expect(closed).toEqual([]);
});

test('a part that is added again closes once, at its later place', async () => {
  const closed = [];
  const stack = new CloseStack();
  const backups = stack.use({ close: () => closed.push('backups') });
  stack.defer(() => closed.push('ports'));
  stack.use(backups);
  await stack.close();
  expect(closed).toEqual(['backups', 'ports']);
});
