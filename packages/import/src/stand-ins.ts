/**
 * A correction that has yielded to a note would count again when a sync removes that note. Somebody wrote it, so the sync may not
 * forget it. Instead, an ordinary memory stands in for the note, as the last version in the history of the correction.
 */
import { EngramError } from '@engram/kernel';
import { metadataKeys } from '@engram/memory/internal/choices';
import type { Wire } from '@engram/contract/wire';
import { isStandIn, originKeys, standInSuffix } from '@engram/agents/origins';
import type { Terminal } from '@engram/terminal';
import type { ApiClient } from '@engram/contract/client/api-client';
import { withRetries } from './retry.js';
import type { StoredNote } from './stored-notes.js';
import { isAbsent } from './tombstones.js';

const keptKeys: readonly string[] = [metadataKeys.supersedes, metadataKeys.source, ...Object.values(originKeys)];

export class StandIns {
  readonly #cli: Terminal;
  readonly #node: ApiClient;
  readonly #space: string;

  constructor(cli: Terminal, node: ApiClient, space: string) {
    this.#cli = cli;
    this.#node = node;
    this.#space = space;
  }

  /** Call it before the notes are removed. Returns how many it has stored. */
  async storeFor(going: readonly StoredNote[]): Promise<number> {
    const ids = new Set(going.map(({ id }) => id));
    let count = 0;
    for (const { overrules } of going) {
      if (typeof overrules !== 'string') continue;
      const versions = await this.#versionsOf(overrules);
      const later = versions.filter(({ metadata }) => metadata?.[metadataKeys.supersedes] === overrules);
      if (later.length === 0 || later.some(({ id }) => !ids.has(id))) continue;
      const { id, when, metadata = {} } = later[0]!;
      const kept = Object.fromEntries(Object.entries(metadata).filter(([key]) => keptKeys.includes(key)));
      const draft = { id: id + standInSuffix, content: '[deleted]', when, metadata: kept, memory_space: this.#space };
      try {
        await withRetries(this.#cli, () => this.#node.store(draft, {}));
        count += 1;
      } catch (error) {
        if (!(error instanceof EngramError && ['id_forgotten', 'id_conflict'].includes(error.code))) throw error;
      }
    }
    return count;
  }

  /**
   * A file has a corrected text again, so its correction has to apply. Returns how many it has forgotten.
   *
   * @param staysDeleted Whether the removal of the note with this id is later than that file.
   */
  async forgetAfter(corrected: StoredNote, staysDeleted: (id: string) => Promise<boolean>): Promise<number> {
    let count = 0;
    for (const { id } of await this.#versionsOf(corrected.id)) {
      if (!isStandIn(id)) continue;
      if (await staysDeleted(id.slice(0, -standInSuffix.length))) continue;
      await withRetries(this.#cli, () => this.#node.forget(id, this.#space));
      count += 1;
    }
    return count;
  }

  async #versionsOf(id: string): Promise<readonly Wire<'Memory'>[]> {
    try {
      return (await withRetries(this.#cli, () => this.#node.history(id, this.#space))).memories;
    } catch (error) {
      if (isAbsent(error)) return [];
      throw error;
    }
  }
}
