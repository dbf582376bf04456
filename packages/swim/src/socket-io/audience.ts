export interface Listed {
  readonly name: string;
  /** Rises when another process takes the name. */
  readonly generation?: number;
}

/** `replaced` follows `forgotten` if another process has taken the name of a member that was present. */
export type AudienceChange =
  | { readonly kind: 'met' | 'away' | 'replaced' | 'forgotten'; readonly name: string }
  | { readonly kind: 'returned'; readonly name: string; readonly awayMs: number };

interface Entry {
  readonly generation: number | undefined;
  awaySinceMs: number | undefined;
}

/** How long lines wait for a member that takes none. */
export const holdMs = 30_000;
const givenUpMax = 1_000;

/** The other processes whose clients are owed this process's messages: those that are reachable, and those that may return. */
export class Audience {
  present: readonly string[] = [];
  away: readonly string[] = [];
  readonly #entries = new Map<string, Entry>();
  /** Members that were away for longer than lines wait, the oldest first. */
  readonly #givenUp = new Map<string, Entry>();
  /** For members of which a process is known to have ended, when the last one went. The oldest come first. */
  readonly #endedAtMs = new Map<string, number>();

  has(name: string): boolean {
    return this.#entries.has(name);
  }

  /** When a process of the member last went without returning. */
  goneAtMs(name: string): number | undefined {
    return (this.#entries.get(name) ?? this.#givenUp.get(name))?.awaySinceMs ?? this.#endedAtMs.get(name);
  }

  /** The members of which a process has gone at that time or later, and has not returned. */
  goneSince(ms: number): readonly string[] {
    const names = new Set([...this.away, ...this.#givenUp.keys(), ...this.#endedAtMs.keys()]);
    return [...names].filter((name) => this.goneAtMs(name)! >= ms);
  }

  /** Takes the reachable members, and returns what has changed. */
  update(reachable: readonly Listed[], nowMs: number): readonly AudienceChange[] {
    const changes: AudienceChange[] = [];
    for (const member of reachable) this.#see(member, nowMs, changes);
    if (changes.length === 0 && reachable.length === this.#entries.size) return changes;
    const names = new Set(reachable.map(({ name }) => name));
    for (const [name, entry] of this.#entries) {
      if (names.has(name)) continue;
      if (entry.awaySinceMs === undefined) changes.push({ kind: 'away', name });
      entry.awaySinceMs ??= nowMs;
      if (nowMs < entry.awaySinceMs + holdMs) continue;
      this.#entries.delete(name);
      this.#givenUp.set(name, entry);
      if (this.#givenUp.size > givenUpMax) this.#givenUp.delete(this.#givenUp.keys().next().value!);
      changes.push({ kind: 'forgotten', name });
    }
    this.present = [...names];
    this.away = [...this.#entries.keys()].filter((name) => !names.has(name));
    return changes;
  }

  /** If the member is seen again, it is met as a stranger. */
  forget(name: string, nowMs: number): void {
    const entry = this.#entries.get(name);
    if (!entry) return;
    this.#noteEnd(name, entry.awaySinceMs ?? nowMs);
    this.#entries.delete(name);
    this.present = this.present.filter((other) => other !== name);
    this.away = this.away.filter((other) => other !== name);
  }

  #see({ name, generation }: Listed, nowMs: number, changes: AudienceChange[]): void {
    const entry = this.#entries.get(name);
    if (entry && entry.generation === generation) {
      if (entry.awaySinceMs !== undefined) changes.push({ kind: 'returned', name, awayMs: nowMs - entry.awaySinceMs });
      entry.awaySinceMs = undefined;
      return;
    }
    if (entry) changes.push({ kind: 'forgotten', name });
    if (entry && entry.awaySinceMs === undefined) changes.push({ kind: 'replaced', name });
    this.forget(name, nowMs);
    this.#entries.set(name, { generation, awaySinceMs: undefined });
    changes.push({ kind: 'met', name });
    const earlier = this.#givenUp.get(name);
    this.#givenUp.delete(name);
    if (!earlier) return;
    if (earlier.generation === generation)
      changes.push({ kind: 'returned', name, awayMs: nowMs - earlier.awaySinceMs! });
    else this.#noteEnd(name, earlier.awaySinceMs!);
  }

  #noteEnd(name: string, atMs: number): void {
    this.#endedAtMs.delete(name);
    this.#endedAtMs.set(name, atMs);
    if (this.#endedAtMs.size > givenUpMax) this.#endedAtMs.delete(this.#endedAtMs.keys().next().value!);
  }
}
