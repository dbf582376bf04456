/** The generator: clients that choose at random among all operations of the API, in any space and through any node. */
import type { Random } from '@engram/kernel';
import {
  landmark,
  markOf,
  type Consistency,
  type Found,
  type Outcome,
  type Policy,
  type Stored,
  type Target,
  type WriteTerms,
} from './api.js';
import { Drafts, isLong } from './drafts.js';
import type { Habit } from './habits.js';
import {
  settle,
  type FilterForget,
  type Forget,
  type Journal,
  type Operation,
  type Scope,
  type Store,
  type Version,
} from './journal.js';
import { KeyClients } from './key-clients.js';
import { allPages } from './pages.js';
import { isAcknowledged, mayAct } from './space-model.js';

export interface ClientsOptions {
  readonly target: Target;
  readonly journal: Journal;
  readonly random: Random;
  readonly habits: readonly Habit[];
}

/** A store or a batch, which a client can send again as it was. */
interface Request {
  readonly space: string;
  readonly versions: readonly Version[];
  readonly terms: WriteTerms;
  readonly isBatch: boolean;
}

type Move = readonly [
  habit: Habit | undefined,
  weight: number,
  make: (space: string, node: string) => Promise<unknown>,
];

/** A recall from several spaces may be answered by a replica that has heard from its primary within this time. */
const searchStaleMs = 2_000;
/** A store that has no response after this time hangs. */
const hangMs = 100;
const destructive: readonly Habit[] = ['forgets', 'filters', 'policies', 'diary', 'expiry', 'deletes', 'keys'];
/** How often a client repeats a request whose outcome is unknown, or a filter that has missed a node. */
const triesMax = 6;
/** The space is gone, or the request needs a finalized upgrade. */
const isHopeless = (code: string): boolean => ['space_not_found', 'precondition_failed'].includes(code);

export class Clients {
  readonly #target: Target;
  readonly #journal: Journal;
  readonly #random: Random;
  readonly #habits: readonly Habit[];
  readonly #drafts: Drafts;
  readonly #spaces: readonly string[];
  readonly #moves: readonly Move[];
  readonly #repeatable: Request[] = [];
  /** Spaces that a client has deleted, and no client has stored to since. */
  readonly #emptied = new Set<string>();
  #keys = 0;
  #searches = 0;
  #hasInterruptedExpiry = false;

