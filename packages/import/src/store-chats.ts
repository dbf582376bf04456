/**
 * Stores the exchanges of conversations. A transcript grows, so an exchange replaces an earlier reading of itself, and the
 * single messages that release 0.3.0 stored of it. It is stored before those are removed.
 */
import { isDeepStrictEqual } from 'node:util';
import { EngramError } from '@engram/kernel';
import type { Wire } from '@engram/contract/wire';
import { inBatches } from '@engram/common/in-batches';
import { covers, marksOfMemory, marksOfProject } from '@engram/agents/opt-outs';
import { factsOf, filePrefixIn, originKeys } from '@engram/agents/origins';
import { optOutsOf } from '@engram/contract/client/node-search';
import type { BatchLine } from '@engram/contract/client/api-client';
import { forgetCommandFor } from '@engram/agents/forget-command';
import { WaitingCopies, type Copy } from './chat-copies.js';
import { NamedRemarks } from './chat-remarks.js';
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

const noChange: Change = { parts: [], outdated: [] };

const projectKeys: readonly string[] = [
  originKeys.project,
  originKeys.projectName,
  originKeys.clone,
  originKeys.within,
];

const forgottenRemark = 'an exchange that was forgotten or has expired is not stored again; --restore brings it back';
const statingRemark = 'an exchange is left out, because it has stored, quoted or deleted a fact that was forgotten';
const partlyForgottenRemark = 'an exchange of which a part was forgotten takes no new text; --restore brings all of it';

/** The words may be about something else, so the command must not be one to paste as it is. */
function mentionRemark(id: string, options: NotesImport['options']): string {
  const command = forgetCommandFor([], options);
  return `the exchange ${id} may mention a forgotten fact, and stays; if it does, \`${command} -- ID\` removes it`;
}

const hasProject = ({ metadata = {} }: Stored): boolean => originKeys.project in metadata;
const isCorrected = (stored: readonly Stored[]): boolean => stored.some(({ superseded }) => superseded === true);
const isLater = (stored: readonly Stored[], steps: number): boolean =>
  stored.some(({ metadata }) => Number(metadata?.[originKeys.steps]) > steps);

export function storeChats(given: NotesImport, entries: AsyncIterable<Entry> | Iterable<Entry>): Promise<void> {
  return new ChatImport(given).run(entries);
}

