import { nextVersion, slotOfKey, versionZero } from '@engram/memory/internal/node';
import { expect, test } from 'vitest';
import { erasedWrite } from '../erasure/erased-writes.js';
import { withImpliedForgets } from './keyed-writes.js';

const [space, slot] = ['notes', slotOfKey('city')];
const first = nextVersion(slot, undefined, 1, 1n);
const second = nextVersion(slot, first, 1, 2n);
const storing = (id: string) => ({ kind: 'store', memory: { space, id } }) as never;
const forgetting = (id: string) => ({ kind: 'forget', space, id, atMs: 0 });

test('a later version implies the forget of the one before, and other entries stay as they are', () => {
  const entries = [undefined, ...['tea', first, second, first].map(storing)].map((operation) => ({ operation }));
  expect(
    withImpliedForgets(
      entries as never,
      () => undefined,
      () => {},
    ),
  ).toEqual(entries.toSpliced(3, 0, { operation: forgetting(first) as never }));
});

test('a version that arrives after its successor leaves neither its text nor a tombstone for itself', () => {
  const arriving = (id: string, latest?: string) =>
    erasedWrite(storing(id), {
      deletedSpaces: new Map(),
      latestVersion: () => latest,
      lookup: () => ({ kind: 'absent' }),
      versionTombstones: new Set(),
    } as never);
  expect(arriving(first, second)).toEqual({ operation: forgetting(versionZero(slot)) });
  expect([arriving(second, first), arriving(first, first), arriving(first)]).toEqual([undefined, undefined, undefined]);
});
