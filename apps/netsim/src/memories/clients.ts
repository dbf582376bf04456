import {
  HistoryRecorder,
  type Completion,
  type History,
  type Operation,
  type Request,
  type Result,
} from '@engram/cluster/testing';
import type { MemoryOperations } from '@engram/engine/node';
import { EngramError, parseSpaceId, type MemoryId, type Random, type SpaceId } from '@engram/kernel';
import { partitionOf } from '@engram/placement';
import { keysOf } from '../clusters/clients.js';
import type { Write } from '../clusters/history.js';
import type { MemorySettings } from '../clusters/plan.js';
import type { MemoryCluster } from './cluster.js';
import type { EngramProcess } from './engram-process.js';
import type { Violation } from './play.js';

/** The timeout that a client gives to a node, and how much longer it waits for a node that does not answer. */
const budgetMs = 3_000;
const patienceMs = 500;
const repeatsMax = 8;

/** The result of a request: done, certainly not done, or unknown. */
type Outcome<Result> =
  { readonly kind: 'done'; readonly result: Result } | { readonly kind: 'refused' | 'unknown'; readonly code: string };

/** A memory that a client has tried to store. */
interface Known {
  readonly space: SpaceId;
  readonly id: MemoryId;
  /** Once a quorum has acknowledged it. */
  content?: string;
  mayBeForgotten?: boolean;
}

/** The space that every side of a network partition may write. */
const diary = parseSpaceId('diary');
/** The word of the memories that searches look for. */
const mark = 'landmark';

export interface ClientsOptions {
  readonly cluster: MemoryCluster;
  readonly settings: MemorySettings;
  readonly violation: Violation;
  readonly count: (what: string) => void;
}

/** Clients that store, forget, read and recall through any node that they reach. */
export class Clients {
  /** The stores that no other client contests, for the transcript and the timeline. */
  readonly writes: Write[] = [];
  /** One in each partition. */
  readonly #spaces: readonly SpaceId[];
  readonly #options: ClientsOptions & { readonly random: Random };
  readonly #history: HistoryRecorder;
  readonly #known = new Map<string, Known>();
  #isDiaryOpen = false;
  #written = 0;

  constructor(options: ClientsOptions) {
    const { cluster, settings } = options;
    this.#options = { ...options, random: cluster.world.random('clients') };
    this.#spaces = keysOf(settings.partitions).map(parseSpaceId);
    this.#history = new HistoryRecorder(() => cluster.nowMs);
  }

