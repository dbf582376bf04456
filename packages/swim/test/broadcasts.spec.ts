import { describe, expect, test } from 'vitest';
import { someOf } from '../../../tools/testing/test-tier.js';
import { decodeResponse, updateTopic } from '../src/core/broadcasts/update.js';
import type { SimulatedProcess } from '../src/testing/simulated-process.js';
import { broadcastTrial } from './broadcast-trial.js';
import { BroadcastWorld, type Node } from './broadcast-world.js';

const range = (length: number): string[] => Array.from({ length }, (_, index) => String(index));

async function broadcastAll(node: Node, texts: readonly string[]): Promise<void> {
  for (const text of texts) await node.broadcast('t', text);
}

describe('a broadcast', () => {
  test('takes one trip over a kept connection, which is closed when it is idle', async () => {
    const sim = await BroadcastWorld.start(3, { link: { delay: 5 } });
    await sim.node('n0').broadcast('t', 'first');
    await sim.run(100);
    await sim.node('n0').broadcast('t', 'second');
    await sim.run(6);
    expect(sim.names.map((name) => sim.texts(name))).toEqual([[], ['first', 'second'], ['first', 'second']]);
    await sim.run(32_000);
    expect(sim.node('n0').metrics()).toMatchObject({ streams: { open: 0 }, queued: { broadcasts: 0 } });
  });

  test.each([
    [3_000, ['before', 'during']],
    [40_000, ['before', 'during']],
    [90_000, ['before', undefined]],
  ])('during a cut of %i ms arrives once, or is reported as missed @slow', async (ms, expected) => {
    const sim = await BroadcastWorld.start(3);
    await sim.node('n0').broadcast('t', 'before');
    await sim.run(100);
    sim.cutOff('n2');
    await sim.run(ms / 4);
    await sim.node('n0').broadcast('t', 'during');
    await sim.run((3 * ms) / 4);
    sim.world.network.heal();
    await sim.run(30_000);
    expect(sim.texts('n2')).toEqual(expected);
  });

  test('during a cut arrives once after it, although the member was declared dead', async () => {
    const sim = await BroadcastWorld.start(2);
    sim.cutOff('n1');
    await sim.node('n0').broadcast('t', 'alive');
    await sim.run(15_000);
    expect(sim.life('n0').deathsSeen).toBe(1);
    await sim.node('n0').broadcast('t', 'dead');
    sim.world.network.heal();
    await sim.run(20_000);
    expect(sim.texts('n1')).toEqual(['alive', 'dead']);
  });

  test('reaches a member that only others can reach', async () => {
    const sim = await BroadcastWorld.start(3);
    sim.world.network.block(['n0'], ['n2']);
    await broadcastAll(sim.node('n0'), ['first', 'second']);
    await sim.run(1_100);
    expect(sim.texts('n2')).toEqual(['first', 'second']);
    sim.world.network.heal();
    await sim.run(20_000);
    expect(sim.texts('n2')).toEqual(['first', 'second']);
  });

  test.each([
    ['leave', 13_000, range(20)],
    ['crash', 13_000, range(20)],
    ['crash', 90_000, [undefined]],
  ] as const)('outlives the %s of its sender, for a member that is cut off for %i ms', async (end, ms, expected) => {
    const sim = await BroadcastWorld.start(3);
    sim.cutOff('n2');
    await sim.run(10_000);
    await broadcastAll(sim.node('n1'), range(20));
    await sim.run(100);
    void sim[end]('n1');
    await sim.run(ms - 10_000);
    sim.world.network.heal();
    await sim.run(20_000);
    expect(sim.texts('n2')).toEqual(expected);
  });

  test('is repaired by a member that joined after it, when all who heard it have left', async () => {
    const sim = await BroadcastWorld.start(3, { hasDiscovery: true });
    sim.world.network.partition([['n2'], ['n0', 'n1']]);
    await sim.node('n1').broadcast('t', 'news');
    await sim.run(100);
    sim.crash('n1');
    const newcomer = sim.add();
    sim.cutOff('n2');
    await sim.run(2_000);
    void sim.leave('n0');
    await sim.run(6_000);
    sim.world.network.heal();
    await sim.run(20_000);
    expect(sim.texts('n2')).toEqual(['news']);
    expect(sim.texts(newcomer)).toEqual([]);
  });

  test('is handed over by its only holder, which leaves just after the sender has crashed', async () => {
    const sim = await BroadcastWorld.start(3);
    await sim.node('n0').broadcast('t', 'first');
    await sim.run(50);
    sim.world.network.block(['n0'], ['n2']);
    await sim.node('n0').broadcast('t', 'last');
    await sim.run(50);
    sim.crash('n0');
    void sim.leave('n1');
    await sim.run(6_000);
    expect(sim.texts('n2')).toEqual(['first', 'last']);
  });

  test('goes down a tree in order, and around a member that has crashed', async () => {
    const sim = await BroadcastWorld.start(16, { limits: { nearest: 1 } });
    await sim.node('n0').broadcast('t', 'first');
    await sim.run(100);
    expect(sim.running.filter(({ heard }) => heard.length === 1)).toHaveLength(15);
    expect(sim.node('n0').metrics().streams.open).toBeLessThan(15);
    for (const name of ['n3', 'n4', 'n5', 'n6']) sim.crash(name, 'power');
    await broadcastAll(sim.node('n0'), range(5));
    await sim.run(7_000);
    for (const { name } of sim.running.slice(1)) expect(sim.texts(name)).toEqual(['first', ...range(5)]);
  });

  test('may be as large as a request', async () => {
    const sim = await BroadcastWorld.start(2);
    const texts = ['a', 'b'].map((letter) => letter.repeat(262_144));
    await broadcastAll(sim.node('n0'), texts);
    await sim.run(100);
    expect(sim.texts('n1').join() === texts.join()).toBe(true);
    await expect(sim.node('n0').broadcast('t', `${texts[0]}!`)).rejects.toMatchObject({ code: 'payload_too_large' });
  });

  test('that gossip cannot carry is refused while a member is known to need gossip', async () => {
    const sim = await BroadcastWorld.start(1);
    sim.add('core');
    await sim.run(1_000);
    await sim.node('n0').broadcast('t', 'small');
    await sim.run(100);
    await expect(sim.node('n0').broadcast('t', 'x'.repeat(513))).rejects.toMatchObject({
      hint: 'n1 runs the core of @engram/swim alone, and gets broadcasts only by gossip. Start it with createSwim.',
    });
  });

  test('reaches a newcomer that the sender does not know yet, but none that joins later', async () => {
    const sim = await BroadcastWorld.start(3);
    await sim.node('n2').broadcast('t', 'old');
    await sim.run(100);
    const newcomer = sim.add();
    await sim.run(1);
    expect(sim.node('n2').members.get(newcomer)).toBeUndefined();
    await sim.node('n2').broadcast('t', 'new');
    await sim.run(2_000);
    expect(sim.texts(newcomer)).toEqual(['new']);
  });

  test('is sent before a leave, also by members that leave together, and again after the next join', async () => {
    const sim = await BroadcastWorld.start(4);
    for (const name of ['n2', 'n3']) {
      await sim.node(name).broadcast('t', name);
      void sim.node(name).leave();
    }
    await sim.run(500);
    expect(sim.texts('n0').sort()).toEqual(['n2', 'n3']);
    expect(sim.node('n0').members.in('left')).toHaveLength(2);
    await sim.run(6_000);
    await sim.node('n0').broadcast('t', 'meanwhile');
    await sim.run(100);
    void sim.node('n2').join();
    await sim.run(100);
    await sim.node('n2').broadcast('t', 'back');
    await sim.run(2_000);
    expect(sim.texts('n0').slice(2)).toEqual(['back']);
    expect(sim.texts('n2')).not.toContain('meanwhile');
  });

  test('is not limited by the size of messages', async () => {
    const sim = await BroadcastWorld.start(2, { protocol: { messageBytesMax: 1 } });
    await sim.node('n0').broadcast('t', 'long');
    await sim.run(100);
    expect(sim.texts('n1')).toEqual(['long']);
  });

  test.each(
    someOf([
      [40, 16],
      [500, 256],
    ]),
  )(
    'travels to and from a member that only gossips, and reaches no member twice (%i, with a queue of %i)',
    async (count, broadcastsMax) => {
      const sim = await BroadcastWorld.start(3, { protocol: { broadcastsMax } });
      const core = sim.add('core');
      await sim.run(3_000);
      const bytes = new TextEncoder().encode('gossip');
      sim.world.node<SimulatedProcess>(core).process!.dispatch({ kind: 'broadcast', request: 1, topic: 't', bytes });
      await sim.run(2_000);
      await broadcastAll(sim.node('n0'), range(count));
      void sim.node('n0').leave();
      await sim.run(6_000);
      expect(sim.texts('n1')).toEqual(['gossip', ...range(count)]);
      expect(sim.texts(core).sort()).toEqual(range(count).sort());
    },
  );

  test('in a malformed update is not delivered', async () => {
    const sim = await BroadcastWorld.start(2);
    const answer = sim.node('n0').request('n1', Uint8Array.of(0x93, 1), { topic: updateTopic });
    await sim.run(100);
    expect([decodeResponse(await answer).result, sim.texts('n1')]).toEqual(['unreadable', []]);
  });
});

