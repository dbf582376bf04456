import { isEvictable, NameUsage } from './name-usage.js';
import { ValueColumn, type Binary } from './value-column.js';

export type { Binary };

/** A time that never comes. Unlike `Infinity`, it survives JSON. */
export const never = 2 ** 53;

/** What a key counts toward the bound of the store, beside its own bytes and those of its value. */
export const rowOverheadBytes = 128;

export interface Row {
  readonly value: Binary;
  readonly version: number;
  readonly expiresAt: number;
}

/** A row whose value may be a view of its bytes. */
export type RowView = Omit<Row, 'value'> & { readonly value: Binary | Uint8Array };

const blockRows = 256;

/** The keys of one partition. They are kept in columns, because an object for each would double their RAM. */
export class Rows {
  readonly usage = new NameUsage((key) => this.#versions[this.#indexOf.get(key)!]!);
  readonly #indexOf = new Map<Binary, number>();
  readonly #keys: Binary[] = [];
  readonly #values = new ValueColumn();
  readonly #versions: number[] = [];
  readonly #expiries: number[] = [];
  /** For each block of rows, a time before which none of them expires. */
  readonly #blockExpiries: number[] = [];
  #firstExpiry = never;
  #bytes = 0;

  /** Includes keys that have expired and are not removed yet. */
  get keys(): readonly Binary[] {
    return this.#keys;
  }

  get bytes(): number {
    return this.#bytes;
  }

  /** No row expires before this time. */
  get firstExpiry(): number {
    return this.#firstExpiry;
  }

  /** The row of `keys[index]`, until the next change. */
  at(index: number): RowView {
    return { value: this.#values.viewOf(index), version: this.#versions[index]!, expiresAt: this.#expiries[index]! };
  }

  /** Like `get`, but without a copy of the value, and so valid only until the next change. */
  peek(key: Binary, now: number): RowView | undefined {
    const index = this.#indexOf.get(key);
    return index === undefined || this.#expiries[index]! <= now ? undefined : this.at(index);
  }

  get(key: Binary, now: number): Row | undefined {
    const index = this.#indexOf.get(key);
    if (index === undefined || this.#expiries[index]! <= now) return undefined;
    return { value: this.#values.get(index), version: this.#versions[index]!, expiresAt: this.#expiries[index]! };
  }

  set(key: Binary, row: Row): void {
    let index = this.#indexOf.get(key);
    const mayEvict = isEvictable(row.value);
    // A lasting value that replaces one of the same length changes no sum.
    if (
      index === undefined ||
      mayEvict ||
      this.usage.evictableBytes > 0 ||
      this.#values.lengthOf(index) !== row.value.length
    ) {
      if (index === undefined) this.#indexOf.set(key, (index = this.#keys.push(key) - 1));
      else this.#uncount(key, index);
      const bytes = rowOverheadBytes + key.length + row.value.length;
      this.#bytes += bytes;
      this.usage.add(this.#keys[index]!, bytes, mayEvict);
    }
    this.#values.set(index, row.value);
    this.#put(index, row.version, row.expiresAt);
  }

  delete(key: Binary): void {
    const index = this.#indexOf.get(key);
    if (index === undefined) return;
    const last = this.#keys.length - 1;
    this.#uncount(key, index);
    this.#values.remove(index);
    this.#put(index, this.#versions[last]!, this.#expiries[last]!);
    this.#indexOf.set((this.#keys[index] = this.#keys[last]!), index);
    this.#indexOf.delete(key);
    this.#keys.length = this.#versions.length = this.#expiries.length = last;
    if (last % blockRows === 0) this.#blockExpiries.pop();
  }

  /** Removes expired rows, and stops soon after `count` of them. */
  removeExpired(now: number, count: number): void {
    if (now < this.#firstExpiry) return;
    const enoughAt = this.#keys.length - count;
    for (let block = this.#blockExpiries.length - 1; block >= 0 && this.#keys.length > enoughAt; block--) {
      if (now < this.#blockExpiries[block]!) continue;
      const [from, to] = [block * blockRows, (block + 1) * blockRows];
      for (let index = Math.min(to, this.#keys.length) - 1; index >= from; index--)
        if (this.#expiries[index]! <= now) this.delete(this.#keys[index]!);
      if (from < this.#keys.length) this.#blockExpiries[block] = Math.min(...this.#expiries.slice(from, to));
    }
    this.#firstExpiry = this.#blockExpiries.reduce((first, each) => Math.min(first, each), never);
  }

  #uncount(key: Binary, index: number): void {
    const bytes = rowOverheadBytes + key.length + this.#values.lengthOf(index);
    this.#bytes -= bytes;
    this.usage.remove(key, bytes);
  }

  #put(index: number, version: number, expiresAt: number): void {
    this.#versions[index] = version;
    this.#expiries[index] = expiresAt;
    const block = Math.floor(index / blockRows);
    this.#blockExpiries[block] = Math.min(this.#blockExpiries[block] ?? never, expiresAt);
    this.#firstExpiry = Math.min(this.#firstExpiry, expiresAt);
  }
}
