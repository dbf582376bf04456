import { erasureOf, type MemoryOperations } from '@engram/engine/node';
import { EngramError, parseSpaceId, type MemoryId, type Random, type SpaceId } from '@engram/kernel';
import type { ClientsOptions } from './clients.js';

/** A write that was acknowledged. One whose outcome is unknown may arrive after a deletion, and then rightly stays. */
interface Written {
  readonly space: SpaceId;
  readonly id: MemoryId;
  readonly content: string;
  readonly tag: string;
  readonly isOnQuorum: boolean;
  fate: 'stays' | 'unknown' | 'gone';
}

const budgetMs = 3_000;
const tenants = ['tenant-a', 'tenant-b'].map(parseSpaceId);

/** Clients that fill a space at any level, forget a tag of it, delete it, and use its name and ids again. */
export class Eraser {
  readonly #options: ClientsOptions;
  readonly #random: Random;
  readonly #written: Written[] = [];
  /** Spaces in which a request to forget is still on its way, for all that a client knows. */
  readonly #lateForgets = new Set<SpaceId>();
  #attempts = 0;

  constructor(options: ClientsOptions) {
    this.#options = options;
    this.#random = options.cluster.world.random('eraser');
  }

  work(isOver: () => boolean): Promise<unknown> {
    const random = this.#random;
    const live = async (space: SpaceId): Promise<void> => {
      while (!isOver()) {
        if (random.chance(0.6))
          await this.#ask((operations) => operations.setSpacePolicy(space, { partitionPolicy: 'available' }));
        await Promise.all(Array.from({ length: 8 }, (_, at) => this.#store(space, at)));
        await this.#checkList(space);
        if (random.chance(0.4)) await this.#forgetTag(space, isOver);
        if (!isOver()) await this.#delete(space);
      }
    };
    return Promise.all(tenants.map(live));
  }

  /** What is wrong on the replicas now. They may still be catching up. */
  problems(): readonly string[] {
    const { cluster } = this.#options;
    return this.#written.flatMap(({ space, id, content, fate, isOnQuorum }) =>
      cluster.holders(space).flatMap((node) => {
        const copy = node.copyOf(space, id);
        const isThere = copy.kind === 'content' && copy.content === content;
        if (isThere && fate === 'gone') return [`"${content}" was erased, and ${node.id} has it as ${space}/${id}`];
        return !isThere && fate === 'stays' && isOnQuorum
          ? [`${node.id} has lost "${content}", which nobody has erased`]
          : [];
      }),
    );
  }

  async #store(space: SpaceId, place: number): Promise<void> {
    const random = this.#random;
    await this.#options.cluster.sleep(1 + random.below(600));
    // Under an id that is in use again, what comes back would only become a conflict.
    const id = (place % 2 === 0 ? `m${place}` : `once${this.#attempts}`) as MemoryId;
    const draft = { space, id, content: `tenant text ${++this.#attempts}`, tags: [random.pick(['ada', 'bob'])] };
    const options = random.pick([{}, {}, { ack: 'local' }, { ack: 'quorum' }] as const);
    const stored = await this.#ask((operations) => operations.store(draft, options));
    if (typeof stored === 'string') return;
    const isOnQuorum = stored.durability.reached === 'quorum';
    const tag = draft.tags[0]!;
    const fate = tag === 'ada' && this.#lateForgets.has(space) ? 'unknown' : 'stays';
    this.#written.push({ space, id, content: draft.content, tag, isOnQuorum, fate });
  }

  /** The next deletion would hide what has come back. */
  async #checkList(space: SpaceId): Promise<void> {
    const erased = new Set(this.#written.flatMap(({ fate, content }) => (fate === 'gone' ? [content] : [])));
    const page = await this.#ask(async (operations) =>
      operations.list(space, { limit: 1_000, consistency: 'linearizable' }),
    );
    for (const { id, content } of typeof page === 'string' ? [] : page.memories)
      if (erased.has(content))
        this.#options.violation('erased-is-gone', `"${content}" was erased, and is back as ${space}/${id}`);
  }

  /** Holds for what a quorum had. The rest may be on a node that is away. */
  async #forgetTag(space: SpaceId, isOver: () => boolean): Promise<void> {
    const matching = this.#written.filter((one) => one.space === space && one.tag === 'ada' && one.fate !== 'gone');
    for (const one of matching) one.fate = 'unknown';
    const forget = (operations: MemoryOperations) =>
      erasureOf(operations).forgetMatching(space, { tag: 'ada', confirm: true });
    for (let tries = 0; tries < 5 && !isOver(); tries++) {
      if (typeof (await this.#ask(forget)) === 'string') {
        this.#lateForgets.add(space);
        continue;
      }
      for (const one of matching) if (one.isOnQuorum) one.fate = 'gone';
      return this.#options.count('tags forgotten');
    }
  }

  /** Repeats the deletion until it succeeds, as the error asks. */
  async #delete(space: SpaceId): Promise<void> {
    const counted = await this.#ask((operations) => erasureOf(operations).deleteSpace(space, { dryRun: true }));
    if (typeof counted === 'string') return;
    const doomed = this.#written.filter((one) => one.space === space && one.fate !== 'gone');
    for (const one of doomed) one.fate = 'unknown';
    const { generation } = counted;
    for (let tries = 0; tries < 40; tries++) {
      const deleted = await this.#ask((operations) => erasureOf(operations).deleteSpace(space, { generation }));
      // The primary that counted had the space, or its last deletion, in entries that no other node has.
      if (deleted === 'space_not_found' || deleted === 'precondition_failed') return;
      if (typeof deleted === 'string') continue;
      for (const one of doomed) one.fate = 'gone';
      return this.#options.count('spaces deleted');
    }
  }

  /** The result, or the code of the error. A node that is killed never answers. */
  async #ask<Result extends object>(
    request: (operations: MemoryOperations) => Promise<Result>,
  ): Promise<Result | string> {
    const { cluster } = this.#options;
    await cluster.sleep(1 + this.#random.below(200));
    if (cluster.running.length === 0) return 'nobody-there';
    const answered = this.#random
      .pick(cluster.running)
      .request(budgetMs, request)
      .catch((error: unknown) => {
        if (error instanceof EngramError) return error.code;
        throw error;
      });
    return Promise.race([answered, cluster.sleep(budgetMs + 500).then(() => 'silence')]);
  }
}