describe('a leave', () => {
  /** Whether the leave of the member has ended after this time. */
  async function leavesWithin(sim: BroadcastWorld, name: string, ms: number): Promise<boolean> {
    let hasLeft = false;
    void sim.leave(name).then(() => (hasLeft = true));
    await sim.run(ms);
    return hasLeft;
  }

  test.each(['process', 'power'] as const)('beside a crash of a %s ends within a second', async (how) => {
    const sim = await BroadcastWorld.start(3);
    sim.crash('n2', how);
    await sim.node('n1').broadcast('t', 'last');
    sim
      .node('n1')
      .send('n2', 'bye')
      .catch(() => undefined);
    expect(await leavesWithin(sim, 'n1', 1_000)).toBe(true);
    expect([sim.texts('n0'), sim.node('n0').members.get('n1')?.state]).toEqual([['last'], 'left']);
  });

  test('ends within a second if the only other member was killed', async () => {
    const sim = await BroadcastWorld.start(2);
    sim.crash('n1');
    expect(await leavesWithin(sim, 'n0', 1_000)).toBe(true);
  });

  test.each([
    ['the only other member', 2],
    ['one member, and all others leave too', 4],
  ])('after a broadcast ends within a second if a kill has hit %s', async (_, size) => {
    const sim = await BroadcastWorld.start(size);
    sim.crash('n1');
    await sim.run(50);
    await sim.node('n0').broadcast('t', 'last');
    for (const name of sim.names.slice(2)) void sim.leave(name);
    expect(await leavesWithin(sim, 'n0', 1_000)).toBe(true);
  });

  test('does not take a member behind a firewall for a killed one', async () => {
    const sim = await BroadcastWorld.start(2);
    await sim.node('n0').broadcast('t', 'first');
    await sim.run(50);
    sim.world.network.disturb('n0', 'n1', { streamRefuse: 1, streamReset: 1 });
    await sim.node('n0').broadcast('t', 'last');
    await sim.run(10);
    sim.world.network.heal();
    sim.world.network.disturb('n0', 'n1', { streamRefuse: 1 });
    void sim.leave('n0');
    await sim.run(6_000);
    expect(sim.texts('n1')).toEqual(['first', 'last']);
  });

  describe('after a burst that a newcomer skips', () => {
    const burst = range(20).map((text) => text.padStart(20_000, '0'));
    const numbers = (sim: BroadcastWorld) => sim.texts('n2').map((text) => text && String(Number(text)));

    /** The member n2 is cut off. A newcomer takes the place of each of these. */
    async function replace(sim: BroadcastWorld, names: readonly string[]): Promise<void> {
      for (const name of names) {
        sim.add();
        sim.cutOff('n2');
        await sim.run(1_000);
        expect(await leavesWithin(sim, name, 1_000)).toBe(true);
      }
    }

    test.each([
      ['silent', 500],
      ['declared dead', 15_000],
    ])('loses nothing in two reloads, for a member that is %s', async (_, ms) => {
      const sim = await BroadcastWorld.start(3, { hasDiscovery: true });
      sim.cutOff('n2');
      await broadcastAll(sim.node('n0'), burst);
      await sim.run(ms);
      await replace(sim, ['n0', 'n1', 'n3', 'n4']);
      sim.world.network.heal();
      await sim.run(20_000);
      expect(numbers(sim)).toEqual(range(20));
      expect(sim.texts('n6')).toEqual([]);
    });

    test('gives the newcomer only what the silent member has not confirmed', async () => {
      const sim = await BroadcastWorld.start(3, { hasDiscovery: true });
      await broadcastAll(sim.node('n0'), burst);
      await sim.run(2_000);
      sim.cutOff('n2');
      await sim.node('n0').broadcast('t', '20');
      await replace(sim, ['n1', 'n0']);
      for (const name of ['n3', 'n4']) expect(sim.node(name).metrics().streams.bytesIn).toBeLessThan(150_000);
      sim.world.network.heal();
      await sim.run(20_000);
      expect(numbers(sim)).toEqual(range(21));
    });

    test('reports the gap, and sends the rest, if those who had the burst have crashed', async () => {
      const sim = await BroadcastWorld.start(3, { hasDiscovery: true });
      sim.cutOff('n2');
      await broadcastAll(sim.node('n0'), burst);
      await sim.run(500);
      const newcomer = sim.add();
      sim.cutOff('n2');
      await sim.run(1_000);
      for (const name of ['n0', 'n1']) sim.crash(name);
      sim.world.network.heal();
      await sim.run(20_000);
      expect(await leavesWithin(sim, newcomer, 1_000)).toBe(true);
      expect(numbers(sim)).toEqual([undefined, '17', '18', '19']);
    });
  });

  test('leaves a stalled member to one that stays', async () => {
    const sim = await BroadcastWorld.start(3);
    sim.world.node('n2').pause(3_000);
    await sim.node('n1').broadcast('t', 'last');
    expect(await leavesWithin(sim, 'n1', 1_000)).toBe(true);
    await sim.run(5_000);
    expect(sim.texts('n2')).toEqual(['last']);
  });

  test('waits for a stalled member if all others leave too', async () => {
    const sim = await BroadcastWorld.start(3);
    sim.world.node('n2').pause(2_000);
    for (const name of ['n0', 'n1']) {
      await sim.node(name).broadcast('t', name);
      void sim.leave(name);
    }
    await sim.run(5_000);
    expect(sim.texts('n2').sort()).toEqual(['n0', 'n1']);
  });

  test('is not prolonged by further broadcasts, and each one that it accepts arrives', async () => {
    const sim = await BroadcastWorld.start(2, { link: { delay: 5 } });
    const node = sim.node('n0');
    const accepted: string[] = [];
    const refusals = new Set<string>();
    const broadcast = (text: string) =>
      node.broadcast('t', text).then(
        () => accepted.push(text),
        (error: Error) => refusals.add(error.message),
      );
    await broadcast('first');
    for (const text of range(500)) sim.world.at(sim.world.nowMs + Number(text), () => void broadcast(text));
    expect(await leavesWithin(sim, 'n0', 400)).toBe(true);
    expect(sim.texts('n1')).toEqual(accepted);
    expect([...refusals]).toEqual([
      'the node is leaving; join before broadcasting again',
      'the node has left; join before broadcasting again',
    ]);
  });
});

