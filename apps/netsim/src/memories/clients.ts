import type { Completion, History, HistoryRecorder, Operation, Request, Result } from '@engram/cluster/testing';
import { EngramError, parseSpaceId, type MemoryId, type Random, type SpaceId } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { MemoryOperations } from '@engram/engine/node';
import type { SimulatedCluster } from './cluster.js';
import type { EngramProcess } from './engram-process.js';
import type { Habit } from './habits.js';

/** The timeout that a client gives to a node, and how much longer it waits for a node that does not answer. */
const budgetMs = 3_000;
const patienceMs = 500;
const repeatsMax = 8;

/** The result of a request: done, certainly not done, or unknown. */
type Outcome<Result> =
  { readonly kind: 'done'; readonly result: Result } | { readonly kind: 'refused' | 'unknown'; readonly code: string };

/** The content of a memory in an answer, nothing if there is none, or unknown. */
export type Answer =
  { readonly kind: 'content'; readonly content: string } | { readonly kind: 'nothing' } | { readonly kind: 'unknown' };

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

export interface ClientsOptions {
  readonly cluster: SimulatedCluster;
  readonly history: HistoryRecorder;
  readonly habits: ReadonlySet<Habit>;
  readonly random: Random;
  readonly violation: (what: string) => void;
  readonly count: (what: string) => void;
}

/** Clients that store, forget and read through any node that they reach. */
export class Clients {
  readonly spaces: readonly SpaceId[] = ['travel', 'kitchen', 'garden', 'music', 'letters'].map(parseSpaceId);
  readonly #options: ClientsOptions;
  readonly #known = new Map<string, Known>();
  #isDiaryOpen = false;
  #written = 0;

  constructor(options: ClientsOptions) {
    this.#options = options;
  }

