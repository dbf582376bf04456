import { expect, test } from 'vitest';
import { Directory, key, peers, Processes } from './processes.js';

test('a job without peers holds neither of two members whose directories have no settings', async () => {
  const world = new Processes(1, 0);
  const directories = [new Directory('a'), new Directory('b')];
  const members = directories.map((directory) => world.add({ directory, options: { peers: peers.slice(0, 2), key } }));
  await world.ready();
  for (const member of members) member.kill();
  for (const directory of directories) {
    directory.files.overwrite(`/${directory.id}/settings.json`, undefined);
    const job = world.add({ directory });
    await world.run(400);
    await expect(world.settle(job.cluster.store().get('a', { timeoutMs: 2_000 }))).rejects.toThrow('has no peers');
    expect([directory.holder, directory.starts]).toEqual([undefined, 2]);
  }
  for (const member of members) member.restart();
  await world.ready();
});
