import { assert } from '@engram/kernel/internal/core';

export const cursorsMax = 1_024;

/** The right of one call of `consume` to advance a cursor. */
export interface Claim {
  readonly replica: string;
  /** A random name of the call. */
  readonly call: string;
  /** The `seq` of the record that granted it. Records with another token are fenced. */
  readonly token: number;
}

export interface ReplicatedCursor {
  readonly position: number;
  /** The `seq` of the last record that set the position. */
  readonly savedAt: number;
  readonly claim?: Claim | undefined;
  /** Whether it was claimed since it was last saved, even if that claim has ended. */
  readonly hasConsumer?: true;
}

/** Where a cursor begins that does not exist yet. */
export interface CursorStart {
  readonly position: number;
  /** Whether it wants the oldest entry, wherever a concurrent trim leaves that. */
  readonly isOldest: boolean;
}

/** The content of a control record, which the log stores as JSON. */
export type LedgerRecord =
  /** Sets a cursor, and ends the claim on it. */
  | { readonly kind: 'save'; readonly name: string; readonly position: number }
  | { readonly kind: 'delete'; readonly name: string }
  /** Takes effect if nobody else has a claim. */
  | {
      readonly kind: 'claim';
      readonly name: string;
      readonly replica: string;
      readonly call: string;
      readonly start?: CursorStart | undefined;
    }
  | { readonly kind: 'advance'; readonly name: string; readonly token: number; readonly position: number }
  | { readonly kind: 'release'; readonly name: string; readonly token: number }
  | { readonly kind: 'trim'; readonly position: number };

export interface StoredLedger {
  readonly applied: number;
  readonly lastEntry: number;
  readonly trimmed: number;
  readonly cursors: readonly (readonly [name: string, cursor: ReplicatedCursor])[];
}

/** A place in the log that holds no entry of the user. */
interface Hidden {
  readonly seq: number;
  /** The position of the last entry of the user before it. */
  readonly lastEntry: number;
  readonly record: LedgerRecord | undefined;
}

/** The first entry of a partition opens its epoch, so the user's first entry is the second. */
export const positionOf = (seq: number): number => Math.max(0, seq - 1);
export const seqOf = (position: number): number => position + 1;

/**
 * What the committed control records of a log amount to: its replicated cursors, their consumers, and how far it is trimmed.
 * Every replica applies the same records in the same order. The result outlives them, in the file `state` and in the snapshot for
 * a replica that lacks trimmed entries.
 */
export class Ledger {
  /** The `seq` up to which the log is applied. After a snapshot, it can be beyond the end of the local log. */
  applied = 0;
  /** The position of the last entry of the user up to there. */
  lastEntry = 0;
  /** The position up to which the replicas may drop their entries. */
  trimmed = 0;
  cursors = new Map<string, ReplicatedCursor>();
  /** Durable, but not known to be committed. In the order of the log. */
  #pending: Hidden[] = [];
  /** The `seq` of the last `save` of each cursor that this opening has applied. */
  readonly #lastSaves = new Map<string, number>();

  /** An entry of the user has become durable. It replaces any that had this `seq` or a later one. */
  noteEntry(seq: number): void {
    while (this.#pending.length > 0 && this.#pending.at(-1)!.seq >= seq) this.#pending.pop();
  }

  /** The same for a control record, or for something that only takes up a position. */
  noteHidden(seq: number, record: LedgerRecord | undefined): void {
    this.noteEntry(seq);
    if (seq > this.applied) this.#pending.push({ seq, lastEntry: this.lastEntryUpTo(seq - 1), record });
  }

  /** Applies the log up to `seq`. */
  commit(seq: number): void {
    if (seq <= this.applied) return;
    const lastEntry = this.lastEntryUpTo(seq);
    let count = 0;
    for (const hidden of this.#pending) {
      if (hidden.seq > seq) break;
      this.#apply(hidden);
      count++;
    }
    if (count > 0) this.#pending.splice(0, count);
    this.lastEntry = lastEntry;
    this.applied = seq;
  }

  /** The cursors as they will be once the log is applied up to `seq`. */
  cursorsUpTo(seq: number): ReadonlyMap<string, ReplicatedCursor> {
    if (seq <= this.applied) return this.cursors;
    const later = new Ledger();
    later.restore(this.stored());
    later.#pending = [...this.#pending];
    later.commit(seq);
    return later.cursors;
  }

  /** The position of the last entry of the user up to a durable `seq`. */
  lastEntryUpTo(seq: number): number {
    if (seq <= this.applied) return Math.min(this.lastEntry, positionOf(seq));
    const hidden = this.#pending.findLast((one) => one.seq <= seq);
    return hidden?.seq === seq ? hidden.lastEntry : positionOf(seq);
  }

  /** Whether a program has saved or deleted the cursor since a claim was granted, which ends that claim on purpose. */
  wasResetSince(name: string, token: number): boolean {
    return !this.cursors.has(name) || (this.#lastSaves.get(name) ?? 0) > token;
  }

  /** How far a trim up to this position can go. It ends at an entry, so that a reader who has them all can go on. */
  trimmable(position: number, lastEntry = this.lastEntry): number {
    let limit = Math.min(position, lastEntry);
    for (const cursor of this.cursors.values()) limit = Math.min(limit, cursor.position);
    return limit;
  }

  stored(): StoredLedger {
    const { applied, lastEntry, trimmed } = this;
    return { applied, lastEntry, trimmed, cursors: [...this.cursors] };
  }

  /** Takes over a ledger of the same log, unless this one is further. */
  restore({ applied, lastEntry, trimmed, cursors }: StoredLedger): void {
    if (applied <= this.applied) return;
    assert(lastEntry <= positionOf(applied), 'a ledger knows only applied entries', { applied, lastEntry });
    this.applied = applied;
    this.lastEntry = lastEntry;
    this.trimmed = trimmed;
    this.cursors = new Map(cursors);
    this.#pending = [];
  }

  #apply({ seq, lastEntry, record }: Hidden): void {
    if (record === undefined) return;
    if (record.kind === 'trim') {
      this.trimmed = Math.max(this.trimmed, this.trimmable(record.position, lastEntry));
      return;
    }
    const next = this.#cursorAfter(record, seq);
    if (next === undefined) this.cursors.delete(record.name);
    else if (this.cursors.has(record.name) || this.cursors.size < cursorsMax) this.cursors.set(record.name, next);
    if (!this.cursors.has(record.name)) this.#lastSaves.delete(record.name);
    else if (record.kind === 'save' && next?.savedAt === seq) this.#lastSaves.set(record.name, seq);
  }

  #cursorAfter(record: Exclude<LedgerRecord, { kind: 'trim' }>, seq: number): ReplicatedCursor | undefined {
    const cursor = this.cursors.get(record.name);
    switch (record.kind) {
      case 'save':
        return record.position < this.trimmed ? cursor : { position: record.position, savedAt: seq };
      case 'delete':
        return undefined;
      case 'claim': {
        const { replica, call, start } = record;
        const claim = { replica, call, token: seq };
        if (cursor) return cursor.claim ? cursor : { ...cursor, claim, hasConsumer: true };
        if (!start) return undefined;
        const position = start.isOldest ? Math.max(start.position, this.trimmed) : start.position;
        return { position, savedAt: seq, claim, hasConsumer: true };
      }
      case 'advance':
        return cursor?.claim?.token === record.token ? { ...cursor, position: record.position, savedAt: seq } : cursor;
      case 'release':
        return cursor?.claim?.token === record.token ? { ...cursor, claim: undefined } : cursor;
    }
  }
}