  /** Runs all clients. */
  work(isOver: () => boolean): Promise<unknown> {
    const { cluster, random, settings } = this.#options;
    const { clients, pauseMsMax, habits } = settings;
    const work = async (name: string): Promise<void> => {
      while (!isOver()) {
        await cluster.sleep(2 + random.below(pauseMsMax));
        const dice = random.float();
        if (this.#isDiaryOpen && random.chance(0.3)) await this.#writeDiary(name);
        if (dice < 0.1 && habits.includes('forgets')) await this.#forget(name);
        else if (dice < 0.35 && habits.includes('reads')) await this.#read(name);
        // All clients share ids. A new one starts every 1.5 s, and the last six stay in use, also during a failover.
        else if (dice < 0.55 && habits.includes('contests'))
          await this.#store(name, `shared-${Math.floor(cluster.nowMs / 1_500) - random.below(6)}` as MemoryId);
        else if (dice > 0.96 && habits.includes('searches')) await this.#search(name);
        else await this.#store(name);
      }
    };
    return Promise.all(Array.from({ length: clients }, (_, index) => work(`client${index + 1}`)));
  }

  /** Lets every side of a network partition write to the diary from now on. */
  async openDiary(): Promise<void> {
    const open = (operations: MemoryOperations): Promise<unknown> =>
      operations.setSpacePolicy(diary, { partitionPolicy: 'available' });
    while ((await this.#ask(this.#anyNode(), open)).kind !== 'done') await this.#options.cluster.sleep(200);
    this.#isDiaryOpen = true;
  }

  /** Gives the spaces a time to live that no memory reaches during a run. */
  async limitLifetimes(): Promise<void> {
    for (const space of this.#spaces) {
      const limit = (operations: MemoryOperations): Promise<unknown> =>
        operations.setSpacePolicy(space, { ttlMs: 90 * 86_400_000 });
      while ((await this.#ask(this.#anyNode(), limit)).kind !== 'done') await this.#options.cluster.sleep(200);
    }
  }

  async #writeDiary(name: string): Promise<void> {
    const { cluster, random, count } = this.#options;
    // Some pages are written by several clients at once. One of them keeps its content.
    const id = (
      random.chance(0.3) ? `menu-${Math.floor(cluster.nowMs / 1_500)}` : `page-${++this.#written}`
    ) as MemoryId;
    const content = `${name} wrote ${++this.#written}`;
    const node = this.#anyNode();
    this.#knownAs(diary, id);
    const end = this.#begin(name, node, { call: 'write', key: `${diary}/${id}`, value: content });
    const outcome = await this.#ask(node, (operations) => operations.store({ space: diary, id, content, tags: [] }));
    if (outcome.kind !== 'done') return ended(end, outcome);
    const isProvisional = outcome.result.durability.reached === 'provisional';
    end.ok(isProvisional ? { provisional: true } : {});
    count(isProvisional ? 'provisional' : 'acknowledged');
  }

  /** What the clients were answered. A disk that is lost takes the provisional writes of its node with it. */
  history(): History {
    const { operations } = this.#history;
    if (!this.#options.cluster.machines.some(({ hasLostDisk }) => hasLostDisk)) return { operations };
    return { operations: operations.map((each) => (each.provisional === true ? { ...each, outcome: 'info' } : each)) };
  }

  /** The same, and what the replicas have now, as if each was read. */
  historyWithReplicas(): History {
    const { cluster } = this.#options;
    const atMs = cluster.nowMs;
    const read = [...this.#known.entries()].flatMap(([key, { space, id }]) =>
      cluster.holders(space).flatMap((node): readonly Operation[] => {
        const copy = node.copyOf(space, id);
        if (copy.kind === 'unknown') return [];
        const value = copy.kind === 'content' ? copy.content : null;
        const about = { client: 'the replica', node: node.id, startMs: atMs, endMs: atMs, outcome: 'ok' } as const;
        return [{ call: 'read', key, level: 'copy', value, ...about }];
      }),
    );
    return { operations: [...this.history().operations, ...read], healedAtMs: atMs };
  }

  /** Repeats a store on one node until it succeeds. */
  async storeThrough(node: EngramProcess): Promise<void> {
    const draft = { space: this.#spaces[0]!, content: 'Are you there?', tags: [] };
    while ((await this.#ask(node, (operations) => operations.store(draft, { ack: 'quorum' }))).kind !== 'done')
      await this.#options.cluster.sleep(200);
  }

  /** Checks that nodes that report ready accept writes to any space at the first attempt. */
  async holdToReadiness(nodes: readonly EngramProcess[]): Promise<void> {
    await Promise.all(
      nodes.flatMap((node) =>
        this.#spaces.map(async (space) => {
          const outcome = await this.#ask(node, (operations) =>
            operations.store({ space, content: 'Are you ready?', tags: [] }),
          );
          if (outcome.kind !== 'done')
            this.#options.violation(
              'ready-is-ready',
              `${node.id} said that it is ready, and refused a write to ${space}: ${outcome.code}`,
            );
        }),
      ),
    );
  }

  /** Stores with an id of the client, or with an idempotency key, from which the node derives the id. */
  async #store(client: string, shared?: MemoryId): Promise<void> {
    const { random, settings, count, violation, cluster } = this.#options;
    const number = ++this.#written;
    const space = random.pick(this.#spaces);
    const id = shared ?? (random.chance(0.5) ? (`m${number}` as MemoryId) : undefined);
    const marked = id !== undefined && id !== shared && random.chance(0.1);
    const content = `${marked ? mark : 'memory'} ${number} of ${client}`;
    const draft = { space, content, tags: [], ...(id !== undefined && { id }) };
    const options = {
      ack: random.chance(0.1) ? ('all' as const) : ('quorum' as const),
      ...(id === undefined && { idempotencyKey: `key-${number}` }),
    };
    if (id !== undefined) this.#knownAs(space, id);
    for (let tries = 1; ; tries++) {
      const node = this.#anyNode();
      const key = id === undefined ? {} : { key: `${space}/${id}` };
      const end = this.#begin(client, node, { call: 'write', ...key, value: content, marked });
      const startMs = cluster.nowMs;
      const outcome = await this.#ask(node, (operations) => operations.store(draft, options));
      if (node && shared === undefined)
        this.writes.push({
          number: this.writes.length,
          node: node.id,
          partition: partitionOf(space, settings.partitions),
          ack: options.ack,
          startMs,
          endMs: cluster.nowMs,
          outcome: ({ done: 'acknowledged', refused: 'failed', unknown: 'unknown' } as const)[outcome.kind],
          ...(outcome.kind !== 'done' && { reason: outcome.code }),
        });
      count(outcome.kind === 'done' ? 'acknowledged' : `${outcome.kind} ${outcome.code}`);
      if (outcome.kind === 'done') {
        const { memory, durability } = outcome.result;
        end.ok({ key: `${space}/${memory.id}`, ...(durability.token && { position: durability.token }) });
        this.#knownAs(space, memory.id).content = content;
        const wrong = this.#tooFewCopies(space, memory.id, content);
        if (wrong !== undefined) violation('quorum-has-it', wrong);
        return;
      }
      ended(end, outcome);
      if (outcome.kind === 'refused' && outcome.code === 'nobody-there') await cluster.sleep(200);
      if (outcome.kind === 'refused' || !settings.habits.includes('repeats') || tries > repeatsMax) return;
      count('repeated');
      await cluster.sleep(50 + random.below(500));
    }
  }

  /**
   * Checks that a write is on a quorum of two of three replicas, on running or stopped machines. A replica that has
   * lost its disk since then counts as well.
   */
  #tooFewCopies(space: SpaceId, id: MemoryId, content: string): string | undefined {
    const { cluster } = this.#options;
    const having = cluster.machines.filter(({ opener, hasLostDisk }) => {
      const copy = hasLostDisk ? undefined : opener?.copyOf(space, id);
      return copy === undefined || copy.kind === 'unknown' || (copy.kind === 'content' && copy.content === content);
    });
    if (having.length >= 2 || this.#knownAs(space, id).mayBeForgotten === true) return undefined;
    return `"${content}" was acknowledged at quorum as ${space}/${id}, and is on ${having.length === 0 ? 'no disk at all' : `no disk but that of ${having[0]!.id}`}`;
  }

  async #forget(client: string): Promise<void> {
    const { random, count, cluster } = this.#options;
    const stored = [...this.#known.values()].filter(({ space, content }) => space !== diary && content !== undefined);
    if (stored.length === 0) return;
    const known = random.pick(stored);
    const { space, id } = known;
    known.mayBeForgotten = true;
    for (let tries = 1; tries <= repeatsMax; tries++) {
      const node = this.#anyNode();
      const end = this.#begin(client, node, { call: 'remove', key: `${space}/${id}` });
      const outcome = await this.#ask(node, (operations) => operations.forget(space, id, { ack: 'quorum' }));
      if (outcome.kind === 'done') {
        end.ok();
        count('forgotten');
        if (random.chance(0.7)) return;
      } else {
        ended(end, outcome);
        if (outcome.kind === 'refused' && outcome.code !== 'unavailable') return;
      }
      await cluster.sleep(50 + random.below(500));
    }
  }

  async #read(client: string): Promise<void> {
    const { random } = this.#options;
    const known = [...this.#known.values()].filter(({ space }) => space !== diary);
    if (known.length === 0) return;
    // Recent writes are the ones that a replica may lack.
    const { space, id, content } = random.pick(random.chance(0.7) ? known.slice(-20) : known);
    const node = this.#anyNode();
    const end = this.#begin(client, node, { call: 'read', key: `${space}/${id}`, level: 'primary' });
    const byWords = random.chance(0.3) ? content : undefined;
    const outcome = await this.#ask(node, (operations) =>
      byWords === undefined ? got(operations, space, id) : recalled(operations, space, id, byWords),
    );
    this.#options.count(`${byWords === undefined ? 'read' : 'recall'} ${outcome.kind}`);
    if (outcome.kind === 'done') end.ok(outcome.result);
    else if (outcome.code === 'memory_not_found' || outcome.code === 'space_not_found') end.ok({ value: null });
    else ended(end, outcome);
  }

  async #search(client: string): Promise<void> {
    const node = this.#anyNode();
    const end = this.#begin(client, node, { call: 'search' });
    const request = { cue: { text: mark }, spaces: this.#spaces, limit: 1_000 };
    const outcome = await this.#ask(node, (operations) => operations.recall(request));
    if (outcome.kind !== 'done') return ended(end, outcome);
    const { memories, partial } = outcome.result;
    this.#options.count(partial ? 'search partial' : 'search complete');
    // A recall also returns memories that are only similar.
    const found = memories.filter(({ memory }) => memory.content.startsWith(mark));
    end.ok({ partial, found: found.map(({ memory }) => `${memory.space}/${memory.id}`) });
  }

  #knownAs(space: SpaceId, id: MemoryId): Known {
    const key = `${space}/${id}`;
    const known = this.#known.get(key) ?? { space, id };
    this.#known.set(key, known);
    return known;
  }

  #begin(client: string, node: EngramProcess | undefined, request: Request): Completion {
    return this.#history.begin(client, node?.id, request);
  }

  #anyNode(): EngramProcess | undefined {
    const { running } = this.#options.cluster;
    return running.length === 0 ? undefined : this.#options.random.pick(running);
  }

