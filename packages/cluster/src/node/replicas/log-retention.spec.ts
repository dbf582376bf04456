import { expect, test, vi } from 'vitest';
import { LogRetention } from './log-retention.js';

/** @param others Whether each other node responds. */
async function trimWith(others) {
  const log = { checkpoint: vi.fn(), discard: vi.fn(), trim: vi.fn() };
  await new LogRetention(log, { others: () => others, neededByFollowers: () => 40 }).trim(90, 1_000);
  return log;
}

test('the log is not trimmed while one of the other nodes is away', async () => {
  expect((await trimWith([true, false])).trim).not.toHaveBeenCalled();
});

test('while all nodes respond, the log is trimmed to the live data, but keeps what a follower lacks', async () => {
  expect((await trimWith([true, true])).trim).toHaveBeenCalledWith(90, { liveBytes: 1_000, neededFrom: 40 });
});

test('the only node of a cluster discards its applied log', async () => {
  expect((await trimWith([])).discard).toHaveBeenCalledWith(90);
});

test('a node without a map does not take itself for the only one', async () => {
  expect((await trimWith(undefined)).discard).not.toHaveBeenCalled();
});
