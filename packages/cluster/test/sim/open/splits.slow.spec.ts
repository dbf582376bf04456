/** Slips that would leave two clusters, or two eras, behind one list of peers. */
import { expect, test } from 'vitest';
import { commands } from '../../../src/open/command/commands.js';
import { recordedLog } from '../../stand-ins.js';
import { Directory, key, peers, Processes, type Process } from './processes.js';

class Story extends Processes {
  async client(list = peers): Promise<Process> {
    const client = this.add({ options: { peers: list, key } });
    await this.run(400);
    return client;
  }

  async restart(node: Process, options: object, disk?: 'empty'): Promise<void> {
    node.role = { ...node.role, options };
    node.restart(disk);
    await this.run(1_000);
  }

  /** The value, or the message of the error. */
  read({ cluster }: Process): Promise<unknown> {
    return this.settle(cluster.store().get('key', { timeoutMs: 15_000 })).catch(({ message }) => message);
  }

  write({ cluster }: Process, value: string): Promise<unknown> {
    return this.settle(cluster.store().set('key', value, { timeoutMs: 15_000 }));
  }

  async command(name: string, list = peers): Promise<[unknown, string]> {
    const [operator, lines] = [await this.client(list), []];
    const invocation = {
      client: operator.cluster,
      operands: [],
      flags: { yes: true },
      print: (line) => void lines.push(line),
    };
    const result = await this.settle(commands[name].run(invocation), 200_000).finally(() => operator.kill());
    return [result, lines.join('\n')];
  }

  cut(one: Process, others: readonly Process[]): void {
    this.world.network.partition([[one.id], others.map(({ id }) => id)]);
  }
}

async function threeNodes() {
  const world = new Story(1, 0);
  const nodes = world.addNodes();
  await world.ready();
  await world.write(nodes[0], 'ours');
  return { world, nodes };
}

test('three directories that began without peers serve nothing, until two are emptied', async () => {
  const world = new Story(1, 0);
  const nodes = [...'abc'].map((id) => world.add({ directory: new Directory(id) }));
  await world.ready();
  for (const node of nodes) await world.write(node, node.id);
  for (const node of nodes) node.kill();
  const log = recordedLog();
  for (const node of nodes) await world.restart(node, { peers, key, log });
  const client = await world.client();
  for (const each of [...nodes, client]) expect(await world.read(each)).toMatch(/only 1 of the 3 nodes.*dump.*discard/);
  await expect(world.settle(nodes[0].cluster.ready(), 5_000)).rejects.toThrow('not settled');
  expect(await world.settle(client.cluster.health())).toMatchObject({ hasMajority: false });
  expect(await world.command('status')).toEqual([false, expect.stringContaining('belongs to another cluster')]);
  expect(JSON.stringify(log.lines)).toContain('this node waits for a majority of its peers');

  for (const node of nodes.slice(1)) node.restart('empty');
  await world.run(1_000);
  for (const each of [...nodes, client]) expect(await world.read(each)).toBe(nodes[0].id);
});

test('a new disk that a script has opened without peers serves nothing, and keeps its keys', async () => {
  const { world, nodes } = await threeNodes();
  await world.restart(nodes[0], {}, 'empty');
  await world.write(nodes[0], 'stray');
  await world.restart(nodes[0], { peers, key });
  expect(await world.read(nodes[0])).toContain('another cluster runs');
  for (const list of [peers, peers.toReversed(), peers.slice(0, 2)])
    expect(await world.read(await world.client(list))).toBe('ours');
  expect(await world.command('status')).toEqual([false, expect.stringMatching(/takes writes.*another cluster/s)]);

  await world.restart(nodes[0], {});
  expect(await world.read(nodes[0])).toBe('stray');
});

test('a client refuses two clusters that both serve, for as long as both run', async () => {
  const world = new Story(1, 0);
  const [a, b] = [0, 1].map((at) =>
    world.add({ directory: new Directory('ab'[at]), options: { peers: peers[at], key } }),
  );
  await world.ready();
  await world.write(a, 'ours');
  const client = await world.client(peers.slice(0, 2));
  for (const pauseMs of [0, 59_000, 1_000, 90_000]) {
    await world.run(pauseMs);
    expect(await world.read(client)).toContain('2 different clusters');
  }
  await expect(world.command('dump')).rejects.toThrow('2 different clusters');
  b.kill('power');
  await world.read(client);
  await world.run(10_000);
  expect(await world.read(client)).toBe('ours');
});

test('recover gives up no node that it reaches, whichever node it is pointed at', async () => {
  const { world, nodes } = await threeNodes();
  world.cut(nodes[0], nodes.slice(1));
  await world.run(30_000);
  for (const list of [peers, peers.slice(0, 1)]) {
    expect(await world.command('recover', list)).toEqual([undefined, expect.stringContaining('nothing needs')]);
    expect(await world.command('status', list)).toEqual([
      true,
      expect.stringMatching(/takes writes.*Node a .*no majority/s),
    ]);
  }
  nodes[2].kill();
  await world.run(30_000);
  await expect(world.command('recover')).rejects.toThrow('running, but cut off');
});

test.each([true, false])(
  'lost nodes take no write of a client while the survivor restarts (they have met it: %s)',
  async (haveMet) => {
    const {
      world,
      nodes: [survivor, ...lost],
    } = await threeNodes();
    for (const node of lost) node.kill();
    await world.command('recover');
    const client = await world.client();
    await world.write(client, 'recovered');
    if (haveMet) {
      for (const node of lost) node.restart();
      await world.run(20_000);
    }
    survivor.kill();
    for (const node of lost) node.restart();
    await world.run(15_000);
    await expect(world.write(client, 'lost')).rejects.toThrow(haveMet ? 'No node' : 'missed a recovery');
    if (haveMet) expect(await world.read(lost[0])).toContain('recovered without it');

    survivor.restart();
    expect(await world.read(client)).toBe('recovered');
    for (const node of lost) node.restart('empty');
    await world.run(1_000);
    expect(await world.read(lost[0])).toBe('recovered');
  },
);
