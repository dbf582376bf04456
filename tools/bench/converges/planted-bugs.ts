/** Replicated types with a limit that only a long history, or a fourth replica, reaches. */
import type { Replicas } from '@engram/conflict/testing';
import * as fc from 'fast-check';

export type Planted = Replicas<unknown, unknown, unknown, unknown>;

interface Write {
  readonly clock: number;
  readonly actor: string;
  readonly value: number;
}

const planted = <Replica, Operation, Message, Value, Change>(
  type: Replicas<Replica, Operation, Message, Value, Change>,
): Planted => type as Planted;

function isNewer(a: Write, b: Write | undefined, modulus = Infinity): boolean {
  if (b === undefined) return true;
  return ((a.clock % modulus) - (b.clock % modulus) || a.actor.localeCompare(b.actor)) > 0;
}

/** A last-writer-wins map, in which the value 0 is a tombstone. */
const map = ({ modulus = Infinity, tombstoneAge = Infinity }) =>
  planted({
    create: () => ({ clock: 0, writes: new Map<string, Write>() }),
    read: ({ writes }) => new Set([...writes].flatMap(([key, { value }]) => (value === 0 ? [] : `${key}=${value}`))),
    operations: fc.record({ key: fc.constantFrom('x', 'y', 'z'), value: fc.nat(2) }),
    apply(replica, { key, value }, actor) {
      replica.clock += 1;
      replica.writes.set(key, { clock: replica.clock, actor, value });
      for (const [other, write] of replica.writes)
        if (write.value === 0 && replica.clock - write.clock >= tombstoneAge) replica.writes.delete(other);
    },
    send: ({ writes }) => [...writes],
    receive(replica, theirs) {
      for (const [key, write] of theirs) {
        replica.clock = Math.max(replica.clock, write.clock);
        if (isNewer(write, replica.writes.get(key), modulus)) replica.writes.set(key, write);
      }
    },
  });

/** A counter of operations that recognises a repeated message by its id. */
const counter = (idsMax: number) =>
  planted({
    create: () => ({ sum: 0, seen: [] as string[] }),
    read: ({ sum }) => sum,
    operations: fc.constant('increment'),
    apply(replica, _increment, actor) {
      replica.sum += 1;
      return `${actor} ${replica.sum}`;
    },
    sendChange: (_replica, id: string) => id,
    receive(replica, id) {
      if (replica.seen.includes(id)) return;
      replica.seen = [...replica.seen, id].slice(-idsMax);
      replica.sum += 1;
    },
  });

/** A set of operations that sends its log. */
const log = ({ sentMax = Infinity, branchMax = Infinity, actorsMax = Infinity }) =>
  planted({
    create: () => new Set<string>(),
    read: (ids) => [...ids].sort().join(),
    operations: fc.constant('add'),
    apply: (ids, _add, actor) => ids.add(`${actor} ${ids.size}`),
    send: (ids) => [...ids].slice(-sentMax),
    receive(ids, theirs) {
      const fresh = theirs.filter((id) => !ids.has(id));
      const ownCount = ids.size - (theirs.length - fresh.length);
      if (Math.min(fresh.length, ownCount) > branchMax) return;
      if (new Set([...ids, ...fresh].map((id) => id.split(' ')[0])).size > actorsMax) return;
      for (const id of fresh) ids.add(id);
    },
  });

const limit = (hasBug: boolean, value: number): number => (hasBug ? value : Infinity);

export const plantedBugs: Record<string, (hasBug: boolean) => Planted> = {
  'a clock of 5 bits': (hasBug) => map({ modulus: limit(hasBug, 32) }),
  'a clock of 8 bits': (hasBug) => map({ modulus: limit(hasBug, 256) }),
  'tombstones that last 16 operations': (hasBug) => map({ tombstoneAge: limit(hasBug, 16) }),
  'a window of 12 message ids': (hasBug) => counter(limit(hasBug, 12)),
  'a window of 100 message ids': (hasBug) => counter(limit(hasBug, 100)),
  'a log that sends its last 100 entries': (hasBug) => log({ sentMax: limit(hasBug, 100) }),
  'two branches of over 30 operations': (hasBug) => log({ branchMax: limit(hasBug, 30) }),
  'room for three actors': (hasBug) => log({ actorsMax: limit(hasBug, 3) }),
};
