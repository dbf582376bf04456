/** Library nodes with a store go from the built releases 0.9.0 and 0.8.0 to today's code. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as pause } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { startClusterNode } from '@engram/cluster';
import { sessionStore } from '@engram/cluster/express-session';
import { schedule } from '@engram/cluster/schedule';
import { expect, onTestFinished, test } from 'vitest';
import { freePorts } from '../../harness/free-ports.js';
import { buildRelease } from '../../releases/build-release.js';
import { lastRelease, refusedRelease } from '../../releases/releases.js';

const today = { startClusterNode, sessionStore, schedule };
const patient = { timeoutMs: 60_000 };

async function load(commit) {
  const release = {};
  for (const file of ['index', 'adapters/express-session', 'adapters/schedule'])
    Object.assign(
      release,
      await import(pathToFileURL(join(buildRelease(commit), `packages/cluster/dist/${file}.js`)).href),
    );
  return release;
}

/** Three services of a release, each with a node, sessions and a schedule. */
async function servicesOf(released) {
  const directory = mkdtempSync(join(tmpdir(), 'engram-released-store-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const [written, ticks, errors] = [[], [], []];
  const log = { info() {}, warn() {}, error: (_, message) => errors.push(message) };
  let writes = 0;

  async function open(release, at) {
    const options = { name: `n${at}`, directory: join(directory, `${at}`), listen: addresses[at], peers: addresses };
    const node = await release.startClusterNode({ ...options, policies: { partitions: 6 }, log });
    onTestFinished(() => node.close());
    return node;
  }

  async function start(release, at) {
    const node = await open(release, at);
    await node.ready();
    release.schedule(node, 'report', '* * * * * *', ({ tick }) => ticks.push(tick.getTime()));
    const sessions = release.sessionStore(node, patient);
    const [save, read] = [sessions.set, sessions.get].map((method) => promisify(method.bind(sessions)));
    return { node, save, read };
  }
  const services = await Promise.all([0, 1, 2].map((at) => start(released, at)));

  async function write({ node, save }) {
    const id = `${writes++}`;
    await Promise.all([
      node.store().set(id, id, patient),
      node.store().increment('count', 1, patient),
      save(id, { cookie: {}, id }),
    ]);
    written.push(id);
  }

  async function expectWhole({ node, read }) {
    expect(await node.store().get('count', patient)).toBe(written.length);
    expect(await Promise.all(written.map((id) => node.store().get(id, patient)))).toEqual(written);
    expect(await Promise.all(written.map(async (id) => (await read(id))?.id))).toEqual(written);
    expect(services.map((each) => each.node.failure)).toEqual([undefined, undefined, undefined]);
  }

  async function replace(release, at) {
    let isReplaced = false;
    const writing = services.toSpliced(at, 1).map(async (service) => {
      for (; !isReplaced; await pause(150)) await write(service);
    });
    const replacing = services[at].node
      .leave({ permanent: false })
      .then(async () => (services[at] = await start(release, at)));
    await Promise.all([replacing.finally(() => (isReplaced = true)), ...writing]);
    await write(services[at]);
    for (const service of services) await expectWhole(service);
  }

  async function expectTicksOnce() {
    const before = ticks.length;
    await expect.poll(() => ticks.length, { timeout: 60_000 }).toBeGreaterThan(before);
    expect(ticks).toEqual([...new Set(ticks)]);
  }

  return { services, errors, open, start, write, replace, expectWhole, expectTicksOnce };
}

test('keys, counts, sessions and ticks last while nodes of 0.9.0 are replaced under writes, and one goes back', {
  timeout: 300_000,
}, async () => {
  const released = await load(lastRelease);
  const { services, errors, write, replace, expectTicksOnce } = await servicesOf(released);
  await write(services[0]);
  for (const at of [0, 1, 2]) await replace(today, at);
  await replace(released, 0);
  await expectTicksOnce();
  expect(errors.join()).not.toContain('refuses nodes');
});

test('nodes of 0.8.0 are refused with the way out, and a full stop keeps everything', {
  timeout: 300_000,
}, async () => {
  const { services, errors, open, start, write, expectWhole, expectTicksOnce } = await servicesOf(
    await load(refusedRelease),
  );
  await write(services[0]);
  await services[0].node.leave({ permanent: false });
  const refusing = await open(today, 0);
  await expect
    .poll(() => errors.join(), { timeout: 60_000 })
    .toMatch(/n1 runs 0.8.0 or earlier.*upgrade to 0.9.0 first, or stop all nodes/);
  await write(services[1]);

  await Promise.all([refusing, services[1].node, services[2].node].map((node) => node.close()));
  await Promise.all([0, 1, 2].map(async (at) => (services[at] = await start(today, at))));
  await write(services[0]);
  for (const service of services) await expectWhole(service);
  await expectTicksOnce();
});
