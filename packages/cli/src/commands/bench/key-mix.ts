/** The requests of the workload `keys`, and the check of what its reads return. */
import { Random } from '@engram/kernel';
import { zipfian } from './zipfian.js';

export interface KeyRequest {
  readonly kind: 'read' | 'update' | 'insert';
  readonly key: number;
  /** Writes are numbered from 1, and a read has 0. */
  readonly write: number;
  /** The oldest write of the key that a read may return: this read, or any that follows this write's response. */
  readonly oldest: number;
}

const readShare = 0.7;
const updateShare = 0.25;
const textCount = 4_096;
const wordsInText = 38;
const wordCount = 20_000;
let texts: readonly string[] | undefined;

/**
 * A write is replaced once another one of its key, which was sent after its response, has been acknowledged. A read must not
 * return a write that was replaced before the read was sent. Writes that overlap may take effect in any order.
 */
export class KeyMix {
  /** Those that are loaded first. Reads and updates choose among them. */
  readonly keys: number;
  readonly #random = Random.fromSeed('keys');
  readonly #texts = (texts ??= inventTexts(Random.fromSeed('texts')));
  /** For each loaded key, the oldest write that may be its value. */
  readonly #oldest: Float64Array;
  /** The writes without a response, by key, from the oldest. */
  readonly #open = new Map<number, Set<number>>();
  /** For each key, the oldest write that has failed, and may still take effect. */
  readonly #doubtful = new Map<number, number>();
  #writes = 0;
  #written = 0;

  constructor(keys: number) {
    this.keys = keys;
    this.#oldest = new Float64Array(keys);
  }

  /** The keys from 0 up to this number were inserted, or may have been. */
  get written(): number {
    return this.#written;
  }

  /** Every request must be sent at once, and every write must be settled. */
  next(): KeyRequest {
    const kind = this.nextKind();
    if (kind === 'insert') return this.insert();
    return kind === 'read' ? this.read() : this.update(this.#popularKey());
  }

  nextKind(): KeyRequest['kind'] {
    const choice = this.#random.float();
    if (choice < readShare) return 'read';
    return choice < readShare + updateShare ? 'update' : 'insert';
  }

  read(key: number = this.#popularKey()): KeyRequest {
    return { kind: 'read', key, write: 0, oldest: this.#oldest[key]! };
  }

  update(key: number): KeyRequest {
    return this.#write('update', key);
  }

  /** The first `keys` inserts are the load. */
  insert(): KeyRequest {
    return this.#write('insert', this.#written++);
  }

  /** The text that a write stores. It needs no escapes in JSON. */
  valueOf({ key, write }: Pick<KeyRequest, 'key' | 'write'>): string {
    return `#${key}:${write} ${this.#texts[write % textCount]}.`;
  }

  settle({ key, write, oldest }: KeyRequest, outcome: 'acknowledged' | 'refused' | 'unknown'): void {
    const open = this.#open.get(key)!;
    open.delete(write);
    if (open.size === 0) this.#open.delete(key);
    if (key >= this.keys) return;
    if (outcome === 'acknowledged') this.#oldest[key] = Math.max(this.#oldest[key]!, oldest);
    if (outcome === 'unknown') this.#doubtful.set(key, Math.min(write, this.#doubtful.get(key) ?? write));
  }

  /** Whether the response to a read contains a whole value that its key may have had at some time during the read. */
  isRight({ key, oldest }: KeyRequest, response: string): boolean {
    const mark = `#${key}:`;
    const at = response.indexOf(mark);
    if (at < 0) return false;
    const write = Number(response.slice(at + mark.length, response.indexOf(' ', at)));
    return write >= oldest && write <= this.#writes && response.startsWith(this.valueOf({ key, write }), at);
  }

  #write(kind: 'update' | 'insert', key: number): KeyRequest {
    this.#writes += 1;
    const write = this.#writes;
    const open = this.#open.get(key) ?? new Set();
    this.#open.set(key, open.add(write));
    const [first = write] = open;
    return { kind, key, write, oldest: Math.min(first, this.#doubtful.get(key) ?? first) };
  }

  #popularKey(): number {
    return zipfian(this.#random.float(), this.keys);
  }
}

/** Invented words, of which a few are frequent and most are rare. */
function inventTexts(random: Random): readonly string[] {
  const consonants = 'bdfgklmnprstvz'.split('');
  const vowels = 'aeiou'.split('');
  const syllable = (): string => random.pick(consonants) + random.pick(vowels);
  const words = Array.from({ length: wordCount }, () => syllable() + syllable() + syllable());
  const word = (): string => words[Math.floor(wordCount ** random.float()) - 1]!;
  return Array.from({ length: textCount }, () => Array.from({ length: wordsInText }, word).join(' '));
}