describe('a newcomer', () => {
  const burst = range(20).map((text) => text.padStart(50_000, '0'));

  test.each([1, 2])('does not download what was sent before its join to a cluster of %i', async (size) => {
    const sim = await BroadcastWorld.start(size);
    // Until its seeds have failed, the first node cannot know that it is alone.
    while (sim.life('n0').joinOutcome === undefined) await sim.run(1_000);
    await broadcastAll(sim.node('n0'), burst);
    await sim.run(100);
    const newcomer = sim.add();
    await sim.run(100);
    await sim.node('n0').broadcast('t', 'new');
    await sim.run(3_000);
    expect(sim.texts(newcomer)).toEqual(['new']);
    expect(sim.node(newcomer).metrics().streams.bytesIn).toBeLessThan(150_000);
  });

  test('gets what only its sender has, and repairs an older member after the crash of that sender', async () => {
    const sim = await BroadcastWorld.start(2);
    sim.cutOff('n1');
    await broadcastAll(sim.node('n0'), burst);
    await sim.run(100);
    const newcomer = sim.add();
    sim.cutOff('n1');
    await sim.run(100);
    await sim.node('n0').broadcast('t', 'new');
    await sim.run(100);
    sim.crash('n0');
    sim.world.network.heal();
    await sim.run(5_000);
    expect(sim.texts(newcomer)).toEqual(['new']);
    expect(sim.texts('n1').map((text) => text?.slice(-3))).toEqual([...burst, 'new'].map((text) => text.slice(-3)));
  });

  test.each([
    ['gets it from an older member', ['n1'], burst.length],
    ['is told, if no older member is left', ['n0', 'n1'], 0],
  ])('lacks what a member has missed, which %s @slow', async (_, crashing, count) => {
    const sim = await BroadcastWorld.start(3, { hasDiscovery: true });
    sim.cutOff('n2');
    await broadcastAll(sim.node('n1'), burst);
    await sim.run(500);
    for (let added = 0; added < 6; added++) sim.add();
    sim.cutOff('n2');
    await sim.run(3_000);
    for (const name of crashing) sim.crash(name);
    sim.world.network.heal();
    await sim.run(65_000);
    const texts = sim.texts('n2');
    expect(texts.includes(undefined)).toBe(count === 0);
    if (count > 0) expect(texts.map(Number)).toEqual(burst.map(Number));
  });
});

