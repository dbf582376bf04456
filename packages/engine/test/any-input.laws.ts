import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { expect, onTestFinished, test } from 'vitest';
import { anyJson, anyNumber, anyText, attempt, refused } from '../../../tools/testing/test-inputs.js';
import { cases } from '../../../tools/testing/test-tier.js';
import { expectNodeEventsListen } from '../../../tools/testing/node-events.js';
import { expectUnknownOptionsRefused } from '../../../tools/testing/unknown-options.js';
import { openMemories } from '@engram/memory';
import * as main from '../src/index.js';
import { openMemoryNode } from '../src/index.js';

const log = { info() {}, warn() {}, error() {} };

/** A store of each library. Of the two nodes, one forwards each call to the other. */
const stores = {
  openMemories: async (directory: string) => [await openMemories({ directory })],
  async openMemoryNode(directory: string) {
    const open = (name: string, peers: string[]) =>
      openMemoryNode({ name, directory: join(directory, name), peers, policies: { partitions: 1 }, log });
    const a = await open('a', []);
    const nodes = [a, await open('b', [a.address])];
    await Promise.all(nodes.map((node) => node.ready()));
    return nodes;
  },
};

const anyDraft = fc.oneof(
  ...Object.entries({
    content: anyText,
    id: anyText,
    space: anyText,
    tags: fc.tuple(anyText),
    confidence: anyNumber,
    whenMs: anyNumber,
    metadata: fc.tuple(anyText, anyJson).map((entry) => Object.fromEntries([entry])),
    embedding: fc.tuple(anyNumber, fc.constant(1)).map((numbers) => Float32Array.from(numbers)),
  }).map(([field, values]) => values.map((value) => ({ [field]: value }))),
);
const marked = `\ufeff${'x'.repeat(100)}`;
const knownDrafts = [
  { content: marked },
  { content: '\ufeffa', tags: ['\ufeffa'] },
  { metadata: { [marked]: marked, inner: { list: [1] } } },
  { metadata: { ['__proto__']: { a: 1 } } },
  { embedding: Float32Array.of(1, 2) },
].flatMap((draft) => [draft, draft]);

function overwrite(value: unknown): void {
  if (typeof value !== 'object' || value === null) return;
  for (const [key, inner] of Object.entries(value)) {
    overwrite(inner);
    Reflect.set(value, key, 7);
  }
}

test.each(Object.entries(stores))(
  '%s refuses any memory or keeps it unchanged, and no other argument stops it',
  async (_, open) => {
    const directory = await mkdtemp(join(tmpdir(), 'engram-inputs-'));
    let nodes = await open(directory);
    const close = () => Promise.all(nodes.map((node) => node.close()));
    onTestFinished(async () => {
      await close();
      await rm(directory, { recursive: true, force: true });
    });
    const stored = [];
    for (const [at, draft] of [...knownDrafts, ...(await fc.sample(anyDraft, { numRuns: cases(400) }))].entries()) {
      const { content = 'A note', ...details } = structuredClone(draft);
      const storing = attempt(() => nodes[at % nodes.length].remember(content, details));
      overwrite(details);
      const memory = await storing;
      if (memory !== refused) stored.push({ id: memory.id, space: memory.space, ...draft });
    }
    for (const [at, [text, number]] of (
      await fc.sample(fc.tuple(anyText, anyNumber), { numRuns: cases(100) })
    ).entries()) {
      const node = nodes[at % nodes.length];
      const calls = [
        () => node.recall(text),
        () => node.recall('note', { space: text }),
        () => node.recall('note', { limit: number }),
        () => node.recall('note', { minConfidence: number }),
        () => node.recall({ embedding: [number, 1] }),
        () => node.get(text),
        async () => {
          const { id } = await node.put(text, 'A fact');
          expect(await node.getByKey(text)).toMatchObject({ id, metadata: { 'engram.key': text } });
          await node.forgetByKey(text);
          expect(await node.getByKey(text)).toBeUndefined();
        },
        () => node.put('fact', 'A fact', { ifVersion: text }),
        () => node.list({ tag: text }),
        () => node.list({ after: text }),
        () => node.list({ metadata: { [text]: text } }),
        () => node.list({ limit: number }),
        () => node.list({ afterMs: number }),
        // A read that its primary has not answered in time is refused as `unavailable`, with the timeout as its cause.
        () => node.list({ timeoutMs: number }).catch((error) => Promise.reject(error.cause ?? error)),
        () => node.patterns({ limit: number }),
        () => node.forget(text, { space: 'the-empty-space' }),
      ];
      for (const call of calls)
        await attempt(call, 'deadline_exceeded').catch((error) =>
          expect.soft(error, `${call} with ${JSON.stringify(text.slice(0, 20))}, ${number}`).toBeUndefined(),
        );
    }
    // JSON tells an own `__proto__` from a prototype.
    const asJson = (memory: object, like: object) => JSON.stringify(Object.keys(like).map((field) => memory?.[field]));
    for (const isRestarted of [false, true]) {
      if (isRestarted) nodes = await close().then(() => open(directory));
      for (const node of nodes)
        for (const draft of stored)
          expect.soft(asJson(await node.get(draft.id, { space: draft.space }), draft)).toBe(asJson(draft, draft));
    }
  },
);

