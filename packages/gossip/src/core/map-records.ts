import { describeValue, EngramError, frozenJson, utf8Length } from '@engram/kernel';

/** How the values of a map are merged, and written as JSON. */
export interface ValueCodec<Value> {
  merge(present: Value, other: Value): Value;
  /** Frozen JSON of a value. With `isTagged` false, undefined if the value contains bytes. */
  encode(value: Value, name: string, isTagged: boolean): unknown;
  decode(json: unknown, isTagged: boolean): Value;
}

/** JSON values of keys that were never deleted, and `null` for the first delete. Every release compares this tree. */
export const plainTree = 'records';
/** `[life, value]` for values with bytes, and for keys that were set after a delete. Release 0.1.0 ignores this tree. */
export const extendedTree = 'extended';
/** The sets of records that a map consists of. */
export const mapTrees = [plainTree, extendedTree] as const;
export type MapTree = (typeof mapTrees)[number];

export const isMapTree = (tree: unknown): tree is MapTree => tree === plainTree || tree === extendedTree;

/** Other processes would refuse a larger message. */
const valueBytesMax = 8 * 1024 * 1024;
const deleted = null;

/** `life` counts how often the key was set after a delete. */
type Extended = readonly [life: number, json: unknown];

interface Slot<Value> {
  readonly plain: unknown;
  readonly extended: Extended | undefined;
  /** What readers get. Merges decode their own copy, because bytes cannot be frozen. */
  readonly value: Value | undefined;
}

/**
 * The content of a shared map. A key has lives: a delete ends one, and a `set` that has seen the delete begins the next.
 * The later life wins. Within one life a delete wins, and values are merged.
 */
export class MapRecords<Value> {
  readonly #codec: ValueCodec<Value>;
  readonly #slots = new Map<string, Slot<Value>>();
  #size = 0;

  constructor(codec: ValueCodec<Value>) {
    this.#codec = codec;
  }

  get size(): number {
    return this.#size;
  }

  value(key: string): Value | undefined {
    return this.#slots.get(key)?.value;
  }

  *entries(): IterableIterator<readonly [key: string, value: Value]> {
    for (const [key, { value }] of this.#slots) if (value !== undefined) yield [key, value];
  }

  /** The record as it is exchanged and stored. */
  get(tree: string, key: string): unknown {
    return this.#slots.get(key)?.[tree === plainTree ? 'plain' : 'extended'];
  }

  /** Every record, also those of deleted keys. */
  *all(): IterableIterator<readonly [tree: MapTree, key: string]> {
    for (const [key, { plain, extended }] of this.#slots) {
      if (plain !== undefined) yield [plainTree, key];
      if (extended !== undefined) yield [extendedTree, key];
    }
  }

  /** Returns the tree that was written. Changes nothing if it throws. */
  set(key: string, value: Value): MapTree {
    const slot = this.#slots.get(key);
    const life = (slot?.extended?.[0] ?? 0) + (slot !== undefined && slot.value === undefined ? 1 : 0);
    const plain = life === 0 ? this.#codec.encode(value, 'value', false) : undefined;
    if (plain !== undefined) this.#merge(plainTree, key, plain);
    else this.#merge(extendedTree, key, [life, this.#codec.encode(value, 'value', true)]);
    return plain === undefined ? extendedTree : plainTree;
  }

  /** Returns the trees that were written. */
  delete(key: string): readonly MapTree[] {
    const extended = this.#slots.get(key)?.extended;
    this.#merge(plainTree, key, deleted);
    if (extended === undefined) return [plainTree];
    this.#merge(extendedTree, key, [extended[0], deleted]);
    return mapTrees;
  }

  /** Merges a record of another process, and returns the result. Changes nothing if it throws. */
  merge(tree: string, key: string, record: unknown): unknown {
    if (tree === plainTree) return this.#merge(tree, key, frozenJson(record, `the value of ${key}`));
    if (!Array.isArray(record) || record.length !== 2 || !Number.isSafeInteger(record[0]) || record[0] < 0)
      throw new EngramError('invalid_argument', `${describeValue(record)} is not a record of a shared map.`);
    return this.#merge(extendedTree, key, [record[0], frozenJson(record[1], `the value of ${key}`)]);
  }

  #merge(tree: MapTree, key: string, record: unknown): unknown {
    const slot = this.#slots.get(key);
    let { plain, extended } = slot ?? {};
    if (tree === plainTree) plain = this.#merged(key, plain, record, false);
    else {
      const [life, json] = record as Extended;
      if (extended !== undefined && life < extended[0]) return extended;
      extended = [life, this.#merged(key, life === extended?.[0] ? extended[1] : undefined, json, true)];
    }
    const value = this.#valueOf(plain, extended);
    this.#size += (value === undefined ? 0 : 1) - (slot?.value === undefined ? 0 : 1);
    this.#slots.set(key, { plain, extended, value });
    return tree === plainTree ? plain : extended;
  }

  #merged(key: string, present: unknown, other: unknown, isTagged: boolean): unknown {
    if (present === deleted || other === deleted) return deleted;
    const codec = this.#codec;
    const name = `the value of ${key}`;
    const json =
      present === undefined
        ? other
        : codec.encode(codec.merge(codec.decode(present, isTagged), codec.decode(other, isTagged)), name, isTagged);
    if (json === undefined)
      throw new EngramError('invalid_argument', `The merge of ${key} made bytes of two values that have none.`);
    const bytes = utf8Length(JSON.stringify(json));
    if (bytes > valueBytesMax)
      throw new EngramError(
        'payload_too_large',
        `The value of ${key} has ${bytes} bytes; at most ${valueBytesMax} are possible.`,
      );
    return json;
  }

  #valueOf(plain: unknown, extended: Extended | undefined): Value | undefined {
    const codec = this.#codec;
    if (extended === undefined) return plain === deleted ? undefined : codec.decode(plain, false);
    const [life, json] = extended;
    if (json === deleted || (life === 0 && plain === deleted)) return undefined;
    const value = codec.decode(json, true);
    return life > 0 || plain === undefined ? value : codec.merge(codec.decode(plain, false), value);
  }
}
