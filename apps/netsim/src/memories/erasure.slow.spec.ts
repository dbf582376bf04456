/** What is erased stays erased, whatever a node that was away has, and what is stored afterwards stays. */
import { ClusterDriver } from '@engram/cluster/internal/node';
import { patched } from '@engram/cluster/internal/simulation';
import type { MemoryOperations } from '@engram/engine/internal/node';
import type { MemoryId, SpaceId } from '@engram/kernel';
import { expect, onTestFinished, test } from 'vitest';
import { MemoryCluster } from './cluster.js';
import type { EngramProcess } from './engram-process.js';

const space = 'travel' as SpaceId;

class Story extends MemoryCluster {
  static async formed(seed: number, nodes: number): Promise<Story> {
    const story = new Story({ seed, nodes, partitions: 4 });
    await story.becomes(() => story.isReady);
    await story.ask(story.running[0]!, (operations) =>
      operations.setSpacePolicy(space, { partitionPolicy: 'available' }),
    );
    await story.run(3_000);
    return story;
  }

  get primary(): EngramProcess {
    return this.holders(space).find(({ node }) => node!.replicated!.leads(node!.replicated!.partitionOf(space)))!;
  }

  ask<Result>(
    node: EngramProcess,
    request: (operations: MemoryOperations) => Result | Promise<Result>,
  ): Promise<Result> {
    return this.settle(node.request(8_000, request));
  }

  store(node: EngramProcess, id: string, content: string, ack?: 'local') {
    return this.ask(node, (operations) =>
      operations.store({ space, id: id as MemoryId, content, tags: [] }, ack && { ack }),
    );
  }

  delete(node: EngramProcess) {
    return this.ask(node, (operations) => operations.erasure.deleteSpace(space));
  }

  forgetTag(node: EngramProcess, tag: string) {
    return this.ask(node, (operations) => operations.erasure.forgetMatching(space, { tag, confirm: true }));
  }

  /** Returns another node. */
  cutOff(node: EngramProcess): EngramProcess {
    const others = this.running.filter((other) => other !== node);
    this.world.network.partition([[node.id], others.map(({ id }) => id)]);
    return others[0]!;
  }

  async becomes(condition: () => boolean): Promise<void> {
    expect(await this.run(60_000, condition)).toBe(true);
  }

  /** The contents of each replica, once the nodes have exchanged everything. */
  async healed(): Promise<readonly (readonly string[])[]> {
    this.world.network.heal();
    await this.becomes(() => this.isReady && this.running.every(({ node }) => node!.engine.status().provisional === 0));
    await this.run(12_000);
    return this.holders(space).map(({ node }) =>
      node!.engine.list(space, { limit: 1_000 }).memories.map(({ content }) => content),
    );
  }
}

const onEach = (...contents: string[]): string[][] => [contents, contents, contents];

test('a primary that was away brings back neither its diverged nor its provisional writes', async () => {
  const story = await Story.formed(1, 3);
  const away = story.primary;
  await story.store(away, 'a', 'replicated');
  const other = story.cutOff(away);
  await story.store(away, 'b', 'diverged', 'local');
  await story.run(8_000);
  expect((await story.store(away, 'c', 'provisional')).durability.reached).toBe('provisional');
  expect(await story.delete(other)).toMatchObject({ memories: 1, durability: { reached: 'quorum' } });
  await story.store(other, 'b', 'a new life');
  expect(await story.healed()).toEqual(onEach('a new life'));
  for (const { node } of story.running) expect(node!.engine.status().conflicts).toBe(0);
});

test('a primary that is cut off deletes nothing, also after it has returned', async () => {
  const story = await Story.formed(2, 3);
  const away = story.primary;
  await story.store(away, 'a', 'before');
  const other = story.cutOff(away);
  await expect(story.delete(away)).rejects.toMatchObject({ retryable: true });
  await story.run(5_000);
  await story.store(other, 'b', 'after');
  expect(await story.healed()).toEqual(onEach('before', 'after'));
});