  /** Runs one client. */
  async work(name: string, isOver: () => boolean): Promise<void> {
    const { cluster, random, habits } = this.#options;
    while (!isOver()) {
      await sleep(cluster.clock, 2 + random.below(60));
      const dice = random.float();
      if (this.#isDiaryOpen && random.chance(0.3)) await this.#writeDiary(name);
      if (dice < 0.1 && habits.has('forgets')) await this.#forget(name);
      else if (dice < 0.35 && habits.has('reads')) await this.#read(name);
      // All clients share ids. A new one starts every 1.5 s, and the last six stay in use, also during a failover.
      else if (dice < 0.55 && habits.has('contests'))
        await this.#store(name, `shared-${Math.floor(cluster.world.nowMs / 1_500) - random.below(6)}` as MemoryId);
      else await this.#store(name);
    }
  }

  /** Lets every side of a network partition write to the diary from now on. */
  async openDiary(): Promise<void> {
    const open = (operations: MemoryOperations): Promise<unknown> =>
      operations.setSpacePolicy(diary, { partitionPolicy: 'available' });
    while ((await this.#ask(this.#anyNode(), open)).kind !== 'done') await sleep(this.#options.cluster.clock, 200);
    this.#isDiaryOpen = true;
  }

  async #writeDiary(name: string): Promise<void> {
    const { cluster, random, count } = this.#options;
    // Some pages are written by several clients at once. One of them keeps its content.
    const id = (
      random.chance(0.3) ? `menu-${Math.floor(cluster.world.nowMs / 1_500)}` : `page-${++this.#written}`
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

  /** What the clients were answered, and what the replicas have now, as if each was read. */
  historyWithReplicas(): History {
    const { history, cluster } = this.#options;
    // A disk that is lost takes the provisional writes of its node with it.
    const hasLostDisk = cluster.machines.some((machine) => machine.hasLostDisk);
    const sure = hasLostDisk
      ? history.operations.map((each) => (each.provisional === true ? { ...each, outcome: 'info' as const } : each))
      : history.operations;
    const atMs = cluster.world.nowMs;
    const read = [...this.#known.entries()].flatMap(([key, { space, id }]) =>
      cluster.holders(space).flatMap((node): readonly Operation[] => {
        const copy = node.copyOf(space, id);
        if (copy.kind === 'unknown') return [];
        const value = copy.kind === 'content' ? copy.content : null;
        const about = { client: 'the replica', node: node.id, startMs: atMs, endMs: atMs, outcome: 'ok' } as const;
        return [{ call: 'read', key, level: 'copy', value, ...about }];
      }),
    );
    return { operations: [...sure, ...read], healedAtMs: atMs };
  }

  /** Repeats a store on one node until it succeeds. */
  async storeThrough(node: EngramProcess): Promise<void> {
    const draft = { space: this.spaces[0]!, content: 'Are you there?', tags: [] };
    while ((await this.#ask(node, (operations) => operations.store(draft, { ack: 'quorum' }))).kind !== 'done')
      await sleep(this.#options.cluster.clock, 200);
  }

  /** Checks that nodes that report ready accept writes to any space at the first attempt. */
  async holdToReadiness(nodes: readonly EngramProcess[]): Promise<void> {
    await Promise.all(
      nodes.flatMap((node) =>
        this.spaces.map(async (space) => {
          const outcome = await this.#ask(node, (operations) =>
            operations.store({ space, content: 'Are you ready?', tags: [] }),
          );
          if (outcome.kind !== 'done')
            this.#options.violation(
              `${node.id} said that it is ready, and refused a write to ${space}: ${outcome.code}`,
            );
        }),
      ),
    );
  }

  /** Stores with an id of the client, or with an idempotency key, from which the node derives the id. */
  async #store(client: string, shared?: MemoryId): Promise<void> {
    const { random, habits, count, violation, cluster } = this.#options;
    const number = ++this.#written;
    const space = random.pick(this.spaces);
    const content = `memory ${number} of ${client}`;
    const id = shared ?? (random.chance(0.5) ? (`m${number}` as MemoryId) : undefined);
    const draft = { space, content, tags: [], ...(id !== undefined && { id }) };
    const options = {
      ack: random.chance(0.1) ? ('all' as const) : ('quorum' as const),
      ...(id === undefined && { idempotencyKey: `key-${number}` }),
    };
    if (id !== undefined) this.#knownAs(space, id);
    for (let tries = 1; ; tries++) {
      const node = this.#anyNode();
      const key = id === undefined ? {} : { key: `${space}/${id}` };
      const end = this.#begin(client, node, { call: 'write', ...key, value: content });
      const outcome = await this.#ask(node, (operations) => operations.store(draft, options));
      count(outcome.kind === 'done' ? 'acknowledged' : `${outcome.kind} ${outcome.code}`);
      if (outcome.kind === 'done') {
        const { memory, durability } = outcome.result;
        end.ok({ key: `${space}/${memory.id}`, ...(durability.token && { position: durability.token }) });
        this.#knownAs(space, memory.id).content = content;
        const wrong = this.#tooFewCopies(space, memory.id, content);
        if (wrong !== undefined) violation(wrong);
        return;
      }
      ended(end, outcome);
      if (outcome.kind === 'refused' && outcome.code === 'nobody-there') await sleep(cluster.clock, 200);
      if (outcome.kind === 'refused' || !habits.has('repeats') || tries > repeatsMax) return;
      count('repeated');
      await sleep(cluster.clock, 50 + random.below(500));
    }
  }

  /**
   * Checks that a write is on a quorum of two of three replicas, on running or stopped machines. A replica that has
   * lost its disk since then counts as well.
   */
  #tooFewCopies(space: SpaceId, id: MemoryId, content: string): string | undefined {
    const { cluster } = this.#options;
    const having = cluster.machines.filter(({ latest, hasLostDisk }) => {
      const copy = hasLostDisk ? undefined : latest?.copyOf(space, id);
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
      await sleep(cluster.clock, 50 + random.below(500));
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

  #knownAs(space: SpaceId, id: MemoryId): Known {
    const key = `${space}/${id}`;
    const known = this.#known.get(key) ?? { space, id };
    this.#known.set(key, known);
    return known;
  }

  #begin(client: string, node: EngramProcess | undefined, request: Request): Completion {
    return this.#options.history.begin(client, node?.id, request);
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
    const silence = sleep(this.#options.cluster.clock, budgetMs + patienceMs).then(() => ({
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
