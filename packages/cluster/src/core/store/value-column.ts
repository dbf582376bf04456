/** Bytes as a string with one character each, which takes far less RAM than an array. */
export type Binary = string;

/** Longer values are few, and stay strings. */
const shortMax = 512;
const noBytes = new Uint8Array(0);

export const binaryIn = (view: Binary | Uint8Array): Binary =>
  typeof view === 'string' ? view : (Reflect.apply(String.fromCharCode, undefined, view) as Binary);

/**
 * The values of the rows of a partition. Short ones share an array of bytes, because the garbage collector stops the
 * program for long if it has to track a million strings that are replaced all the time.
 */
export class ValueColumn {
  /** A long value, or where a short one begins. */
  readonly #places: (Binary | number)[] = [];
  readonly #lengths: number[] = [];
  #bytes = noBytes;
  #end = 0;
  /** Of the bytes before `#end`, those that belong to a value. */
  #used = 0;

  lengthOf(index: number): number {
    return this.#lengths[index]!;
  }

  /** Valid until the next change. */
  viewOf(index: number): Binary | Uint8Array {
    const place = this.#places[index]!;
    return typeof place === 'string' ? place : this.#bytes.subarray(place, place + this.#lengths[index]!);
  }

  get(index: number): Binary {
    return binaryIn(this.viewOf(index));
  }

  /** @param index That of a row, or the number of rows. */
  set(index: number, value: Binary): void {
    const before = this.#places[index];
    const fits = typeof before === 'number' && value.length <= this.#lengths[index]!;
    this.#release(index);
    const place = value.length > shortMax ? value : fits ? before : this.#reserve(value.length);
    this.#places[index] = place;
    this.#lengths[index] = value.length;
    if (typeof place === 'number') {
      for (let at = 0; at < value.length; at++) this.#bytes[place + at] = value.charCodeAt(at);
      this.#used += value.length;
    }
    this.#shrink();
  }

  /** The last value takes its place. */
  remove(index: number): void {
    this.#release(index);
    const [place, length] = [this.#places.pop()!, this.#lengths.pop()!];
    if (index < this.#places.length) [this.#places[index], this.#lengths[index]] = [place, length];
    this.#shrink();
  }

  #release(index: number): void {
    if (typeof this.#places[index] === 'number') this.#used -= this.#lengths[index]!;
    this.#places[index] = '';
  }

  #reserve(length: number): number {
    if (this.#end + length > this.#bytes.length) this.#compact(length);
    return (this.#end += length) - length;
  }

  #shrink(): void {
    if (this.#bytes.length > 2 * this.#capacityFor(this.#used)) this.#compact(0);
  }

  /** The free part pays for the next compaction, which visits all rows. */
  #capacityFor(bytes: number): number {
    return Math.ceil(1.25 * bytes) + 2 * this.#places.length + shortMax;
  }

  #compact(wanted: number): void {
    const bytes = new Uint8Array(this.#capacityFor(this.#used + wanted));
    this.#end = 0;
    this.#places.forEach((place, index) => {
      if (typeof place === 'string') return;
      bytes.set(this.viewOf(index) as Uint8Array, this.#end);
      this.#places[index] = this.#end;
      this.#end += this.#lengths[index]!;
    });
    this.#bytes = bytes;
  }
}