describe('a flood', () => {
  /** Each of these broadcasts counts as 257 bytes or a few more. */
  const aheadMax = 16;
  const limits = { aheadBytesMax: 257 * aheadMax, keptBytesMax: 257 * 100 };

  test('of a process that is alone never waits', async () => {
    const sim = await BroadcastWorld.start(1, { limits });
    const sent = Promise.all(range(2 * aheadMax + 1).map((text) => sim.node('n0').broadcast('t', text)));
    await sim.run(1);
    expect(await sent).toHaveLength(2 * aheadMax + 1);
  });

  test('does not wait for a stalled member, which is told what did not fit into memory', async () => {
    const sim = await BroadcastWorld.start(3, { limits });
    const texts = range(200);
    sim.world.node('n2').pause(2_000);
    void broadcastAll(sim.node('n0'), texts);
    await sim.run(500);
    expect(sim.texts('n1')).toEqual(texts);
    await sim.run(3_000);
    const late = sim.texts('n2').slice(sim.texts('n2').indexOf(undefined) + 1);
    expect(late).toEqual(texts.slice(-late.length));
    expect(late.length).toBeLessThan(100);
  });

  test.each([
    ['leaves', 'unavailable'],
    ['is superseded', 'shutting_down'],
  ])('stops waiting when its node %s, and so does a request', async (end, ofRequest) => {
    const protocol = { suspicionMult: 100, leaveTimeoutMs: 1_000 };
    const sim = await BroadcastWorld.start(2, { protocol, limits });
    const node = sim.node('n0');
    sim.cutOff('n1');
    const codes: Record<string, string> = {};
    for (const _ of range(aheadMax + 1)) node.broadcast('t', '').catch(({ code }) => (codes.broadcast = code));
    node.handle(() => new Promise(() => undefined));
    node.request('n0', '', { timeoutMs: 60_000 }).catch(({ code }) => (codes.request = code));
    if (end === 'leaves') void node.leave();
    else sim.addNamesake('n0');
    await sim.run(4_000);
    expect(codes).toEqual({ broadcast: 'shutting_down', request: ofRequest });
  });

  test('waits while no member keeps up, within limits of number and time, until its signal or the end of the node @slow', async () => {
    const sim = await BroadcastWorld.start(2, { protocol: { suspicionMult: 100 }, limits });
    const node = sim.node('n0');
    const stop = new AbortController();
    sim.cutOff('n1');
    const outcomes = range(aheadMax + 4_096 + 1).map((_, index) =>
      node.broadcast('t', '', index === aheadMax ? { signal: stop.signal } : {}).catch((error: unknown) => error),
    );
    stop.abort('enough');
    expect(await Promise.all(outcomes.slice(aheadMax - 1, aheadMax + 1))).toEqual([undefined, 'enough']);
    expect(await outcomes.at(-1)).toMatchObject({ message: '4096 broadcasts are waiting already' });
    await sim.run(59_000);
    const last = node.broadcast('t', '').catch((error: unknown) => error);
    await sim.run(1_000.5);
    expect(await outcomes[aheadMax + 1]).toMatchObject({ message: 'earlier broadcasts left no room within 60000 ms' });
    void node.close();
    expect(await last).toMatchObject({ code: 'shutting_down' });
  });
});

test('under faults, broadcasts arrive once and in order, and the run replays from its seed @slow', async () => {
  const result = await broadcastTrial(20);
  expect(result.violations).toEqual([]);
  expect(result.deliveries).toBeGreaterThan(100);
  expect(await broadcastTrial(20)).toEqual(result);
});
