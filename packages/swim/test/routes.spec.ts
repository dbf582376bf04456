import { rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import { describe, expect, test } from 'vitest';
import { someOf } from '../../../tools/testing/test-tier.js';
import { RouteWorld } from './route-world.js';

const faults: Record<string, (sim: RouteWorld) => void> = {
  'refuses connections': ({ world }) => world.network.disturb('*', 'n2', { streamRefuse: 1 }),
  'drops connections in silence': ({ world }) => world.network.disturb('*', 'n2', { streamHang: 1 }),
  'has no link to the caller': (sim) => sim.cutLink('n0', 'n2'),
  'cannot hear the caller': ({ world }) => world.network.block(['n0'], ['n2']),
  'cannot be heard by the caller': ({ world }) => world.network.block(['n2'], ['n0']),
  'refuses connections, like the caller': ({ world }) => {
    for (const name of ['n0', 'n2']) world.network.disturb('*', name, { streamRefuse: 1 });
  },
};

const openStreams = (sim: RouteWorld, name: string): number => sim.node(name).metrics().streams.open;

describe.each(someOf(Object.keys(faults)))('a member that %s', (fault) => {
  test('gets the first request and the first message once, from their sender', async () => {
    const sim = await RouteWorld.start(3);
    faults[fault](sim);
    expect(await sim.outcome(sim.node('n0').send('n2', 'note'))).toBe('undefined');
    expect(await sim.ask('n0', 'n2', 900)).toBe('n2');
    await sim.run(6_000);
    expect(sim.received).toEqual(['n0 > n2: note', 'n0 > n2: hello']);
  });
});

test.each(['refuses connections', 'has no link to the caller'])(
  'large metadata arrives from a member that %s',
  async (fault) => {
    const sim = await RouteWorld.start(3);
    faults[fault](sim);
    await sim.node('n2').setMetadata(Buffer.from('x'.repeat(1_000)));
    await sim.run(8_000);
    expect(String(sim.node('n0').members.get('n2').metadata)).toBe('x'.repeat(1_000));
  },
);

test('a member whose UDP is blocked is seen to leave', async () => {
  const sim = await RouteWorld.start(3);
  sim.blockUdp('n2');
  await sim.outcome(sim.node('n2').leave());
  expect(sim.node('n0').members.get('n2').state).toBe('left');
});

test('requests that are too short for the search of a detour still cause it', async () => {
  const sim = await RouteWorld.start(3);
  sim.cutLink('n0', 'n2');
  for (let count = 0; count < 7; count++) await sim.ask('n0', 'n2', 100);
  expect(await sim.ask('n0', 'n2', 100)).toBe('n2');
});

test.each([
  ['refuse', { streamRefuse: 1 }],
  ['do not reach', { blocked: true }],
])('a request finds the one relay among seven, although the others %s the caller', async (_, link) => {
  const sim = await RouteWorld.start(9);
  for (const name of ['n2', 'n3', 'n4', 'n5', 'n6', 'n7', 'n8']) {
    sim.world.network.disturb('n0', name, link);
    sim.world.network.disturb(name, 'n0', link);
  }
  expect(await sim.ask('n0', 'n2', 3_000)).toBe('n2');
});

test('two members need no third one if one of them can dial', async () => {
  const sim = await RouteWorld.start(2);
  sim.world.network.disturb('*', 'n1', { streamRefuse: 1 });
  expect(await sim.ask('n0', 'n1', 50)).toBe('n1');
});

test('a message arrives although its sender leaves without waiting for it', async () => {
  const sim = await RouteWorld.start(2);
  sim.world.network.disturb('*', 'n1', { streamHang: 1 });
  const sent = sim.node('n0').send('n1', 'bye');
  await sim.outcome(Promise.all([sent, sim.node('n0').leave()]));
  expect(sim.received).toEqual(['n0 > n1: bye']);
});

test('a rare message leaves no connection open', async () => {
  const sim = await RouteWorld.start(2);
  await sim.outcome(sim.node('n0').send('n1', 'note'));
  await sim.run(100);
  expect(openStreams(sim, 'n0')).toBe(0);
});

test('once a member has crashed, requests to it fail at once, and it is not left out before it is dead', async () => {
  const sim = await RouteWorld.start(3);
  const changes = [];
  sim.node('n0').on('change', ({ type }) => changes.push(type));
  await sim.ask('n0', 'n2');
  sim.world.node('n2').kill();
  await sim.run(10);
  expect(await sim.ask('n0', 'n2', 20)).toMatchObject({ code: 'unavailable', details: { mayHaveRun: false } });
  await sim.run(15_000);
  expect(changes).toEqual(['suspect', 'dead']);
});

describe('a relayed request', () => {
  async function relayed(members = 3) {
    const sim = await RouteWorld.start(members);
    sim.cutLink('n0', 'n2');
    await sim.ask('n0', 'n2');
    await sim.run(100);
    return sim;
  }

  test('aborts the signal of its handler', async () => {
    const sim = await relayed();
    const signals = [];
    sim.node('n2').handle((_, { signal }) => new Promise(() => signals.push(signal)), { topic: 'never' });
    const stop = new AbortController();
    sim
      .node('n0')
      .request('n2', '', { topic: 'never', signal: stop.signal })
      .catch(() => {});
    await sim.run(100);
    stop.abort();
    await sim.run(100);
    expect(signals.map(({ aborted }) => aborted)).toEqual([true]);
  });

  test('may have run if its relay crashes, and the next one takes another relay', async () => {
    const sim = await relayed(4);
    const relay = ['n1', 'n3'].find((name) => openStreams(sim, name) === 2);
    const slow = sim.node('n0').request('n2', '1000', { topic: 'slow' });
    sim.world.at(sim.world.nowMs + 100, () => sim.world.node(relay).kill());
    expect(await sim.outcome(slow)).toMatchObject({ code: 'unavailable', details: { mayHaveRun: true } });
    expect(await sim.ask('n0', 'n2')).toBe('n2');
  });

  test('times out while its relay is blocked, and the next one takes the link that is back', async () => {
    const sim = await relayed();
    sim.world.network.heal();
    sim.world.node('n1').pause(6_000);
    expect(await sim.ask('n0', 'n2', 1_001)).toMatchObject({ code: 'deadline_exceeded' });
    expect(await sim.ask('n0', 'n2', 100)).toBe('n2');
  });

  test('ends on its relay, while later ones go directly again after the link is back', async () => {
    const sim = await relayed();
    const slow = sim.node('n0').request('n2', '15000', { topic: 'slow', timeoutMs: 20_000 });
    sim.world.network.heal();
    expect(await sim.outcome(slow)).toBe('n2');
    await sim.run(100);
    expect(openStreams(sim, 'n1')).toBe(0);
    expect(await sim.ask('n0', 'n2', 20)).toBe('n2');
  });
});

test('when a link goes down under a kept connection, only the requests of the first second are lost', async () => {
  const sim = await RouteWorld.start(3);
  await sim.ask('n0', 'n2');
  sim.cutLink('n0', 'n2');
  expect(await sim.ask('n0', 'n2', 1_001)).toMatchObject({ code: 'deadline_exceeded', details: { mayHaveRun: true } });
  expect(await sim.ask('n0', 'n2', 900)).toBe('n2');
});

test('requests to a member that pauses keep their order, and none fails', async () => {
  const sim = await RouteWorld.start(3);
  await sim.ask('n0', 'n2');
  sim.received.length = 0;
  sim.world.node('n2').pause(3_000);
  const numbers = [0, 1, 2, 3, 4, 5, 6, 7];
  const answers = [];
  for (const number of numbers) {
    answers.push(sim.node('n0').request('n2', `${number}`));
    await sim.run(400);
  }
  expect(await sim.outcome(Promise.all(answers))).toBe(String(numbers.map(() => 'n2')));
  expect(sim.received).toEqual(numbers.map((number) => `n0 > n2: ${number}`));
});

describe('a running member that no route reaches', () => {
  test('is left out after a failed request, and taken back when a route works', async () => {
    const sim = await RouteWorld.start(3);
    const changes = [];
    const { version } = sim.node('n0').members;
    sim.node('n0').on('change', (change) => changes.push(change));
    sim.blockTcp('n2');
    expect(await sim.ask('n0', 'n2', 10_000)).toMatchObject({ code: 'unavailable', details: { mayHaveRun: false } });
    await sim.run(4_000);
    expect(sim.reachable('n0')).toEqual(['n0', 'n1']);
    sim.world.network.heal();
    await sim.run(6_000);
    expect(sim.reachable('n0')).toEqual(['n0', 'n1', 'n2']);
    expect(changes).toMatchObject([
      { type: 'updated', version: version + 1, member: { name: 'n2', state: 'alive', unreachable: true } },
      { type: 'updated', version: version + 2, member: sim.node('n0').members.get('n2') },
    ]);
  });

  test('is left out in an idle cluster too, and fails a query at once', async () => {
    const sim = await RouteWorld.start(3);
    sim.blockTcp('n2');
    await sim.run(60_000);
    const query = sim.node('n0').query('', { timeoutMs: 50 });
    await sim.outcome(query);
    const { answers, failed } = await query;
    expect([sim.reachable('n0'), [...answers.keys()], [...failed.keys()]]).toEqual([
      ['n0', 'n1'],
      ['n0', 'n1'],
      ['n2'],
    ]);
    expect(failed.get('n2')).toMatchObject({ code: 'unavailable', details: { member: 'n2', mayHaveRun: false } });
    const others = sim.node('n0').query('', { filter: ({ name }) => name !== 'n2' });
    expect(await sim.outcome(others.then((result) => result.failed.size))).toBe('0');
  });

  test('stays out although this node keeps declaring it dead, and the others keep reviving it @slow', async () => {
    const sim = await RouteWorld.start(4, 1, 'fast');
    sim.blockUdp('n2');
    sim.blockTcp('n0');
    await sim.ask('n0', 'n2');
    await sim.run(30_000);
    const revived = [];
    sim.node('n0').on('joined', ({ member }) => member.name === 'n2' && revived.push(member.unreachable));
    await sim.run(20_000);
    expect(new Set(revived)).toEqual(new Set([true]));
  });

  test('is reachable again when it restarts', async () => {
    const sim = await RouteWorld.start(3);
    sim.blockTcp('n2');
    await sim.ask('n0', 'n2');
    await sim.run(7_000);
    sim.world.node('n2').kill();
    sim.world.network.heal();
    sim.world.node('n2').restart();
    await sim.run(1_000);
    expect(sim.reachable('n0')).toEqual(['n0', 'n1', 'n2']);
  });
});

describe('the warning', () => {
  const told = ({ warnings }: RouteWorld): string[] =>
    warnings.map(({ at, protocols, port }) => `${at} ${protocols} ${port}`).sort();

  test.each<[string, (sim: RouteWorld) => void, string[]]>([
    ['a closed TCP port', faults['refuses connections'], ['n0 TCP 7946', 'n1 TCP 7946']],
    ['blocked TCP', (sim) => sim.blockTcp('n2'), ['n0 TCP 7946', 'n1 TCP 7946', 'n2 TCP 7946']],
    ['blocked UDP', (sim) => sim.blockUdp('n2'), ['n0 UDP 7946', 'n1 UDP 7946', 'n2 UDP 7946']],
    ['a link that is down', (sim) => sim.cutLink('n0', 'n2'), ['n0 TCP,UDP 7946', 'n2 TCP,UDP 7946']],
  ])('of %s comes once from each node that is affected', async (_, fault, expected) => {
    const sim = await RouteWorld.start(3);
    fault(sim);
    await sim.run(120_000);
    expect(told(sim)).toEqual(expected);
  });

  test('of a wrong advertised address comes although that member keeps dying and coming back @slow', async () => {
    const sim = await RouteWorld.start(2);
    await sim.add(undefined, { advertise: '10.9.9.9:8000' });
    await sim.run(60_000);
    expect(told(sim)).toEqual(['n0 TCP,UDP 8000', 'n1 TCP,UDP 8000']);
    expect(sim.warnings[0].message).toContain('check the option advertise of n2');
  });

  test.each<[string, (sim: RouteWorld) => void]>([
    ['loss', ({ world }) => world.network.disturb('*', '*', { loss: 0.3, streamRefuse: 0.2 })],
    ['a pause', ({ world }) => world.node('n2').pause(20_000)],
    ['a crash', ({ world }) => world.node('n2').kill('power')],
    ['a partition', ({ world }) => world.network.partition([['n0', 'n1'], ['n2']])],
  ])('does not come for %s', async (_, fault) => {
    const sim = await RouteWorld.start(3);
    fault(sim);
    await sim.ask('n0', 'n2');
    await sim.run(30_000);
    sim.world.network.heal();
    await sim.run(20_000);
    expect(told(sim)).toEqual([]);
  });

  test('does not come while a member is too busy to answer its connections, but once it has time', async () => {
    const sim = await RouteWorld.start(3);
    sim.world.network.disturb('*', 'n2', { streamHang: 1 });
    for (let turn = 0; turn < 40; turn++) {
      sim.world.node('n2').pause(1_500);
      await sim.run(1_510);
    }
    expect(told(sim)).toEqual([]);
    await sim.run(60_000);
    expect(told(sim)).toEqual(['n0 TCP 7946', 'n1 TCP 7946']);
  });
});

test('a node that receives no packets stops listing members that have crashed, before its failure detector does', async () => {
  const sim = await RouteWorld.start(6);
  setFirewall(sim.world, rulesOf({ kind: 'deaf', node: 'n0' }));
  const crashed = ['n1', 'n2', 'n3', 'n4', 'n5'];
  for (const name of crashed) sim.kill(name);
  for (const name of crashed)
    void sim
      .node('n0')
      .request(name, '')
      .catch(() => undefined);
  await sim.run(20_000);
  expect(sim.reachable('n0')).toEqual(['n0']);
  expect(sim.node('n0').members.all.filter(({ unreachable }) => unreachable)).not.toEqual([]);
});

test('a node that receives no packets learns of a restart from its first call', async () => {
  const sim = await RouteWorld.start(3);
  setFirewall(sim.world, rulesOf({ kind: 'deaf', node: 'n0' }));
  sim.restart('n1');
  await sim.run(1_000);
  expect(await sim.ask('n0', 'n1', 900)).toMatchObject({ message: 'another process has taken the place of n1' });
  await sim.run(100);
  expect(await sim.ask('n0', 'n1', 900)).toBe('n1');
});