test('a node and each of its calls refuse an unknown option', async () => {
  const directory = await mkdtemp(join(tmpdir(), 'engram-inputs-'));
  onTestFinished(() => rm(directory, { recursive: true, force: true }));
  const options = { name: 'a', directory, policies: { partitions: 1 }, log };
  await expectUnknownOptionsRefused(
    main,
    {
      openMemoryNode: [
        (unknown) => openMemoryNode({ ...options, ...unknown }),
        (unknown) => openMemoryNode({ ...options, policies: unknown }),
        (unknown) =>
          openMemoryNode({ ...options, tls: { caFile: 'ca', certFile: 'cert', keyFile: 'key', ...unknown } }),
      ],
    },
    ['Keyring'],
  );
  const node = await openMemoryNode(options);
  onTestFinished(() => node.close());
  await node.ready();
  const work = () => expect.fail();
  await expectUnknownOptionsRefused(
    node,
    {
      remember: (unknown) => node.remember('tea', unknown),
      put: (unknown) => node.put('drink', 'tea', unknown),
      getByKey: (unknown) => node.getByKey('drink', unknown),
      forgetByKey: (unknown) => node.forgetByKey('drink', unknown),
      recall: (unknown) => node.recall('tea', unknown),
      forget: (unknown) => node.forget('a', unknown),
      forgetMatching: [
        (unknown) => node.forgetMatching({ tag: 'a' }, unknown),
        (unknown) => node.forgetMatching({ tag: 'a', ...unknown }),
      ],
      deleteSpace: (unknown) => node.deleteSpace('notes', unknown),
      get: (unknown) => node.get('a', unknown),
      list: (unknown) => node.list(unknown),
      patterns: (unknown) => node.patterns(unknown),
      spaces: (unknown) => node.spaces(unknown),
      purge: (unknown) => node.purge(unknown),
      ready: (unknown) => node.ready(unknown),
      lead: (unknown) => node.lead('job', work, unknown),
      lock: (unknown) => node.lock('job', work, unknown),
      tryLock: (unknown) => node.tryLock('job', work, unknown),
      leaderOf: (unknown) => node.leaderOf('job', unknown),
      removeNode: (unknown) => node.removeNode('b', unknown),
      finalizeUpgrade: (unknown) => node.finalizeUpgrade(unknown),
      leave: (unknown) => node.leave(unknown),
      close: (unknown) => node.close(unknown),
      value: (unknown) => node.value('rate', unknown),
      on: (unknown) => node.on('failed', () => {}, unknown),
    },
    // The last three are protected members of its class.
    ['metrics', 'members', 'runClose', 'watched', 'checkOpen'],
  );
  await expectNodeEventsListen(node, 'member-changed');
});