test('a node without a replica loses the patterns of a deleted space, and its provisional writes to the new one stay', async () => {
  const story = await Story.formed(3, 5);
  const outsider = story.running.find((node) => !story.holders(space).includes(node))!;
  const drafts = Array.from({ length: 100 }, (_, at) => ({
    space,
    id: `m${at}` as MemoryId,
    content: at < 3 ? 'ferry harbour' : `filler${at}`,
    tags: [],
    whenMs: at * 86_400_000,
  }));
  await story.ask(outsider, (operations) => operations.storeBatch(drafts));
  await story.ask(outsider, (operations) => operations.patterns(space, 10));
  const knowsFerry = ({ node }: EngramProcess): boolean =>
    /ferry/i.test(JSON.stringify(node!.engine.consolidator.records.get(space) ?? ''));
  await story.becomes(() => story.running.every(knowsFerry));
  await story.delete(outsider);
  await story.becomes(() => !story.running.some(knowsFerry));

  await story.ask(outsider, (operations) => operations.setSpacePolicy(space, { partitionPolicy: 'available' }));
  await story.run(3_000);
  story.cutOff(outsider);
  await story.run(8_000);
  expect((await story.store(outsider, 'm0', 'a new life')).durability.reached).toBe('provisional');
  expect(await story.healed()).toEqual(onEach('a new life'));
});

test('forgetting by filter goes on from its cursor after a failover, and names the node that is away', async () => {
  const story = await Story.formed(4, 3);
  const away = story.primary;
  const drafts = Array.from({ length: 121 }, (_, at) => ({
    space,
    id: `m${at}` as MemoryId,
    content: `text ${at}`,
    tags: [at === 7 ? 'bob' : 'ada'],
  }));
  await story.ask(away, (operations) => operations.storeBatch(drafts));
  const step = (node: EngramProcess, cursor?: MemoryId) =>
    story.ask(node, (operations) =>
      operations.erasure.forgetMatching(space, { tag: 'ada', confirm: true, ...(cursor && { cursor }) }),
    );
  const first = await step(away);
  const other = story.cutOff(away);
  await story.run(15_000);
  const second = await step(other, first.next);
  expect([first.matched, second.matched, second.next, second.missingNodes]).toEqual([100, 20, undefined, [away.id]]);
  expect(await story.healed()).toEqual(onEach('text 7'));
});

/**
 * The primary takes a provisional write of ada, and then gives a replica with an empty disk a snapshot. A patch keeps the write
 * waiting until `resume`, which is otherwise a matter of a second.
 */
async function snapshotBesideWaitingWrite({ isInLog = false, isAppended = false } = {}) {
  // The nodes of such a seed keep a short log.
  const story = await Story.formed(106, 3);
  const { primary } = story;
  const draft = { space, id: 'waits' as MemoryId, content: 'of ada', tags: ['ada'] };
  await story.store(primary, 'other', 'stays');
  if (isInLog) await story.ask(primary, (operations) => operations.store(draft));
  const primaries = primary.node!.replicated!.primaries!;
  let appends = 0;
  const resume = patched(primaries, 'append', (append) => async (...given) => {
    if (isAppended && appends++ === 0) await append.apply(primaries, given);
    throw new Error('no response');
  });
  await story.settle(primary.node!.engine.withoutPrimary!.store(draft));
  await story.run(3_000);
  // These entries push the first ones out of the log.
  for (let filler = 0; filler < 12; filler++) {
    await story.ask(primary, (operations) => operations.setSpacePolicy(space, { partitionPolicy: 'available' }));
    await story.run(1_000);
  }
  const emptied = story.machines.find(({ id }) => id !== primary.id)!;
  emptied.restart('empty');
  const contents = () =>
    emptied.process?.node?.engine.list(space, { limit: 10 }).memories.map(({ content }) => content);
  await story.becomes(() => story.isReady && contents()?.includes('stays') === true);
  await story.run(3_000);
  expect(primary.node!.engine.status().provisional).toBe(1);
  expect(primary.node!.replicated!.core!.replicationCounters()!.snapshotsSent).toBeGreaterThan(0);
  return { story, sender: story.machines.find(({ id }) => id === primary.id)!, received: contents(), resume };
}

