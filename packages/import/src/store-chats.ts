/**
 * Stores the exchanges of conversations. A transcript grows, so an exchange replaces an earlier reading of itself, and the
 * single messages that release 0.3.0 stored of it. It is stored before those are removed.
 */
import { isDeepStrictEqual } from 'node:util';
import { EngramError } from '@engram/kernel';
import type { Wire } from '@engram/api/http/types';
import { inBatches } from '@engram/common/in-batches';
import { covers, marksOfMemory, marksOfProject } from '@engram/agents/opt-outs';
import { factsOf, filePrefixIn, originKeys } from '@engram/agents/origins';
import { optOutsOf } from '@engram/api/client/node-search';
import type { BatchLine } from '@engram/api/client/api-client';
import { forgetCommandFor } from '@engram/agents/forget-command';
import { Chunker, lineOf, type Line } from './chunks.js';
import { remark, type Entry, type Exchange, type Fields, type StoredFact } from './entries.js';
import { spokenIn } from './exchange-parts.js';
import { ExportRows } from './export-rows.js';
import { FactLinks } from './fact-links.js';
import { exchangePartIdOf, withGeneration } from './ids.js';
import { eachWithPrefix } from './prefix-list.js';
import { withRetries } from './retry.js';
import type { NotesImport } from './store-notes.js';
import { removalsAtOnce, requestsAtOnce, Tombstones } from './tombstones.js';

type Stored = Wire<'ListedMemory'>;

interface Part {
  readonly place: string;
  readonly fields: Fields;
  /** Without the generation. */
  readonly id: string;
  readonly generation: number;
  readonly facts: readonly StoredFact[];
  readonly mentionsForgotten: boolean;
}

/** `outdated` are removed once all `parts` are stored. */
interface Change {
  readonly parts: readonly Part[];
  readonly outdated: readonly string[];
}

const projectKeys: readonly string[] = [
  originKeys.project,
  originKeys.projectName,
  originKeys.clone,
  originKeys.within,
];

const forgottenRemark = 'an exchange that was forgotten or has expired is not stored again; --restore brings it back';
const statingRemark = 'an exchange is left out, because it has stored, quoted or deleted a fact that was forgotten';

/** The words may be about something else, so the command must not be one to paste as it is. */
function mentionRemark(id: string, options: NotesImport['options']): string {
  const command = forgetCommandFor([], options);
  return `the exchange ${id} may mention a forgotten fact, and stays; if it does, \`${command} -- ID\` removes it`;
}

const hasProject = ({ metadata = {} }: Stored): boolean => originKeys.project in metadata;

export function storeChats(given: NotesImport, entries: AsyncIterable<Entry> | Iterable<Entry>): Promise<void> {
  return new ChatImport(given).run(entries);
}

class ChatImport {
  readonly #import: NotesImport;
  readonly #space: string;
  readonly #tombstones: Tombstones;
  readonly #links: FactLinks | undefined;
  readonly #chunker = new Chunker<Change>();
  /** What the node has of the present conversation, by the id of the exchange or message. */
  readonly #stored = new Map<string, Stored[]>();
  readonly #listed = new Set<string>();
  /** The prefixes of the earlier conversations whose changes may still be in the chunker. */
  readonly #unsent = new Set<string>();
  /** Whether release 0.3.0 has imported the present conversation. Undefined before its first message. */
  #hasMessages: boolean | undefined;
  /** That under which the conversation is stored. Its directory may be gone by now, or have another project. */
  #project: Fields | undefined;

  constructor(given: NotesImport) {
    this.#import = given;
    this.#space = given.options.space ?? 'default';
    this.#tombstones = new Tombstones(given.cli, given.node, this.#space, given.options.dryRun === true);
    this.#links = given.node && new FactLinks(given.cli, given.node, this.#space, this.#tombstones);
  }

