/** Members of `openCluster` are replaced, added, removed and upgraded on real processes, while clients count. */
import { execFile } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import { existsSync, mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { startService, type ServiceProcess } from '../../harness/service-process.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease, refusedRelease, root } from '../../releases/releases.js';

const partitions = 4;
const key = randomBytes(32).toString('base64');

async function machines() {
  const home = mkdtempSync(join(tmpdir(), 'engram-members-'));
  const addresses = (await freePorts(5)).map((port) => `127.0.0.1:${port}`);
  const started: ServiceProcess[] = [];
  onTestFinished(async () => {
    await Promise.all(started.map((each) => each.kill()));
    rmSync(home, { recursive: true });
  });
  const diskOf = (at: number): string => join(home, String(at));
  /** Without a machine, it starts a client. */
  const start = (at?: number, { listed = 3, checkout = root } = {}): ServiceProcess => {
    const own = at !== undefined && { directory: diskOf(at), listen: addresses[at] };
    started.push(startService({ peers: addresses.slice(0, listed), key, partitions, ...own }, { checkout }));
    return started.at(-1)!;
  };
  const command = async (...args: string[]): Promise<string> => {
    const line = [join(root, 'packages/cluster/dist/open/command/main.js'), ...args, `--partitions=${partitions}`];
    const env = { PEERS: addresses.join(), CLUSTER_KEY: key };
    return (await promisify(execFile)(process.execPath, line, { env })).stdout;
  };
  return { addresses, diskOf, start, command };
}

const ready = (...all: ServiceProcess[]) => Promise.all(all.map((each) => each.run((cluster) => cluster.ready())));
const stop = (service: ServiceProcess) => service.run((cluster) => cluster.close()).then(service.kill);

async function expectFullMembers(service: ServiceProcess, length: number): Promise<void> {
  const { roster } = await service.run((cluster) => cluster.ask({ method: 'status' }));
  expect(roster).toMatchObject(Array.from({ length }, () => ({ votes: true, replicas: partitions })));
}

/** The returned function ends the count after a last round, and checks that no call has failed, was lost or took effect twice. */
function count(service: ServiceProcess): () => Promise<void> {
  const counted = service
    .run(async (cluster) => {
      const store = cluster.store(String(process.pid));
      for (let round = 1, isLast = false; !isLast; round++) {
        isLast = globalThis.isDone;
        const calls = Array.from({ length: 12 }, (_, at) => store.increment(`k${at}`, 1, { timeoutMs: 60_000 }));
        const sums = await Promise.all(calls);
        if (sums.some((sum) => sum !== round)) return `round ${round} has counted ${sums}`;
        await new Promise((resolve) => setTimeout(resolve, 250));
      }
      return 'right';
    })
    .catch(String);
  return async () => {
    await service.run(() => (globalThis.isDone = true));
    expect(await counted).toBe('right');
  };
}

test('a new disk takes its seat after a script, and the cluster grows to five and shrinks by the command', async () => {
  const { addresses, diskOf, start, command } = await machines();
  const nodes = [0, 1, 2].map((at) => start(at));
  await ready(...nodes);
  const unlisted = start(3);
  await ready(unlisted);
  await expect.poll(unlisted.output).toContain('peers does not name this machine');
  expect(existsSync(diskOf(3))).toBe(false);
  await unlisted.kill();
  const checks = [count(start())];

  await nodes[0].kill();
  rmSync(diskOf(0), { recursive: true });
  const script = start(0);
  await script.run((cluster) => cluster.store().get('k', { timeoutMs: 60_000 }));
  await stop(script);
  await ready((nodes[0] = start(0)));
  await expectFullMembers(nodes[0], 3);

  nodes.push(start(3, { listed: 5 }), start(4, { listed: 5 }));
  await ready(...nodes);
  await expect.poll(() => expectFullMembers(nodes[4], 5)).toBeUndefined();
  checks.push(count(nodes[1]));
  expect(await command('remove', addresses[1], addresses[2])).toContain('Removed');
  await expect.poll(nodes[1].output).toContain('so this process is a client');
  await checks[1]();
  await Promise.all(nodes.slice(1, 4).map((each) => each.kill()));
  await checks[0]();
  await expectFullMembers(nodes[0], 3);
});

test('a cluster of 0.9.0 is upgraded under the load of clients of three releases, one machine with a new disk, and goes back', async () => {
  const release = buildRelease(lastRelease);
  const { diskOf, start } = await machines();
  const nodes = [0, 1, 2].map((at) => start(at, { checkout: release }));
  await ready(...nodes);
  const checks = [root, release, buildRelease(refusedRelease)].map((checkout) => count(start(undefined, { checkout })));

  for (const checkout of [root, release])
    for (const at of nodes.keys()) {
      await stop(nodes[at]);
      if (checkout === root && at === 0) rmSync(diskOf(at), { recursive: true });
      await ready((nodes[at] = start(at, { checkout })));
      if (checkout === root) await expect.poll(() => expectFullMembers(nodes[at], 3)).toBeUndefined();
    }
  await nodes[1].kill();
  for (const check of checks) await check();
});

test('nodes of 0.8.0 are refused by a client and by a node, and keep their keys through a full stop', async () => {
  const release = buildRelease(refusedRelease);
  const { start } = await machines();
  const nodes = [0, 1, 2].map((at) => start(at, { checkout: release }));
  await ready(...nodes);
  const [client, older] = [start(), start(undefined, { checkout: release })];
  const next = (caller): Promise<number> =>
    caller.run((cluster) => cluster.store().increment('k', 1, { timeoutMs: 60_000 }));
  expect(await next(older)).toBe(1);
  await expect(next(client)).rejects.toThrow('runs a release before 0.9.0');

  await stop(nodes[0]);
  nodes[0] = start(0);
  const waiting = ready(nodes[0]);
  await expect.poll(nodes[0].output).toMatch(/runs 0.8.0 or earlier.*upgrade to 0.9.0 first, or stop all nodes/);
  expect(await next(older)).toBe(2);

  await Promise.all([stop(nodes[1]), stop(nodes[2])]);
  await Promise.all([waiting, ready(start(1), start(2))]);
  await expect.poll(() => client.run(async (cluster) => (await cluster.health()).isReachable)).toBe(true);
  expect(await next(client)).toBe(3);
});
