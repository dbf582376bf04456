/** Imports the lines that have a key. What the node has put or forgotten itself stays, unless the user says otherwise. */
import { randomUUID } from 'node:crypto';
import { EngramError, HybridClock, type MemoryId } from '@engram/kernel';
import {
  isImported,
  keyedPrefix,
  metadataWithKey,
  nextVersion,
  noVersion,
  slotOf,
  slotOfKey,
  updates,
  versionZero,
} from '@engram/memory/internal/node';
import type { Wire } from '@engram/contract/wire';
import type { Terminal } from '@engram/terminal';
import type { ApiClient, BatchLine, SystemStatus } from '@engram/contract/client/api-client';
import type { Line } from './chunks.js';
import { checkLine, fingerprintOf, isSame, type Body, type DryRun, type Fingerprint } from './dry-run.js';
import { keyIn } from './entries.js';
import { eachWithPrefix } from './prefix-list.js';
import type { KeyResult } from './report.js';
import { withRetries } from './retry.js';
import type { Sender } from './send.js';
import { requestsAtOnce, saysForgotten } from './tombstones.js';

interface KeyedLine {
  readonly line: Line;
  /** The space and the slot. */
  readonly name: string;
  /** As an export has it: with a version as its id, and the key in its metadata. */
  readonly body: Body & { readonly id: MemoryId };
}

interface Value {
  readonly id: MemoryId;
  readonly storedAtMs: number;
  readonly fingerprint: Fingerprint;
}

type KeyState = Value | 'unused' | 'forgotten';

export interface KeyImportParts {
  readonly cli: Terminal;
  /** Undefined only in a dry run. */
  readonly node: ApiClient | undefined;
  readonly sender: Sender;
  readonly dryRun: DryRun | undefined;
  readonly overwrites: boolean;
}

/** Repetitions are found among this many keys. */
const plannedMax = 250_000;
/** How often a key is read again because somebody else has written it meanwhile. */
const racesMax = 3;
/** Any other error would hit the following lines too. */
const faultsOfLine =
  /^(invalid_argument|payload_too_large|embedding_dimension_mismatch|forbidden|version_conflict|id_)/;

export class KeyImport {
  readonly #parts: KeyImportParts;
  readonly #clock = new HybridClock();
  /** Whether a space had no memory with a key when this import came to it. */
  readonly #wasEmpty = new Map<string, boolean>();
  readonly #seen = new Set<string>();
  /** What a dry run would have stored so far, by `KeyedLine.name`. */
  readonly #planned = new Map<string, Value>();
  /** Stays undefined if the key may not see it. The node may then have a model, and replicas. */
  #status: SystemStatus | undefined;
  #hasAsked = false;

  constructor(parts: KeyImportParts) {
    this.#parts = parts;
  }

