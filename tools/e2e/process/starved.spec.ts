/** Three real nodes with little processor time: each runs for a tenth of a second and then waits for three tenths. */
import { setTimeout as pause } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ReplicatedSpace } from '../harness/replicated-space.js';
import type { ServerProcess } from '../harness/server-process.js';

/** Pauses and continues the process until the signal aborts, and leaves it running, or until the process has ended. */
async function starve({ kill, hasEnded }: ServerProcess, signal: AbortSignal): Promise<void> {
  for (let isStopped = false; isStopped || !signal.aborted; isStopped = !isStopped) {
    if (hasEnded()) return;
    void kill(isStopped ? 'SIGCONT' : 'SIGSTOP');
    await pause(isStopped ? 100 : 300);
  }
}

test('nodes that answer after a third of a second form a cluster, accept writes, and replace a failed primary', async ({
  skip,
}) => {
  skip(process.platform === 'win32', 'Windows cannot suspend a process with a signal');
  const copies = await ReplicatedSpace.start('starved', {
    environment: { ENGRAM_CLUSTER_PLACEMENT_PARTITIONS: '16', ENGRAM_CLUSTER_SWIM_PRESET: 'lan' },
  });
  const enough = new AbortController();
  const starving = copies.nodes.map(({ process }) => starve(process, enough.signal));
  try {
    for (let at = 0; at < 10; at += 1) await copies.store(copies.nodes, `slowly ${at}`);
    const dead = await copies.primary();
    await dead.process.kill('SIGKILL');
    for (let at = 0; at < 10; at += 1) await copies.store(copies.others(dead), `slowly, without one ${at}`);
    expect(copies.acknowledged.size).toBe(20);
    enough.abort();
    await Promise.all(starving);
    await copies.waitForReplicas(copies.others(dead));
  } finally {
    enough.abort();
    await copies.close();
  }
});