test('a snapshot leaves out a provisional store, so it does not outlast a forget by filter if its node loses the disk', async () => {
  const { story, sender, received } = await snapshotBesideWaitingWrite();
  sender.restart('empty');
  await story.run(3_000);
  await story.becomes(() => story.isSettled);
  expect(await story.forgetTag(story.primary, 'ada')).toMatchObject({ missingNodes: [] });
  expect([received, await story.healed()]).toEqual([['stays'], onEach('stays')]);
});

test('the receiver of a snapshot gets such a store from the log, without a repair', async () => {
  const { story, resume } = await snapshotBesideWaitingWrite();
  resume();
  expect(await story.healed()).toEqual(onEach('stays', 'of ada'));
  expect(story.running.map(({ node }) => node!.replicated!.comparisons()!.repaired)).toEqual([0, 0, 0]);
});

test.each([
  ['repeats a store of the log', { isInLog: true }],
  ['has reached the log', { isAppended: true }],
])('a snapshot has a provisional store that %s', async (_how, given) => {
  expect((await snapshotBesideWaitingWrite(given)).received).toEqual(['stays', 'of ada']);
});

test('forgetting by filter finds a store that has not reached its level, which then never appears', async () => {
  const story = await Story.formed(5, 3);
  const { primary } = story;
  const away = story.holders(space).find((node) => node !== primary)!;
  story.cutOff(away);
  const draft = { space, id: 'hidden' as MemoryId, content: 'of ada', tags: ['ada'] };
  await expect(story.ask(primary, (operations) => operations.store(draft, { ack: 'all' }))).rejects.toMatchObject({
    details: { indeterminate: true },
  });
  await story.store(primary, 'other', 'stays');
  expect(primary.node!.engine.list(space, { tag: 'ada', limit: 1 }).memories).toEqual([]);
  expect(await story.forgetTag(primary, 'ada')).toMatchObject({ matched: 1 });
  expect(await story.healed()).toEqual(onEach('stays'));
});

test.each(['checksum', 'key'])('forgetting by filter first repairs a memory whose %s is damaged', async (part) => {
  const story = await Story.formed(6, 3);
  const { primary } = story;
  const id = 'damaged' as MemoryId;
  await story.ask(primary, (operations) => operations.store({ space, id, content: 'of ada', tags: ['ada'] }));
  await story.store(primary, 'other', 'stays');
  await story.run(3_000);
  const records = story.machines.find((machine) => machine.id === primary.id)!.tables.records.get(space)!;
  if (part === 'checksum') records.set(id, { kind: 'memory', bytes: Buffer.alloc(30) });
  else {
    records.delete(id);
    expect(() => primary.node!.engine.get(space, id)).toThrow('damaged');
    await expect(primary.node!.engine.erasure.forgetMatching(space, { tag: 'ada' })).rejects.toThrow('damaged');
  }
  expect(await story.forgetTag(primary, 'ada')).toMatchObject({ matched: 1 });
  expect(await story.healed()).toEqual(onEach('stays'));
});

test('every node refuses a match until the upgrade is finalized', async () => {
  const story = await Story.formed(1, 3);
  await story.store(story.primary, 'a', 'tea');
  const inFormat3 = (map) =>
    function () {
      return { ...map.call(this), format: { number: 3, release: '0.3.0' } };
    };
  onTestFinished(patched(ClusterDriver.prototype, 'map', inFormat3));
  const match = { user: { ne: 'ada' } };
  for (const node of story.running)
    for (const request of [
      (operations) => operations.list(space, { match, limit: 1 }),
      (operations) => operations.recall({ spaces: '*', cue: { match }, limit: 1 }),
      (operations) => operations.erasure.forgetMatching(space, { match, confirm: true }),
    ])
      await expect(story.ask(node, request)).rejects.toMatchObject({ code: 'precondition_failed' });
});