  constructor({ target, journal, random, habits }: ClientsOptions) {
    this.#target = target;
    this.#journal = journal;
    this.#random = random;
    this.#habits = habits;
    this.#drafts = new Drafts(random.fork('drafts'), habits, () => target.epochMs + target.nowMs());
    this.#spaces = [...journal.spaces.keys()];
    const changesPolicy = (['policies', 'diary', 'expiry'] as const).find((habit) => this.#has(habit)) ?? 'policies';
    const keyClients = new KeyClients({ target, journal, random, habits }, this.#drafts, (...asked) =>
      this.#recallWord(...asked),
    );
    const moves: readonly Move[] = [
      [undefined, 30, (space, node) => this.#storeNew(space, node, 1)],
      ['batches', 3, (space, node) => this.#storeNew(space, node, 2 + random.below(random.chance(0.1) ? 150 : 8))],
      ['repeats', 5, (_, node) => this.#repeatEarlier(node)],
      ['forgets', 12, (space, node) => this.#forget(space, node, this.#recent(space)?.id)],
      ['filters', 2, (space, node) => this.#forgetMatching(space, node)],
      [changesPolicy, 4, (space, node) => this.#setPolicy(space, node)],
      ['expiry', 0.1, (space, node) => this.#interruptExpiry(space, node)],
      ['deletes', 0.7, (space, node) => this.#delete(space, node)],
      ['contests', 4, (_, node) => this.#resolveConflict(node)],
      ['reads', 14, (space, node) => this.#read(space, node)],
      ['searches', 1, (_, node) => this.#search(node)],
      ['keys', 20, (space, node) => keyClients.move(space, node, this.#level())],
    ];
    // Each run favours other operations.
    this.#moves = moves
      .filter(([habit]) => habit === undefined || this.#has(habit))
      .map(([habit, weight, make]) => [habit, weight * random.pick([0.5, 1, 1, 2]), make]);
  }

  /** Runs clients until `isOver`. Each pauses for up to `pauseMsMax` between two moves. */
  async work(clients: number, pauseMsMax: number, isOver: () => boolean): Promise<void> {
    const total = this.#moves.reduce((sum, [, weight]) => sum + weight, 0);
    const client = async (): Promise<void> => {
      for (await this.#pause(pauseMsMax); !isOver(); await this.#pause(pauseMsMax)) {
        let dice = total * this.#random.float();
        const [, , make] = this.#moves.find(([, weight]) => (dice -= weight) <= 0) ?? this.#moves[0]!;
        await make(this.#random.pick(this.#spaces), this.#anyNode());
      }
    };
    await Promise.all(Array.from({ length: clients }, client));
  }

  /** Stores one memory at quorum. */
  async probe(space: string, node: string): Promise<Outcome<unknown>> {
    const versions = [this.#newVersion(space, this.#drafts.plain(), false)];
    return this.#send({ space, versions, terms: { ack: 'quorum' }, isBatch: false }, node, false);
  }

  async #storeNew(space: string, node: string, count: number): Promise<void> {
    const random = this.#random;
    const hasKey = this.#has('repeats') && random.chance(0.4);
    const versions = Array.from({ length: count }, () =>
      this.#newVersion(space, this.#drafts.next(space, this.#recent(space)?.id), hasKey),
    );
    const terms = { ...this.#level(), ...(hasKey && { idempotencyKey: `key-${++this.#keys}` }) };
    const request = { space, versions, terms, isBatch: count > 1 };
    // Without an id or a key, a retry is another memory.
    const isRepeatable = this.#has('repeats') && (hasKey || versions.every(({ draft }) => draft.id !== undefined));
    const sending = this.#send(request, node);
    if (versions.some(({ draft }) => isLong(draft))) await this.#recallMeanwhile(space);
    if (random.chance(0.25)) await this.#pileOn(sending, space, node);
    let { outcome } = await sending;
    if (isRepeatable && count < 10) this.#repeatable.push(request);
    // A user who has made a mistake takes it back at once, and at the same node.
    if (this.#has('forgets') && random.chance(0.1)) return this.#forget(space, node, versions[0]!.id);
    const isUnsure = outcome === 'unknown' || versions[0]!.stores[0]!.reached === 'provisional';
    if (isUnsure && this.#has('contests') && random.chance(0.5)) return this.#contest(space, node, versions[0]!.id);
    for (let tries = 1; isRepeatable && outcome === 'unknown' && tries < triesMax; tries++) {
      await this.#pause(500);
      ({ outcome } = await this.#send(request, this.#anyNode()));
    }
  }

  /** An index is behind only briefly after a store, so a recall at a random time would seldom meet that. */
  async #recallMeanwhile(space: string): Promise<void> {
    const recallSoon = async (): Promise<void> => {
      await this.#pause(25);
      await this.#recall(space, this.#anyNode(), this.#recent(space)!, 'primary');
    };
    await Promise.all(Array.from({ length: 4 }, recallSoon));
  }

  /** A store that hangs may have found a primary that is cut off and does not know it yet. Another kind of write follows it. */
  async #pileOn(sending: Promise<unknown>, space: string, node: string): Promise<void> {
    const hangs = await Promise.race([sending.then(() => false), this.#target.sleep(hangMs).then(() => true)]);
    const moves = this.#moves.filter(([habit]) => habit !== undefined && destructive.includes(habit));
    if (hangs && moves.length > 0) await this.#random.pick(moves)[2](space, node);
  }

  /** Mistakes show around a provisional write, or one of unknown outcome. So the client reads its id at the same node, and takes it through another. */
  async #contest(space: string, node: string, id: string | undefined): Promise<void> {
    if (id === undefined) return;
    await this.#get(space, node, id, this.#random.pick(['primary', 'any'] as const));
    await this.#pause(800);
    const versions = [this.#newVersion(space, { ...this.#drafts.next(space, undefined), id }, false)];
    for (let tries = 1; tries < triesMax; tries++, await this.#pause(800)) {
      const sent = await this.#send({ space, versions, terms: this.#level(), isBatch: false }, this.#anyNode(node));
      if (sent.outcome === 'ok' || sent.code.startsWith('id_')) break;
    }
    await this.#get(space, node, id, 'linearizable');
  }

  async #repeatEarlier(node: string): Promise<void> {
    if (this.#repeatable.length > 0) await this.#send(this.#random.pick(this.#repeatable.slice(-40)), node);
  }

  async #send(
    { space, versions, terms, isBatch }: Request,
    node: string,
    isLinearizable = terms.ack !== undefined && this.#random.chance(0.3),
  ): Promise<Outcome<unknown>> {
    const drafts = versions.map(({ draft }) => draft);
    const kinds: Operation[] = [isBatch ? 'batch' : 'store'];
    if (versions[0]!.stores.length > 0) kinds.push('retry');
    if (drafts.some(({ metadata }) => 'engram.supersedes' in metadata)) kinds.push('correction');
    if (drafts.some(({ embedding }) => embedding)) kinds.push('vector');
    if (this.#emptied.delete(space)) kinds.push('reuse');
    const call = this.#journal.begin(kinds, node, { ack: terms.ack, isLinearizable });
    const stores = versions.map((version): Store => version.stores[version.stores.push({ ...call }) - 1]!);
    const api = this.#target.api(node, isLinearizable ? 'linearizable' : undefined);
    let results: readonly Outcome<Stored>[];
    if (isBatch) {
      const batch = await api.storeBatch(space, drafts, terms);
      results = batch.outcome === 'ok' ? batch.result : drafts.map(() => batch);
    } else results = [await api.store(space, drafts[0]!, terms)];
    for (const [index, result] of results.entries()) {
      settle(stores[index]!, result, this.#target.nowMs());
      if (result.outcome !== 'ok') continue;
      Object.assign(stores[index]!, result.result);
      versions[index]!.id ??= result.result.id;
    }
    return this.#journal.end(call, results.find(({ outcome }) => outcome === 'unknown') ?? results[0]!);
  }

  async #forget(space: string, node: string, id: string | undefined): Promise<void> {
    if (id === undefined) return;
    const terms = this.#level();
    for (let tries = 1; tries < triesMax; tries++, node = this.#anyNode()) {
      const isLinearizable = terms.ack !== undefined && this.#random.chance(0.3);
      const call: Forget = this.#journal.begin(['forget'], node, { id, ack: terms.ack, isLinearizable });
      this.#journal.of(space).forgets.push(call);
      const api = this.#target.api(node, isLinearizable ? 'linearizable' : undefined);
      const forgotten = this.#journal.end(call, await api.forget(space, id, terms));
      if (forgotten.outcome === 'ok') call.reached = forgotten.result.reached;
      if (forgotten.outcome !== 'unknown' || !this.#has('repeats')) return;
      await this.#pause(500);
    }
  }

  /** Repeats the filter until no node is missing, as the command asks. */
  async #forgetMatching(space: string, node: string): Promise<void> {
    const filter = this.#drafts.filter(space);
    for (let tries = 1; tries < 4 * triesMax; tries++, node = this.#anyNode()) {
      const call: FilterForget = this.#journal.begin(['filter'], node, { filter, isComplete: true });
      this.#journal.of(space).filters.push(call);
      let step = await this.#target.api(node).forgetMatching(space, filter, undefined);
      while (step.outcome === 'ok') {
        const { next, missingNodes, reached } = step.result;
        call.isComplete &&= missingNodes.length === 0;
        if (call.reached !== 'local') call.reached = reached;
        if (next === undefined) break;
        step = await this.#target.api(this.#anyNode()).forgetMatching(space, filter, next);
        if (step.outcome === 'refused') step = { ...step, outcome: 'unknown' };
      }
      this.#journal.end(call, step);
      if (step.outcome === 'ok' ? call.isComplete : isHopeless(step.code)) return;
      await this.#pause(400);
    }
  }

  async #setPolicy(space: string, node: string): Promise<void> {
    const random = this.#random;
    const policy: Policy = {
      ...(this.#has('diary') && random.chance(0.7) && { partitionPolicy: 'available' }),
      ...(this.#has('policies') && random.chance(0.3) && { ack: random.pick(['local', 'quorum', 'all'] as const) }),
      ...(this.#has('expiry') && random.chance(0.25) && { ttlMs: random.pick([1_000, 3_000, 3_600_000]) }),
    };
    const isSet = await this.#sendPolicy(space, node, policy);
    const { ttlMs, ...others } = policy;
    if ((isSet && ttlMs === undefined) || random.chance(0.3)) return;
    // The time to live was a mistake, or the change has failed. The operator takes it back, and looks at what is left.
    const without = isSet ? others : {};
    await this.#pause(isSet ? 700 : 1);
    for (let tries = 1; tries < triesMax && !(await this.#sendPolicy(space, this.#anyNode(), without)); tries++)
      await this.#pause(500);
    await this.#list(space, this.#anyNode(), 'primary');
    await this.#pause(2_000);
    await this.readPolicy(space, this.#anyNode());
  }

  /** A short time to live meets a space that takes several steps to expire, and is lifted when the first memory is forgotten. */
  async #interruptExpiry(space: string, node: string): Promise<void> {
    if (this.#hasInterruptedExpiry) return;
    this.#hasInterruptedExpiry = true;
    const drafts = Array.from({ length: 300 }, (_, at) => ({
      ...this.#drafts.plain(),
      id: `0-${1_000 + at}`,
      tags: at === 0 ? ['first'] : [],
    }));
    const versions = drafts.map((draft) => this.#newVersion(space, draft, false));
    if ((await this.#send({ space, versions, terms: {}, isBatch: true }, node)).outcome !== 'ok') return;
    await this.#target.sleep(1_000);
    await this.#sendPolicy(space, node, { ttlMs: 1_000 });
    await this.#get(space, node, drafts.at(-1)!.id, 'primary');
    for (const untilMs = this.#target.nowMs() + 600; this.#target.nowMs() < untilMs; await this.#target.sleep(3)) {
      const stored = await this.#target.api(node).countStored(space, { tag: 'first' });
      if (stored.outcome !== 'ok' || stored.result === 0) break;
    }
    await this.#sendPolicy(space, node, {});
    await this.#get(space, node, drafts.at(-1)!.id, 'primary');
  }

  async #sendPolicy(space: string, node: string, policy: Policy): Promise<boolean> {
    const call = this.#journal.begin(['policy'], node, { policy });
    this.#journal.of(space).policies.push(call);
    this.#journal.end(call, await this.#target.api(node).setPolicy(space, policy));
    return isAcknowledged(call);
  }

  /** Most clients name the generation, and repeat a deletion whose outcome is unknown. */
  async #delete(space: string, node: string): Promise<void> {
    const askedMs = this.#target.nowMs();
    const counted = this.#random.chance(0.8) ? await this.#target.api(node).generationOf(space) : undefined;
    if (counted !== undefined && counted.outcome !== 'ok') return;
    const generation = counted?.result;
    for (let tries = this.#random.chance(0.2) ? 1 : 4 * triesMax; tries > 0; tries--, node = this.#anyNode()) {
      const call = this.#journal.begin(['deletion'], node, { generation, askedMs });
      this.#journal.of(space).deletions.push(call);
      const deleted = this.#journal.end(call, await this.#target.api(node).deleteSpace(space, generation));
      if (deleted.outcome === 'ok') {
        this.#drafts.deleted(space);
        return void this.#emptied.add(space);
      }
      if (generation === undefined || isHopeless(deleted.code)) return;
      await this.#pause(400);
    }
  }

  async #resolveConflict(node: string): Promise<void> {
    const api = this.#target.api(node);
    const listed = await api.conflicts();
    // Without a list, a client tries an id that it has contested. Otherwise hardly a decision would meet an outage.
    const ours =
      listed.outcome === 'ok'
        ? listed.result.memories.filter(({ space }) => this.#spaces.includes(space))
        : this.#contested();
    if (ours.length === 0) return;
    const { space, id } = this.#random.pick(ours);
    const call = this.#journal.begin(['resolve'], node, {});
    const resolved = await api.resolveConflict(space, id, this.#random.chance(0.7) ? 'keep_both' : 'undo');
    if (this.#journal.end(call, resolved).outcome !== 'refused') this.#journal.of(space).resolvedIds.add(id);
  }

  /** The ids under which several versions may have been stored. */
  #contested(): readonly { readonly space: string; readonly id: string }[] {
    return this.#spaces.flatMap((space) => {
      const ids = this.#journal
        .of(space)
        .versions.flatMap(({ id, stores }) => (id !== undefined && stores.some(mayAct) ? id : []));
      return ids.filter((id, at) => ids.indexOf(id) < at).map((id) => ({ space, id }));
    });
  }

  async #read(space: string, node: string): Promise<void> {
    const consistency = this.#random.pick(['linearizable', 'primary', 'primary', 'any'] as const);
    const version = this.#recent(space);
    const dice = this.#random.float();
    if (dice < 0.08) return this.#list(space, node, consistency);
    if (dice < 0.13) return this.#pages(space, node, version, consistency);
    if (dice < 0.2 || version?.id === undefined) return this.readPolicy(space, node);
    if (dice < 0.75) return this.#get(space, node, version.id, consistency);
    return this.#recall(space, node, version, consistency);
  }

  async #recall(space: string, node: string, { draft }: Version, consistency: Consistency): Promise<void> {
    const { content, embedding } = draft;
    const cue = embedding ? { embedding } : { text: markOf(content) };
    const scope = { kind: 'recall', word: markOf(content) } as const;
    await this.#record([space], node, scope, consistency, this.#target.api(node, consistency).recall(space, cue));
  }

  async readPolicy(space: string, node: string): Promise<void> {
    const call = this.#journal.begin(['read'], node, {});
    const read = this.#journal.end(call, await this.#target.api(node).policy(space));
    if (read.outcome === 'ok' && !read.result.partial)
      this.#journal.of(space).policyReads.push({ ...call, policy: read.result.policy });
  }

  #get(space: string, node: string, id: string, consistency: Consistency): Promise<void> {
    const asked = this.#target.api(node, consistency).get(space, id);
    return this.#record([space], node, { kind: 'get', id }, consistency, asked);
  }

  #list(space: string, node: string, consistency: Consistency): Promise<void> {
    return this.#record([space], node, { kind: 'list' }, consistency, this.#target.api(node, consistency).list(space));
  }

  /** Lists the space, or the user of a version. */
  #pages(space: string, node: string, version: Version | undefined, consistency: Consistency): Promise<void> {
    const user = version?.draft.metadata['user'];
    const filter = typeof user === 'string' && this.#random.chance(0.7) ? this.#drafts.filterFor(user) : undefined;
    const order = this.#random.pick(['id', 'oldest', 'newest'] as const);
    const asked = allPages(1 + this.#random.below(8), (limit, cursor) =>
      this.#target
        .api(cursor === undefined ? node : this.#anyNode(), consistency)
        .list(space, { order, filter, limit, cursor }),
    );
    return this.#record([space], node, { kind: 'pages', order, filter }, consistency, asked);
  }

  #search(node: string): Promise<void> {
    this.#searches += 1;
    const consistency = this.#searches % 3 === 0 ? 'linearizable' : undefined;
    return this.#recallWord('*', node, landmark, consistency);
  }

  #recallWord(space: string, node: string, word: string, consistency?: Consistency): Promise<void> {
    const asked = this.#target.api(node, consistency).recall(space, { text: word });
    const spaces = space === '*' ? this.#spaces : [space];
    return this.#record(spaces, node, { kind: 'recall', word }, consistency ?? 'primary', asked);
  }

  async #record(
    spaces: readonly string[],
    node: string,
    scope: Scope,
    consistency: Consistency,
    asked: Promise<Outcome<Found>>,
  ): Promise<void> {
    const call = this.#journal.begin(['read'], node, {});
    const read = this.#journal.end(call, await asked);
    if (read.outcome !== 'ok') return;
    const { memories, partial, hasMore } = read.result;
    const isSearch = spaces === this.#spaces;
    const mayBeStale = isSearch && consistency !== 'linearizable';
    for (const space of spaces)
      this.#journal.of(space).reads.push({
        node,
        startMs: call.startMs - (mayBeStale ? searchStaleMs : 0),
        endMs: call.endMs,
        scope: hasMore === true ? { kind: 'list', lastId: memories.at(-1)?.id ?? '' } : scope,
        level: partial ? 'any' : consistency,
        fellBack: partial && consistency !== 'any',
        mayBeAhead: mayBeStale,
        memories: memories.filter((memory) => memory.space === space),
      });
  }

  #newVersion(space: string, draft: Version['draft'], hasKey: boolean): Version {
    const version = { space, draft, hasKey, id: draft.id, stores: [] };
    this.#journal.of(space).versions.push(version);
    return version;
  }

  /** Mostly a recent version, because those are the ones that a replica may lack. */
  #recent(space: string): Version | undefined {
    const { versions } = this.#journal.of(space);
    const among = this.#random.chance(0.7) ? Math.min(12, versions.length) : versions.length;
    return among === 0 ? undefined : versions.at(-1 - this.#random.below(among));
  }

  #level(): Pick<WriteTerms, 'ack'> {
    const dice = this.#random.float();
    if (dice < 0.7) return {};
    if (this.#has('levels') && dice < 0.85) return { ack: 'local' };
    return { ack: dice < 0.97 ? 'quorum' : 'all' };
  }

  #has(habit: Habit): boolean {
    return this.#habits.includes(habit);
  }

  #anyNode(but?: string): string {
    return this.#random.pick(this.#target.nodes().filter((node) => node !== but));
  }

  #pause(msMax: number): Promise<unknown> {
    return this.#target.sleep(1 + this.#random.below(msMax));
  }
}
