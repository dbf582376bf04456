import { expect, test } from 'vitest';
import { smallLayOut as tuning } from '../short-log.js';
import { Directory, key, peers, Processes } from './processes.js';

async function started(...options) {
  const [world, directory] = [new Processes(1, 0), new Directory('a')];
  const processes = options.map((each) => world.add({ directory, tuning, options: { partitions: 1, ...each } }));
  await world.ready();
  const next = ({ cluster }, timeoutMs) =>
    cluster
      .store()
      .increment('invoice', 1, { timeoutMs })
      .catch(({ message }) => message);
  await world.settle(next(processes[0]));
  return { world, directory, processes, next };
}

test('a removed directory takes no write, ends its locks at once, and gets a node only from a new process', async () => {
  const warnings: string[] = [];
  const log = { info() {}, error() {}, warn: (_, message) => warnings.push(message) };
  const { world, directory, processes, next } = await started({ log }, {});
  const [holder, other] = processes;
  let isAborted = false;
  const work = ({ signal }) =>
    new Promise((resolve) => signal.addEventListener('abort', () => resolve((isAborted = true))));
  other.cluster.lock('mail', work).catch(() => undefined);
  await world.run(200);

  directory.remove();
  const write = next(holder);
  await world.run(200);
  expect(isAborted).toBe(true);
  for (const call of [write, next(other)]) expect(await world.settle(call)).toContain('removed or replaced');
  expect([...directory.files.contents()]).toEqual([]);
  expect(warnings.join()).not.toContain('the log keeps every entry');

  holder.restart();
  await world.run(1_000);
  expect([await world.settle(next(holder)), await world.settle(next(other))]).toEqual([1, 2]);
});

test('a call outlasts a failure of the only node, and counts once', async () => {
  const { world, directory, processes, next } = await started({});
  directory.files.fails = true;
  const write = next(processes[0]);
  await world.run(200);
  expect(directory.holder).toBeUndefined();
  await world.run(1_000);
  directory.files.fails = false;
  expect(await world.settle(write)).toBe(2);
});

test('a job without peers waits for the node of a member', async () => {
  const { world, directory, processes, next } = await started({ peers: peers[0], key }, {});
  const [member, job] = processes;
  member.kill();
  expect(await world.settle(next(job, 300))).toContain('this process has no peers');
  expect(directory.starts).toBe(1);
  member.restart();
  expect(await world.settle(next(job))).toBe(2);
});

test.each([undefined, '{"partiti'])(
  'with the settings %s, a visitor with other partitions leaves the store usable',
  async (text) => {
    const { world, directory, processes, next } = await started({});
    const [service] = processes;
    service.kill();
    directory.files.overwrite('/a/settings.json', text && Buffer.from(text));
    const visitor = world.add({ directory, tuning, options: { partitions: 2 } });
    await world.run(400);
    expect(await world.settle(next(visitor))).toContain('must be 1');
    service.restart();
    await world.run(400);
    expect(await world.settle(next(service))).toBe(2);
  },
);
