import type { Memory } from '../memory.js';
import { countValues, fieldsOf } from '../metadata.js';
import { metadataKeys } from '../reserved-names.js';
import type { TextChange, TextIndex } from '../table/text-index.js';
import type { Text } from '../text/memory-terms.js';

interface Entry {
  readonly change: TextChange;
  /** Counts the changes of a table from 0. */
  readonly number: number;
  readonly characters: number;
}

/** A text weighs its characters, within these limits. */
export const textWeights = { min: 256, short: 512, max: 65_536 } as const;
/** Of the objects around a text. */
const bytesPerChange = 192;
/** A key that is put again within so many changes costs the index nothing. */
const withdrawalReach = 128;
/** They keep a term list below the largest slice, and most below 1 KiB. */
const listedLimits = { charactersMax: 1_536, valuesMax: 64 } as const;

const noText: Text = { content: '', tags: [], fields: [] };

const weightOf = ({ characters }: Entry): number => Math.min(Math.max(characters, textWeights.min), textWeights.max);

/** Whether the index keeps the terms of a memory, so that its removal needs no text. Keys are replaced often. */
export function getsTermList({ content, metadata }: Memory): boolean {
  if (metadata?.[metadataKeys.key] === undefined) return false;
  return content.length <= listedLimits.charactersMax && countValues(metadata) <= listedLimits.valuesMax;
}

/** The backlog of a `TextIndex`, in the order of its arrival. A change stays in it until it is applied in full. */
export class TextChanges {
  readonly #index: TextIndex;
  #entries: (Entry | undefined)[] = [];
  #first = 0;
  #end = 0;
  #weight = 0;
  #characters = 0;
  /** The index may have a part of each change with a lower number, even if its step has failed. */
  #touchedEnd = 0;

  constructor(index: TextIndex) {
    this.#index = index;
  }

  /** Of all texts that wait; 0 if there is none. */
  get weight(): number {
    return this.#weight;
  }

  /** The time that they take, in characters. Unlike in `weight`, a long text counts in full. */
  get work(): number {
    return Math.max(this.#weight, this.#characters);
  }

  /** About their RAM. */
  get bytes(): number {
    return 2 * this.#characters + bytesPerChange * (this.#entries.length - this.#first);
  }

  /** The number of the next change that arrives. */
  get end(): number {
    return this.#end;
  }

  get isNextShort(): boolean {
    return (this.#entries[this.#first]?.characters ?? Infinity) <= textWeights.short && !this.#index.isSweepDue;
  }

  /** Whether a change waits that arrived before this `end`. */
  hasBefore(end: number): boolean {
    return (this.#entries[this.#first]?.number ?? Infinity) < end;
  }

  /** The memories whose texts wait to be added, and that have all these tags and fields that pass. */
  waitingWith(tags: Text['tags'], passes: (fields: Text['fields']) => boolean): number[] {
    const ordinals: number[] = [];
    for (let at = this.#first; at < this.#entries.length; at++) {
      const { change } = this.#entries[at]!;
      if (isAddition(change) && tags.every((tag) => change.tags.includes(tag)) && passes(change.fields))
        ordinals.push(change.ordinal);
    }
    return ordinals;
  }

  /** Returns the number of its characters. */
  push(kind: TextChange['kind'], ordinal: number, memory?: Memory): number {
    const { content, tags, fields } = memory ? textOf(memory) : noText;
    let characters = content.length;
    for (const field of fields) characters += field.length;
    for (const tag of tags) characters += tag.length;
    const entry: Entry = { change: { kind, ordinal, content, tags, fields }, number: this.#end++, characters };
    this.#entries.push(entry);
    this.#count(entry, 1);
    return characters;
  }

  /** Takes back a text that was added lately, if the index has nothing of it yet. Returns whether it has done so. */
  withdraw(ordinal: number): boolean {
    const entries = this.#entries;
    const first = Math.max(this.#first, entries.length - withdrawalReach);
    for (let at = entries.length - 1; at >= first && entries[at]!.number >= this.#touchedEnd; at--) {
      const entry = entries[at]!;
      if (entry.change.ordinal !== ordinal) continue;
      entries.splice(at, 1);
      this.#count(entry, -1);
      return true;
    }
    return false;
  }

  /** Applies a short text, or a part of a long one. A text must be waiting. */
  step(): void {
    const { change, number } = this.#entries[this.#first]!;
    this.#touchedEnd = Math.max(this.#touchedEnd, number + 1);
    try {
      if (this.#index.step(change)) this.applied(1);
    } catch (error) {
      // No recall may succeed without a text that was added, so the next one begins it again.
      if (change.kind === 'remove') this.applied(1);
      throw error;
    }
  }

  /** The first changes, for another thread. They end with the one that reaches the weight. */
  batch(weightMax: number): TextChange[] {
    const changes: TextChange[] = [];
    for (let at = this.#first, weight = 0; at < this.#entries.length && weight < weightMax; at++) {
      const entry = this.#entries[at]!;
      changes.push(entry.change);
      weight += Math.max(entry.characters, textWeights.min);
      this.#touchedEnd = Math.max(this.#touchedEnd, entry.number + 1);
    }
    return changes;
  }

  /** The index has so many of the first changes now. */
  applied(count: number): void {
    for (let left = count; left > 0; left--) {
      this.#count(this.#entries[this.#first]!, -1);
      this.#entries[this.#first++] = undefined;
    }
    if (2 * this.#first < this.#entries.length) return;
    this.#entries = this.#entries.slice(this.#first);
    this.#first = 0;
  }

  /** For an index that is lost. */
  clear(): void {
    this.applied(this.#entries.length - this.#first);
  }

  #count(entry: Entry, by: 1 | -1): void {
    this.#weight += by * weightOf(entry);
    this.#characters += by * entry.characters;
  }
}

function isAddition({ kind }: TextChange): boolean {
  return kind === 'add' || kind === 'add-listed';
}

/** The caller may change its tags afterwards. */
function textOf({ content, tags, metadata }: Memory): Text {
  return { content, tags: tags.length === 0 ? noText.tags : [...tags], fields: fieldsOf(metadata) };
}
