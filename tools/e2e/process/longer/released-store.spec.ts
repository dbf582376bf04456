/** Library nodes with a store go from the built release 48a8a5d9 to today's code and back, one at a time and under writes. */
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

const today = { startClusterNode, sessionStore, schedule };
const log = { info() {}, warn() {}, error: console.error };
const patient = { timeoutMs: 60_000 };

test('keys, counts, sessions and ticks last through an upgrade, a rollback and finalizing', {
  timeout: 300_000,
}, async () => {
  const released = {};
  for (const file of ['index', 'adapters/express-session', 'adapters/schedule'])
    Object.assign(
      released,
      await import(pathToFileURL(join(buildRelease('48a8a5d9'), `packages/cluster/dist/${file}.js`)).href),
    );
  const directory = mkdtempSync(join(tmpdir(), 'engram-released-store-'));
  onTestFinished(() => rmSync(directory, { recursive: true, force: true }));
  const addresses = (await freePorts(3)).map((port) => `127.0.0.1:${port}`);
  const [written, ticks] = [[], []];
  let writes = 0;

  async function start(release, at) {
    const options = { id: `n${at}`, dataDirectory: join(directory, `${at}`), listen: addresses[at], join: addresses };
    const node = await release.startClusterNode({ ...options, policies: { partitions: 6 }, log });
    onTestFinished(() => node.close());
    await node.ready();
    release.schedule(node, 'report', '* * * * * *', ({ tick }) => ticks.push(tick.getTime()));
    const sessions = release.sessionStore(node, patient);
    const [save, load] = [sessions.set, sessions.get].map((method) => promisify(method.bind(sessions)));
    return { node, save, load };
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

  async function expectWhole({ node, load }) {
    expect(await node.store().get('count', patient)).toBe(written.length);
    expect(await Promise.all(written.map((id) => node.store().get(id, patient)))).toEqual(written);
    expect(await Promise.all(written.map(async (id) => (await load(id))?.id))).toEqual(written);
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

  async function rollOut(release) {
    for (const at of services.keys()) await replace(release, at);
    const before = ticks.length;
    await expect.poll(() => ticks.length, { timeout: 60_000 }).toBeGreaterThan(before);
  }

  for (const release of [today, released]) await rollOut(release);
  await replace(today, 0);
  await expect(services[0].node.finalizeUpgrade()).rejects.toThrow('the upgrade is not complete');
  for (const at of [1, 2]) await replace(today, at);
  await expect.poll(() => services[0].node.finalizeUpgrade(), { timeout: 60_000 }).toBe(true);
  await rollOut(today);
  expect(ticks).toEqual([...new Set(ticks)]);
  await services[0].node.close();
  await expect(start(released, 0)).rejects.toMatchObject({ hint: 'Install Engram 0.5.0 or newer.' });
});
