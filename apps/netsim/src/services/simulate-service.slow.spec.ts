import { execFile } from 'node:child_process';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { openSharedMap } from '@engram/gossip';
import { expect, test } from 'vitest';
import { shortRun, startNode, wholeService } from '../../test/whole-service.js';
import { simulateService } from '../index.js';

test('a service with every library keeps what it has saved, and its seed gives the same trace in another process', async () => {
  const [first, second] = await simulateService(wholeService, { ...shortRun, seeds: 2 });
  const program = ['tools/run.mjs', 'apps/netsim/test/whole-service.ts'];
  const { stdout } = await promisify(execFile)(process.execPath, program, {
    cwd: join(import.meta.dirname, '../../../..'),
  });

  expect(stdout).toBe(`${first!.hash}\n`);
  expect(second!.hash).not.toBe(first!.hash);
});

test('a leader keeps its turn while the requests of its service are refused as overloaded, and retried at once', async () => {
  const flooded = () => {
    const turns: AbortSignal[] = [];
    let refusals = 0;
    return {
      async start(process) {
        const node = await startNode(process);
        node.swim.handle(() => new Promise(() => undefined));
        await node.ready();
        void node.lead('job', async ({ signal }) => {
          turns.push(signal);
          const ask = () =>
            node.swim
              .request(process.name === 'n1' ? 'n2' : 'n1', 'more', { timeoutMs: 60_000 })
              .catch(({ code }) => code === 'overloaded' && refusals++);
          for (let sent = 0; sent < 16_384; sent++) void ask();
          const beganMs = process.host.now();
          for (let retries = 0; retries < 100; retries++) await ask();
          expect(process.host.now()).toBeGreaterThan(beganMs);
          await process.host.sleep(600_000, { signal });
        });
      },
      invariant: () => expect([refusals, turns.map(({ aborted }) => aborted)]).toEqual([100, [false]]),
    };
  };
  await simulateService(flooded, { seeds: 1, faults: [], durationMs: 1_000, settleMs: 10_000 });
});

test('a map that opens on a cluster node which has just started has the content of the others', async () => {
  const late = () => ({
    async start(process) {
      if (process.name === 'n2') await process.host.sleep(2_000);
      const map = await openSharedMap(Math.max, { swim: (await startNode(process)).swim });
      return process.name === 'n1' ? map.set('key', 7) : map.get('key');
    },
    invariant: (atOpening) => expect(atOpening).toEqual([7, 7]),
  });
  await simulateService(late, { seeds: 1, nodes: 2, faults: [], durationMs: 1_000, settleMs: 10_000 });
});