  /** A node that is killed never answers, so each client uses its own timeout. */
  async #ask<Result>(
    process: EngramProcess | undefined,
    request: (operations: MemoryOperations) => Result | Promise<Result>,
  ): Promise<Outcome<Result>> {
    if (process === undefined) return { kind: 'refused', code: 'nobody-there' };
    const silence = this.#options.cluster.sleep(budgetMs + patienceMs).then(() => ({
      kind: 'unknown' as const,
      code: 'silence',
    }));
    const answered = process
      .request(budgetMs, request)
      .then((result) => ({ kind: 'done' as const, result }), outcomeOf);
    return Promise.race([answered, silence]);
  }
}

function outcomeOf(error: unknown): Outcome<never> {
  if (!(error instanceof EngramError)) throw error;
  return { kind: error.details['indeterminate'] === true ? 'unknown' : 'refused', code: error.code };
}

/** Records the end of a request that did not succeed. */
function ended(end: Completion, { kind, code }: Exclude<Outcome<unknown>, { readonly kind: 'done' }>): void {
  if (kind === 'refused') end.fail(code);
  else end.info(code);
}

async function got(operations: MemoryOperations, space: SpaceId, id: MemoryId): Promise<Result> {
  const { content } = await operations.get(space, id);
  return { value: content, partial: operations.staleReason !== undefined };
}

/** What a recall of a memory by its own words finds. */
async function recalled(operations: MemoryOperations, space: SpaceId, id: MemoryId, content: string): Promise<Result> {
  const { memories, partial } = await operations.recall({ cue: { text: content }, spaces: [space], limit: 50 });
  const found = memories.find(({ memory }) => memory.id === id);
  return { value: found?.memory.content ?? null, partial };
}
