/** Flags, presence and a blocklist in three real processes without directories. The clock of the second is a minute ahead. */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { join } from 'node:path';
import { test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';

const program = join(import.meta.dirname, 'last-write-map-process.mjs');

async function start(index: number, ports: readonly number[], overSwim: boolean) {
  const child = fork(program, [JSON.stringify({ index, ports, overSwim, aheadMs: index === 1 ? 60_000 : 0 })]);
  const ended = once(child, 'exit');
  const response = async () => {
    const [message] = await Promise.race([once(child, 'message'), ended]);
    if (child.exitCode !== null || child.signalCode !== null) throw new Error(`The process ${index} has ended.`);
    return message.result;
  };
  return {
    /** The content with which its maps have opened. */
    first: await response(),
    call(...parts: unknown[]) {
      child.send(parts);
      return response();
    },
    kill() {
      child.kill('SIGKILL');
      return ended;
    },
  };
}

test.concurrent.for(['on their own ports', 'over swim'])(
  'flags, presence and a blocklist outlast a rollout, a split and a kill, %s',
  async (transport, { expect, onTestFinished }) => {
    const ports = await freePorts(9);
    const pods: Awaited<ReturnType<typeof start>>[] = [];
    onTestFinished(async () => {
      await Promise.all(pods.map((pod) => pod.kill()));
    });
    const startPod = async (index: number) => {
      pods[index] = await start(index, ports, transport === 'over swim');
    };
    const call = (index: number, ...parts: unknown[]) => pods[index]!.call(...parts);
    const connect = (index: number, user: string) => call(index, 'set', 'online', user, index, { tied: true });
    const expectAt = async (indexes: number[], content: object) => {
      for (const index of indexes) await expect.poll(() => call(index, 'read')).toEqual(content);
    };
    const all = [0, 1, 2];
    for (const index of all) await startPod(index);

    // A write that has heard of the fast clock's wins over it.
    await call(1, 'set', 'flags', 'dark', true);
    await call(1, 'set', 'blocked', 'pardoned', 1, { ttlMs: 3_600_000 });
    await call(0, 'set', 'blocked', 'scanner', 1, { ttlMs: 3_600_000 });
    await connect(1, 'ann');
    await expectAt(all, { flags: { dark: true }, online: { ann: 1 }, blocked: { pardoned: 1, scanner: 1 } });
    await call(0, 'set', 'flags', 'dark', false);
    await call(2, 'delete', 'blocked', 'pardoned');
    await call(2, 'set', 'blocked', 'brief', 1, { ttlMs: 500 });
    await Promise.all([connect(0, 'ann'), call(1, 'delete', 'online', 'ann')]);
    const blocked = { scanner: 1 };
    await expectAt(all, { flags: { dark: false }, online: { ann: 0 }, blocked });

    const flags: Record<string, boolean> = { dark: false };
    for (const index of all) {
      await call(index, 'set', 'flags', `last of ${index}`, true);
      flags[`last of ${index}`] = true;
      await call(index, 'close');
      await pods[index]!.kill();
      await startPod(index);
      expect(pods[index]!.first).toEqual({ flags, online: {}, blocked });
    }

    for (const [index, user] of ['ann', 'bob', 'eve'].entries()) await connect(index, user);
    await expectAt(all, { flags, online: { ann: 0, bob: 1, eve: 2 }, blocked });
    await call(2, 'cutOff', true);
    await call(2, 'set', 'flags', 'offline', true);
    await call(0, 'delete', 'blocked', 'scanner');
    await expectAt([0, 1], { flags, online: { ann: 0, bob: 1 }, blocked: {} });
    flags['offline'] = true;
    await expectAt([2], { flags, online: { eve: 2 }, blocked });
    await call(2, 'cutOff', false);
    await expectAt(all, { flags, online: { ann: 0, bob: 1, eve: 2 }, blocked: {} });

    await pods[1]!.kill();
    await expectAt([0, 2], { flags, online: { ann: 0, eve: 2 }, blocked: {} });
    await startPod(1);
    expect(pods[1]!.first).toEqual({ flags, online: { ann: 0, eve: 2 }, blocked: {} });
  },
);
