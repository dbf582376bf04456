import { msBetween, type Instant } from '@engram/kernel';
import { utf8Length } from '@engram/kernel/internal/core';
import { isCount } from '@engram/kernel/internal/values';
import { encodeMapMessage, type MapMessage } from './map-messages.js';
import type { Records } from './records.js';
import type { MergeRecord, Transfer } from './transfer.js';

/** Bounds the turn in which the reader merges a page. */
const recordsPerPageMax = 2_048;
/** Bytes of a page in addition to its records, at most. */
const pageBytesBeside = 200;
/** The quotes, the commas and the length in the index. */
const recordBytesBeside = 8;
const streamsMax = 256;
const idleMsMax = 60_000;

type Group = [tree: string, ...keysAndLengths: (string | number)[]];

interface Stream {
  readonly records: ReturnType<Records['all']>;
  /** The record that did not fit into the last page. */
  next: IteratorResult<readonly [tree: string, key: string, text?: string]>;
  page: number;
  /** The last page, in case it is lost. */
  bytes: Uint8Array | undefined;
  readAt: Instant;
}

/**
 * Sends all records to maps that open empty, page by page. A page has the index `[[tree, key, length, key, length …] …]`,
 * and then the texts of the records in one piece. A stream holds no snapshot: what changes behind a reader reaches it as a push.
 */
export class StreamSource {
  readonly #records: Records;
  readonly #bytesMax: number;
  /** The least recently read first. */
  readonly #streams = new Map<string, Stream>();

  constructor(records: Records, messageBytesMax: number) {
    this.#records = records;
    this.#bytesMax = messageBytesMax - pageBytesBeside;
  }

  /** Undefined if this map has not sent the page before. */
  read(id: string, page: number, now: Instant): Uint8Array | undefined {
    const stream = this.#streams.get(id) ?? this.#begin(now);
    if (page === stream.page + 1) {
      const [index, texts] = this.#nextPage(stream);
      stream.page = page;
      const isLast = stream.next.done === true;
      stream.bytes = encodeMapMessage({ kind: 'page', stream: id, page, isLast, index, texts });
    }
    if (page !== stream.page) return undefined;
    stream.readAt = now;
    this.#streams.delete(id);
    this.#streams.set(id, stream);
    this.forgetIdle(now);
    return stream.bytes;
  }

  forgetIdle(now: Instant): void {
    for (const [id, { readAt }] of this.#streams) {
      if (this.#streams.size <= streamsMax && msBetween(readAt, now) < idleMsMax) return;
      this.#streams.delete(id);
    }
  }

  #begin(now: Instant): Stream {
    const records = this.#records.all();
    return { records, next: records.next(), page: -1, bytes: undefined, readAt: now };
  }

  #nextPage(stream: Stream): readonly [index: string, texts: string] {
    const index: Group[] = [];
    const texts: string[] = [];
    let bytes = 0;
    for (let count = 0; !stream.next.done && count < recordsPerPageMax; count++) {
      const [tree, key, text = this.#records.textOf(tree, key)] = stream.next.value;
      if (text !== undefined) {
        bytes += utf8Length(key) + utf8Length(text) + recordBytesBeside;
        if (bytes > this.#bytesMax && texts.length > 0) break;
        if (index.at(-1)?.[0] !== tree) index.push([tree]);
        index.at(-1)!.push(key, text.length);
        texts.push(text);
      }
      stream.next = stream.records.next();
    }
    return [JSON.stringify(index), texts.join('')];
  }
}

/** Reads all records of a peer. */
export class StreamReader implements Transfer {
  isDone = false;
  /** The number of the next page. */
  progress = 0;
  readonly #id: string;
  readonly #merge: MergeRecord;

  constructor(id: string, merge: MergeRecord) {
    this.#id = id;
    this.#merge = merge;
  }

  request(): Uint8Array {
    return encodeMapMessage({ kind: 'read', stream: this.#id, page: this.progress });
  }

  received(message: MapMessage): boolean {
    if (message.kind !== 'page' || message.stream !== this.#id || message.page !== this.progress) return false;
    const index = indexOf(message.index, message.texts.length);
    if (!index) return false;
    let end = 0;
    for (const group of index)
      for (let at = 1; at < group.length; at += 2) {
        const start = end;
        end += group[at + 1] as number;
        this.#merge(group[0], group[at] as string, message.texts.slice(start, end));
      }
    this.progress += 1;
    this.isDone = message.isLast;
    return true;
  }
}

/** Undefined unless the JSON is the index of texts of this length. */
function indexOf(json: string, length: number): readonly Group[] | undefined {
  let left = length;
  try {
    const index = JSON.parse(json) as readonly Group[];
    for (const group of index)
      for (let at = 1; at < group.length; at += 2) {
        if (typeof group[at] !== 'string' || !isCount(group[at + 1])) return undefined;
        left -= group[at + 1] as number;
      }
    return left === 0 ? index : undefined;
  } catch {
    return undefined;
  }
}