  /** Puts the result of each line into `results`. The lines of one key take effect in their order. */
  async store(lines: readonly Line[], results: Map<Line, KeyResult>): Promise<void> {
    const { cli, node } = this.#parts;
    if (node && !this.#hasAsked) this.#status = await withRetries(cli, () => node.statusIfAllowed());
    this.#hasAsked = true;
    // A node waits only a few seconds for the vector of a single put, so puts must not queue for its model.
    const mayEmbed = this.#status?.models.some(({ role }) => role === 'embedder') ?? true;
    const keysAtOnce = mayEmbed ? 1 : requestsAtOnce;
    const valid: KeyedLine[] = [];
    for (const line of lines) {
      const keyed = await this.#check(line).catch(refusal);
      if ('outcome' in keyed) results.set(line, keyed);
      else valid.push(keyed);
    }
    await this.#storeNew(valid, results);
    const round = new Map<string, KeyedLine>();
    for (const keyed of valid.filter(({ line }) => !results.has(line))) {
      if (round.has(keyed.name) || round.size === keysAtOnce) {
        await this.#storeRound([...round.values()], results);
        round.clear();
      }
      round.set(keyed.name, keyed);
    }
    await this.#storeRound([...round.values()], results);
  }

  /** A line without an id counts as the export of a put that was made just now. */
  async #check(line: Line): Promise<KeyedLine> {
    const key = keyIn(line.fields) as string | undefined;
    const { key: _, ...fields } = JSON.parse(line.json) as Record<string, unknown>;
    if (key !== undefined) fields['metadata'] = metadataWithKey(fields, key);
    if (key !== undefined && line.isDerived)
      fields['id'] = nextVersion(slotOfKey(key), undefined, 0, this.#clock.tick(Date.now()));
    const { id, body } = await checkLine(JSON.stringify(fields));
    return { line, name: `${line.space} ${slotOf(id)}`, body: { ...body, id } };
  }

  /** Keys that can replace nothing need no read, and go in batches. Those that the node has written after all get no result. */
  async #storeNew(lines: readonly KeyedLine[], results: Map<Line, KeyResult>): Promise<void> {
    const { sender, dryRun } = this.#parts;
    if (dryRun !== undefined || !this.#keepsIds) return;
    const batch = new Map<Line, KeyedLine>();
    for (const keyed of lines) {
      const { line, name } = keyed;
      if (this.#seen.has(name) || this.#seen.size === plannedMax || !(await this.#beganEmpty(line.space))) continue;
      this.#seen.add(name);
      batch.set(line, keyed);
    }
    await sender.send([...batch.keys()], results, (line) => JSON.stringify(batch.get(line)!.body));
    for (const [line, keyed] of batch)
      if (results.get(line)!.outcome === 'refused' && (await this.#read(keyed)) !== 'unused') results.delete(line);
  }

  async #beganEmpty(space: string): Promise<boolean> {
    const { cli, node } = this.#parts;
    if (!this.#wasEmpty.has(space)) {
      this.#wasEmpty.set(space, true);
      const range = { space, prefix: keyedPrefix, memoriesMax: 1 };
      await withRetries(cli, () => eachWithPrefix(node!, range, () => this.#wasEmpty.set(space, false)));
    }
    return this.#wasEmpty.get(space)!;
  }

  async #storeRound(round: readonly KeyedLine[], results: Map<Line, KeyResult>): Promise<void> {
    this.#parts.cli.interrupted.throwIfAborted();
    const settled = await Promise.allSettled(
      round.map(async (keyed) => results.set(keyed.line, await this.#storeOne(keyed).catch(refusal))),
    );
    for (const one of settled) if (one.status === 'rejected') throw one.reason;
  }

  async #storeOne(keyed: KeyedLine, races = 0): Promise<KeyResult> {
    const state = this.#planned.get(keyed.name) ?? (await this.#read(keyed));
    const hasValue = typeof state === 'object';
    if (hasValue && isSame(fingerprintOf(keyed.body), state.fingerprint)) return { line: 1, outcome: 'already_stored' };
    const kept = this.#parts.overwrites ? undefined : reasonToKeep(keyed, state);
    if (kept !== undefined) return { line: 1, outcome: 'refused', kept };
    try {
      return { ...(await this.#put(keyed, state)), ...(hasValue && { replaced: state.id }) };
    } catch (error) {
      if (!hasCode(error, /^version_conflict/) || races === racesMax) throw error;
      return this.#storeOne(keyed, races + 1);
    }
  }

  async #read({ line: { space }, body }: KeyedLine): Promise<KeyState> {
    const { cli, node } = this.#parts;
    if (node === undefined) return 'unused';
    // The node may have added the vector of a line that has none.
    const path = `memory/${slotOf(body.id)}?space=${space}${body.embedding ? '&include=embedding' : ''}`;
    try {
      const memory = (await withRetries(cli, () => node.document(path))) as Wire<'Memory'>;
      return {
        id: memory.id as MemoryId,
        storedAtMs: Date.parse(memory.stored_at),
        fingerprint: fingerprintOf(memory),
      };
    } catch (error) {
      // If the caller may only write, the node still refuses to replace its own values.
      if (!hasCode(error, /^(memory_not_found|space_not_found|forbidden)/)) throw error;
      return saysForgotten(error) ? 'forgotten' : 'unused';
    }
  }

  async #put({ name, body }: KeyedLine, state: KeyState): Promise<BatchLine> {
    const { cli, node, dryRun } = this.#parts;
    if (dryRun !== undefined) {
      const result = await dryRun.put(body);
      if (this.#planned.size < plannedMax || this.#planned.has(name))
        this.#planned.set(name, { id: body.id, storedAtMs: Infinity, fingerprint: fingerprintOf(body) });
      return result;
    }
    const send = async (draft: Wire<'MemoryDraft'>, ifVersion?: string): Promise<BatchLine> => {
      const [idempotencyKey, beganMs] = [randomUUID(), cli.now()];
      let attempts = 0;
      const stored = await withRetries(cli, () =>
        node!.store(draft, { idempotencyKey, ifVersion, retryAgeMs: attempts++ > 0 ? cli.now() - beganMs : undefined }),
      );
      return { ...stored, line: 1, outcome: 'stored' };
    };
    if (state === 'unused' && this.#keepsIds) return send(body);
    const condition = state === 'unused' ? versionZero(slotOf(body.id)) : state === 'forgotten' ? noVersion : state.id;
    return send(body, condition);
  }

  /** A version keeps its id only without a condition. Among replicas, that id could outrank the puts that follow a failover. */
  get #keepsIds(): boolean {
    return this.#status?.durability.copies_wanted === 1;
  }
}

function reasonToKeep({ line, body }: KeyedLine, state: KeyState): KeyResult['kept'] {
  if (state === 'unused') return undefined;
  if (state === 'forgotten') return state;
  if (!isImported(state)) return 'written';
  return line.isDerived || updates(body.id, state) ? undefined : 'newer';
}

const hasCode = (error: unknown, codes: RegExp): error is EngramError =>
  error instanceof EngramError && codes.test(error.code);

function refusal(error: unknown): KeyResult {
  if (!hasCode(error, faultsOfLine)) throw error;
  return { line: 1, outcome: 'refused', error: { code: error.code, message: error.message } };
}