  async run(entries: AsyncIterable<Entry> | Iterable<Entry>): Promise<void> {
    const { cli, node, report, onStep } = this.#import;
    const optOuts = node === undefined ? [] : await withRetries(cli, () => optOutsOf(node, this.#space));
    const exportRows = new ExportRows(this.#import);
    for await (const entry of entries) {
      if (entry.kind === 'failure' || entry.kind === 'remark') report.add(entry);
      if (entry.kind !== 'exchange') continue;
      if (entry.exportedBy !== undefined) await exportRows.note(entry.exportedBy);
      if (entry.isFirst) this.#beginConversation();
      for (const id of [entry.id, ...entry.earlierIds.slice(0, 1)]) await this.#list(filePrefixIn(id)!);
      const marks = [...marksOfProject(entry.project), ...marksOfMemory({ metadata: this.#project })];
      if (optOuts.some((optOut) => covers(optOut, marks))) {
        report.hasOptOut = true;
        if (entry.isFirst) report.add(remark('a chat is left out, because its project has opted out', entry.place));
        continue;
      }
      const change = await this.#changeFor(entry);
      report.lines += entry.parts.length;
      report.masked += entry.secrets;
      const characters = change.parts.reduce((sum, { fields }) => sum + String(fields['content']).length, 0);
      const full = this.#chunker.add(change, characters);
      if (full !== undefined) await this.#apply(full);
      onStep();
    }
    await this.#apply(this.#chunker.take());
    if (this.#import.options.dryRun === true) return;
    for (const id of (await this.#links?.completeForgets()) ?? []) report.removed('a chat', id);
  }

  #beginConversation(): void {
    for (const prefix of this.#listed) this.#unsent.add(prefix);
    this.#stored.clear();
    this.#listed.clear();
    this.#hasMessages = this.#project = undefined;
  }

  async #each(prefix: string, visit: (memory: Stored) => void): Promise<void> {
    const { cli, node } = this.#import;
    if (node === undefined) return;
    const client = { list: (page: Parameters<typeof node.list>[0]) => withRetries(cli, () => node.list(page)) };
    if (await eachWithPrefix(client, { space: this.#space, prefix }, visit)) return;
    throw new EngramError(
      'forbidden',
      `the key may not read space ${this.#space}, which says what must not be captured`,
      {
        hint: 'Use a key that reads and writes this space.',
      },
    );
  }

  async #list(prefix: string): Promise<void> {
    if (this.#listed.has(prefix)) return;
    // A file may continue the conversation of an earlier one, so the node has to have that first.
    if (this.#unsent.has(prefix)) await this.#apply(this.#chunker.take());
    this.#listed.add(prefix);
    await this.#each(prefix, (memory) => {
      if (hasProject(memory))
        this.#project ??= Object.fromEntries(projectKeys.map((key) => [key, memory.metadata![key]]));
      const key = memory.id.split('-')[0]!;
      if (!this.#stored.get(key)?.push(memory)) this.#stored.set(key, [memory]);
    });
  }

  async #changeFor(exchange: Exchange): Promise<Change> {
    const { report, options } = this.#import;
    const { id, place, steps, earlierIds, keptEarlierIds } = exchange;
    const own = this.#stored.get(id) ?? [];
    const messages = earlierIds.flatMap((earlier) => this.#stored.get(earlier) ?? []);
    const { ids: facts = [], hasForgotten = false } = (await this.#links?.of(exchange)) ?? {};
    if (hasForgotten || exchange.hasForgotten === true) {
      await this.#leaveOut(exchange, [...own, ...messages]);
      return { parts: [], outdated: [] };
    }
    const isLagging = own.some(({ metadata }) => Number(metadata?.[originKeys.steps]) > steps);
    const isCorrected = [...own, ...messages].some(({ superseded }) => superseded === true);
    if (isLagging || isCorrected) {
      report.alreadyStored += exchange.parts.length;
      return { parts: [], outdated: [] };
    }
    const mayStayOut = own.length === 0 && options.restore !== true;
    if (mayStayOut && (await this.#hasForgottenMessage(exchange))) {
      report.forgotten += exchange.parts.length;
      return { parts: [], outdated: messages.flatMap(({ id: each }) => (keptEarlierIds.includes(each) ? [] : each)) };
    }
    const origin = { ...this.#project, ...(facts.length > 0 && { [originKeys.facts]: facts }) };
    // Release 0.6.0 also linked facts that had the words of a request. A new reading replaces one with such links.
    const hasOrigin = (memory: Stored): boolean =>
      isDeepStrictEqual(new Set(factsOf(memory)), new Set(facts)) &&
      (hasProject(memory) || exchange.project === undefined);
    const mentionsForgotten = exchange.isWithdrawn || (await this.#links?.mentionsGone(exchange)) === true;
    const outdated = new Set([...own, ...messages]);
    const parts = exchange.parts.flatMap((part, index) => {
      const partId = exchangePartIdOf(id, index);
      const readings = own.filter((memory) => memory.id.startsWith(partId));
      const same = readings.findLast((memory) => spokenIn(memory) === spokenIn(part) && hasOrigin(memory));
      if (same !== undefined) {
        outdated.delete(same);
        report.alreadyStored += 1;
        return [];
      }
      const generation = Math.max(0, ...readings.map((memory) => Number(memory.id.slice(partId.length + 1)) + 1));
      const metadata = { ...(part['metadata'] as Fields), ...origin };
      return { place, fields: { ...part, metadata }, id: partId, generation, facts: exchange.facts, mentionsForgotten };
    });
    return { parts, outdated: [...outdated].map((memory) => memory.id) };
  }

  /** An exchange that has stored a forgotten fact is not imported. What the node has of it stays, and is named. */
  async #leaveOut({ id, place, parts }: Exchange, stored: readonly Stored[]): Promise<void> {
    const { report, options } = this.#import;
    if (stored.length > 0) {
      const ids = stored.map((memory) => memory.id);
      const command = forgetCommandFor(ids, options);
      report.alreadyStored += parts.length;
      report.add(remark(`an exchange has a fact that is gone, and stays as it is; \`${command}\` removes it`, place));
      return;
    }
    // Without these tombstones, an import after the fact's time of expiry would take the forget for an expiry.
    await this.#tombstones.bury(parts.map((_, index) => exchangePartIdOf(id, index)));
    report.forgotten += parts.length;
    report.add(remark(statingRemark, place));
  }

  /** The exchange would bring such a message back, so its other messages stay as they are. */
  async #hasForgottenMessage({ earlierIds: [first], keptEarlierIds }: Exchange): Promise<boolean> {
    if (first === undefined) return false;
    this.#hasMessages ??= (await this.#tombstones.stateOf(first)) !== 'unknown';
    for (const id of this.#hasMessages ? keptEarlierIds : [])
      if (!this.#stored.has(id) && (await this.#tombstones.isForgottenOnPurpose(id))) return true;
    return false;
  }

  async #apply(changes: readonly Change[]): Promise<void> {
    this.#unsent.clear();
    const { sender, report, options } = this.#import;
    const failed = new Set<string>();
    let open = changes.flatMap(({ parts }) => parts);
    while (open.length > 0) {
      const lines = open.map(({ place, fields, id, generation }) => {
        const draft = { kind: 'draft', place, fields, id: withGeneration(id, generation), isDerived: true } as const;
        // A part is far shorter than a line may be.
        return lineOf(draft, options.space) as Line;
      });
      const results = new Map<Line, BatchLine>();
      try {
        await sender.send(lines, results);
      } finally {
        for (const [line, result] of results)
          if (result.error?.code !== 'id_forgotten' && !report.count(line, result))
            failed.add(open[lines.indexOf(line)]!.id);
      }
      const next = await inBatches(open, requestsAtOnce, async (part, at) => {
        const [{ error }, id] = [results.get(lines[at]!)!, withGeneration(part.id, part.generation)];
        if (error === undefined) this.#links?.noteStored(id, part.facts);
        if (error === undefined && part.mentionsForgotten) report.add(remark(mentionRemark(id, options), part.place));
        if (error?.code !== 'id_forgotten') return [];
        const generation = await this.#tombstones.openGeneration(part.id, part.generation);
        if (generation !== part.generation) return [{ ...part, generation }];
        if (options.restore === true) {
          await this.#tombstones.remove([id]);
          return [{ ...part, generation: generation + 1 }];
        }
        report.forgotten += 1;
        report.add(remark(forgottenRemark, part.place));
        return [];
      });
      open = next.flat();
    }
    const going = changes.flatMap(({ parts, outdated }) => (parts.some(({ id }) => failed.has(id)) ? [] : outdated));
    for (let at = 0; at < going.length; at += removalsAtOnce)
      await this.#tombstones.remove(going.slice(at, at + removalsAtOnce));
    report.replaced += going.length;
  }
}
