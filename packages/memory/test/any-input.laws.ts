import { test } from 'vitest';
import { expectUnknownOptionsRefused } from '../../../tools/testing/unknown-options.js';
import * as main from '../src/index.js';
import { openMemories, openMemoryStore, parseMemoryId } from '../src/index.js';
import { defaultSpace } from '../src/node/store-contract.js';
import { inTempDirectory } from './temp-directory.js';

test('the functions of the package refuse an unknown option', () =>
  inTempDirectory((directory) =>
    expectUnknownOptionsRefused(
      main,
      {
        openMemories: (unknown) => openMemories({ directory, ...unknown }),
        openMemoryStore: (unknown) => openMemoryStore({ directory, ...unknown }),
        workerThreads: (unknown) => main.workerThreads(unknown),
      },
      ['parseMemoryId', 'parseSpaceId'],
    ),
  ));

test('the calls of memories refuse an unknown option', () =>
  inTempDirectory(async (directory) => {
    const memories = await openMemories({ directory });
    await expectUnknownOptionsRefused(memories, {
      remember: (unknown) => memories.remember('tea', unknown),
      put: (unknown) => memories.put('drink', 'tea', unknown),
      getByKey: (unknown) => memories.getByKey('drink', unknown),
      forgetByKey: (unknown) => memories.forgetByKey('drink', unknown),
      recall: (unknown) => memories.recall('tea', unknown),
      forget: (unknown) => memories.forget('a', unknown),
      get: (unknown) => memories.get('a', unknown),
      list: (unknown) => memories.list(unknown),
      patterns: (unknown) => memories.patterns(unknown),
      purge: (unknown) => memories.purge(unknown),
      close: (unknown) => memories.close(unknown),
    }).finally(() => memories.close());
  }));

test('the calls of a store refuse an unknown option', () =>
  inTempDirectory(async (directory) => {
    const store = await openMemoryStore({ directory });
    const spaces = [defaultSpace];
    const cue = { text: 'tea' };
    await expectUnknownOptionsRefused(
      store,
      {
        list: (unknown) => store.list(defaultSpace, { limit: 1, ...unknown }),
        recall: (unknown) => store.recall(spaces, cue, { limit: 1, ...unknown }),
        recallEach: (unknown) => store.recallEach(spaces, cue, { limit: 1, ...unknown }),
        recallConcurrently: (unknown) => store.recallConcurrently(spaces, cue, { limit: 1, ...unknown }, () => true),
        patterns: (unknown) => store.patterns(defaultSpace, unknown),
        patternsAsOf: (unknown) => store.patternsAsOf(defaultSpace, 0, unknown),
        refreshPatterns: (unknown) => store.refreshPatterns(unknown),
        withdraw: (unknown) => store.withdraw(defaultSpace, parseMemoryId('a'), unknown),
        removeSpace: (unknown) => store.removeSpace(defaultSpace, unknown),
        flush: (unknown) => store.flush(unknown),
        close: (unknown) => store.close(unknown),
      },
      [
        ...['checkCapacity', 'apply', 'merge', 'withDimension'],
        ...['readSnapshot', 'snapshotParts', 'fingerprints', 'read', 'lookup', 'latestVersion', 'generationOf'],
        ...['backlog', 'status', 'damaged', 'conflicts', 'conflict', 'spaces', 'space', 'storedUntil', 'expired'],
        ...['idempotencyMarkOf', 'findIdempotencyRecord', 'conflictsAsOf', 'setShortOfDisk'],
      ],
    ).finally(() => store.close());
    await expectUnknownOptionsRefused(store.purge, { run: (unknown) => store.purge.run(unknown) }, ['usage']);
  }));
