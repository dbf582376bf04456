import { setImmediate as nextTurn } from 'node:timers/promises';
import { EngramError, ManualClock, parseMemoryId, parseSpaceId } from '@engram/kernel';
import { beforeEach, describe, expect, test } from 'vitest';
import { Committer } from './committer.js';
import type { Overlay } from './overlay.js';
import { resolveStoreOptions, type StoreStatus } from '../store-options.js';

const space = parseSpaceId('travel');
const full = new EngramError('disk_full', 'the disk is full');
const broken = new EngramError('internal', 'the disk is broken');

let clock: ManualClock;
beforeEach(() => void (clock = new ManualClock()));

async function advance(ms: number): Promise<void> {
  await nextTurn();
  clock.advance(ms);
  await nextTurn();
}

describe('committer', () => {
  test('applied operations are committed after the pause without a flush', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    expect(disk.attempts).toEqual([]);
    await advance(200);
    expect(disk.attempts).toEqual([1]);
    await disk.settle();
    expect(committer.durableLsn).toBe(1);
  });

  test('a store that is short of disk commits without a pause, until it has room again', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    committer.setShortOfDisk(true);
    apply(2);
    await disk.settle();
    await disk.settle();
    expect(disk.attempts).toEqual([1, 2]);
    committer.setShortOfDisk(false);
    apply(3);
    await advance(199);
    expect(disk.attempts).toEqual([1, 2]);
  });

  test('operations of a running commit stay readable, and later ones go into the next commit', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    const flushed = committer.flush();
    apply(2);
    expect(committer.pendingOf(space, undefined).map(([id]) => id)).toEqual(['m1', 'm2']);
    expect(committer.backlog()).toEqual({ operations: 2, bytes: 2 });
    await disk.settle();
    await flushed;
    expect(committer.durableLsn).toBe(1);
    expect(committer.pending(space, parseMemoryId('m1'))).toBeUndefined();
    expect(committer.pending(space, parseMemoryId('m2'))).toBeDefined();
  });

  test('a later change hides what a running commit has for the same id, and so does a deletion of the space', () => {
    const { committer, apply } = committerOn();
    const id = parseMemoryId('m1');
    const seen = () => [
      committer.pending(space, id),
      committer.pendingOf(space, undefined),
      committer.pendingConflict(space, id),
    ];
    apply(1);
    committer.overlay.putConflict(space, id, Uint8Array.of(1));
    void committer.flush();
    expect(committer.pendingConflict(space, id)).toEqual({ known: true, bytes: Uint8Array.of(1) });
    const forgotten = { kind: 'forgotten', atMs: 1 } as const;
    committer.overlay.put(space, id, forgotten);
    committer.overlay.putConflict(space, id, undefined);
    expect(seen()).toEqual([forgotten, [[id, forgotten]], { known: true }]);
    committer.overlay.clear(space);
    expect(seen()).toEqual([{ kind: 'removed' }, [], { known: true }]);
  });

  test('the records of a deleted space stay hidden until the deletion is durable', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    committer.overlay.clear(space);
    void committer.flush();
    expect(committer.isCleared(space)).toBe(true);
    await disk.settle();
    expect(committer.isCleared(space)).toBe(false);
  });

  test('a flush without new operations waits for the running commit, and fails with it', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    await advance(200);
    const flushed = committer.flush().catch((error: unknown) => error);
    await disk.settle(full);
    expect(await flushed).toBe(full);
  });

  test('a flush during a commit also waits for the operations after that commit', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    const first = committer.flush();
    apply(2);
    const second = committer.flush();
    await disk.settle();
    await first;
    expect(committer.durableLsn).toBe(1);
    await disk.settle();
    await second;
    expect(disk.attempts).toEqual([1, 2]);
    expect(committer.durableLsn).toBe(2);
  });

  test('on a full disk, the same overlay is retried after growing pauses', async () => {
    const { committer, disk, apply, statuses } = committerOn();
    apply(1);
    await advance(200);
    await disk.settle(full);
    apply(2);
    for (const pauseMs of [100, 200, 400, 800, 1_600, 3_200, 5_000, 5_000]) {
      const before = disk.attempts.length;
      await advance(pauseMs - 1);
      expect(disk.attempts.length).toBe(before);
      await advance(1);
      expect(disk.attempts.length).toBe(before + 1);
      expect(disk.attempts.at(-1)).toBe(1);
      await disk.settle(full);
    }
    expect(committer.durableLsn).toBe(0);
    expect(committer.status).toEqual({ state: 'stalled', reason: full.message });

    await advance(5_000);
    await disk.settle();
    expect([committer.durableLsn, committer.status.state]).toEqual([1, 'ok']);
    expect(statuses.map(({ state }) => state)).toEqual(['stalled', 'ok']);
    await advance(200);
    await disk.settle();
    expect(committer.durableLsn).toBe(2);
  });

  test('a flush on a full disk commits at once and rejects', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    const flushed = committer.flush();
    const refused = expect(flushed).rejects.toBe(full);
    await disk.settle(full);
    await refused;
    expect(committer.durableLsn).toBe(0);
  });

  test('after any other failure there is no retry, and everything stays readable', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    await advance(200);
    await disk.settle(broken);
    apply(2);
    await advance(60_000);
    expect(disk.attempts).toEqual([1]);
    expect(committer.status).toEqual({ state: 'failed', reason: broken.message });
    await expect(committer.flush()).rejects.toBe(broken);
    await expect(committer.close()).rejects.toBe(broken);
    expect(committer.pendingOf(space, undefined).length).toBe(2);
  });

  test('a closed committer leaves no timer', async () => {
    const { committer, disk, apply } = committerOn();
    apply(1);
    const closed = committer.close();
    await disk.settle();
    await closed;
    expect(clock.pending).toBe(0);
    expect(committer.durableLsn).toBe(1);
  });
});

/** A committer on a disk where the test decides when and how each commit ends. */
function committerOn() {
  const statuses: StoreStatus[] = [];
  const disk = new PatientDisk();
  const committer = new Committer(
    disk,
    resolveStoreOptions({ directory: 'x', clock, onStatusChange: (status) => statuses.push(status) }),
    0,
  );
  const apply = (lsn: number) => {
    committer.overlay.put(space, parseMemoryId(`m${lsn}`), { kind: 'memory', bytes: Uint8Array.of(lsn) });
    committer.overlay.lsn = lsn;
    committer.overlay.operations++;
    committer.schedule();
  };
  return { committer, disk, apply, statuses };
}

class PatientDisk {
  /** The lsn each attempt would have reached. */
  readonly attempts: number[] = [];
  last: Overlay | undefined;
  #end: ((failure?: Error) => void) | undefined;

  commit(overlay: Overlay): Promise<void> {
    this.attempts.push(overlay.lsn);
    this.last = overlay;
    return new Promise((resolve, reject) => {
      this.#end = (failure) => (failure === undefined ? resolve() : reject(failure));
    });
  }

  async settle(failure?: Error): Promise<void> {
    this.#end!(failure);
    await advance(0);
  }
}