class ChatImport {
  readonly #import: NotesImport;
  readonly #space: string;
  readonly #tombstones: Tombstones;
  readonly #links: FactLinks | undefined;
  readonly #chunker = new Chunker<Change>();
  readonly #copies = new WaitingCopies();
  #optOuts: Awaited<ReturnType<typeof optOutsOf>> = [];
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
    const { cli, node, report } = this.#import;
    if (node !== undefined) this.#optOuts = await withRetries(cli, () => optOutsOf(node, this.#space));
    const exportRows = new ExportRows(this.#import);
    const named = new NamedRemarks();
    for await (const entry of entries) {
      if (entry.kind === 'remark' && entry.name !== undefined) named.add(entry.text, entry.name, entry.place);
      else if (entry.kind === 'failure' || entry.kind === 'remark') report.add(entry);
      if (entry.kind !== 'exchange') continue;
      if (entry.exportedBy !== undefined) await exportRows.note(entry.exportedBy);
      if (entry.isFirst && this.#copies.isFull) await this.#addCopies();
      if (entry.isFirst) this.#beginConversation();
      this.#copies.noteRequests(entry);
      if (entry.copyOf !== undefined || entry.unmarkedCopy !== undefined) this.#copies.add(entry);
      else await this.#add(entry, () => this.#changeFor(entry));
    }
    await this.#addCopies();
    await this.#apply(this.#chunker.take());
    for (const each of named.all()) report.add(each);
    if (this.#import.options.dryRun === true) return;
    for (const id of (await this.#links?.completeForgets()) ?? []) report.removed('a chat', id);
  }

  async #add(exchange: Exchange, changeFor: () => Promise<Change>): Promise<void> {
    const { report, onStep } = this.#import;
    for (const id of [exchange.id, ...exchange.earlierIds.slice(0, 1)]) await this.#list(filePrefixIn(id)!);
    const marks = [...marksOfProject(exchange.project), ...marksOfMemory({ metadata: this.#project })];
    if (this.#optOuts.some((optOut) => covers(optOut, marks))) {
      report.hasOptOut = true;
      if (exchange.isFirst) report.add(remark('a chat is left out, because its project has opted out', exchange.place));
      return;
    }
    const change = await changeFor();
    report.lines += exchange.parts.length;
    report.masked += exchange.secrets;
    const characters = change.parts.reduce((sum, { fields }) => sum + String(fields['content']).length, 0);
    const full = this.#chunker.add(change, characters);
    if (full !== undefined) await this.#apply(full);
    onStep();
  }

  async #addCopies(): Promise<void> {
    let prefix: string | undefined;
    for (const copy of this.#copies.take()) {
      if (prefix !== filePrefixIn(copy.exchange.id)) this.#beginConversation();
      prefix = filePrefixIn(copy.exchange.id);
      await this.#add(copy.exchange, () => this.#changeForCopy(copy));
    }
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

  /** Release 0.8.0 stored a copy under the id that it has in its branch, so it may be stored or forgotten there too. */
  async #changeForCopy({ exchange, sourceIds, otherAnswerId }: Copy): Promise<Change> {
    if (sourceIds.length === 0) return this.#changeFor(exchange);
    const { report, options } = this.#import;
    const { id, parts, place, steps } = exchange;
    const otherIds = [...sourceIds, otherAnswerId].filter((other) => other !== id);
    for (const other of otherIds) await this.#list(filePrefixIn(other)!);
    const own = this.#stored.get(id) ?? [];
    const others = otherIds.map((other) => this.#stored.get(other) ?? []);
    const isElsewhere = others.some((stored) => isDeepStrictEqual(stored.map(spokenIn), parts.map(spokenIn)));
    if (isElsewhere || others.some(isCorrected)) {
      report.alreadyStored += parts.length;
      const isSurplus = isElsewhere && !isCorrected(own) && !isLater(own, steps);
      return { parts: [], outdated: isSurplus ? own.map((memory) => memory.id) : [] };
    }
    for (const each of options.restore === true ? [] : [id, ...otherIds]) {
      if (!(await this.#hasForgottenPart(each, parts.length))) continue;
      if (own.length > 0) report.alreadyStored += parts.length;
      else report.forgotten += parts.length;
      report.add(remark(own.length > 0 ? partlyForgottenRemark : forgottenRemark, place));
      return noChange;
    }
    if (own.length > 0) return this.#changeFor(exchange);
    // Without steps it gives way to whatever the first chat shows, if that comes in a later import.
    const asEarliest = parts.map((part) => ({
      ...part,
      metadata: { ...(part['metadata'] as Fields), [originKeys.steps]: 0 },
    }));
    const first = sourceIds.at(-1)!;
    return this.#changeFor({ ...exchange, id: this.#stored.has(first) ? otherAnswerId : first, parts: asEarliest });
  }

  async #changeFor(exchange: Exchange): Promise<Change> {
    const { report, options } = this.#import;
    const { id, place, steps, earlierIds, keptEarlierIds } = exchange;
    const own = this.#stored.get(id) ?? [];
    const messages = earlierIds.flatMap((earlier) => this.#stored.get(earlier) ?? []);
    const { ids: facts = [], hasForgotten = false } = (await this.#links?.of(exchange)) ?? {};
    if (hasForgotten || exchange.hasForgotten === true) {
      await this.#leaveOut(exchange, [...own, ...messages]);
      return noChange;
    }
    if (isLater(own, steps) || isCorrected([...own, ...messages])) {
      report.alreadyStored += exchange.parts.length;
      return noChange;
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
    // The node refuses a forgotten part, but in another reading its words may lie in any part.
    const mayMoveWords = parts.length > 0 && (exchange.parts.length > 1 || own.length > 0);
    if (mayMoveWords && options.restore !== true && (await this.#hasForgottenPart(id, exchange.parts.length))) {
      report.forgotten += parts.length;
      report.add(remark(own.length > 0 && outdated.size > 0 ? partlyForgottenRemark : forgottenRemark, place));
      return noChange;
    }
    return { parts, outdated: [...outdated].map((memory) => memory.id) };
  }

  /** An exchange of which nothing is stored is new, or has lost its first part. */
  async #hasForgottenPart(id: string, count: number): Promise<boolean> {
    const stored = new Set(this.#stored.get(id)?.map((memory) => Number.parseInt(memory.id.slice(id.length + 1), 10)));
    const end = stored.size === 0 ? 1 : Math.max(count, Math.max(...stored) + 2);
    for (let index = 0; index < end; index++)
      if (!stored.has(index) && (await this.#tombstones.isForgottenOnPurpose(exchangePartIdOf(id, index)))) return true;
    return false;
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
