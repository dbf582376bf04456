import type { MemoryOperations, PurgeReport } from '@engram/engine/node';
import { EngramError, parseSpaceId, type MemoryId, type Random, type SpaceId } from '@engram/kernel';
import { keysOf } from '../clusters/clients.js';
import type { ClientsOptions } from './clients.js';
import type { MemoryCluster } from './cluster.js';
import type { EngramProcess } from './engram-process.js';

interface Secret {
  readonly text: string;
  /** Whether a quorum has the forget. Otherwise it may be lost with a disk, and the memory lives on. */
  readonly isSafe: boolean;
}

const budgetMs = 3_000;

/** The files of all machines that have a text, whether their nodes run or not. */
export function filesWith(cluster: MemoryCluster, text: string): string[] {
  const has = (bytes: Uint8Array): boolean => Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).includes(text);
  return cluster.machines.flatMap(({ id, disk, tables }) => [
    ...[...disk.contents()].flatMap(([path, bytes]) => (has(bytes) ? [`${id}:${path}`] : [])),
    ...([...tables.bytes()].some(has) ? [`${id}:store`] : []),
  ]);
}

/** A client that stores secrets and forgets them at any level, and an operator who purges and then searches all disks. */
export class Purger {
  readonly #options: ClientsOptions;
  readonly #random: Random;
  readonly #spaces: readonly SpaceId[];
  readonly #forgotten: Secret[] = [];
  #stored = 0;

  constructor(options: ClientsOptions) {
    const { cluster, settings } = options;
    this.#options = options;
    this.#random = cluster.world.random('purger');
    this.#spaces = [...keysOf(settings.partitions), ...(settings.habits.includes('diary') ? ['diary'] : [])].map(
      parseSpaceId,
    );
  }

  work(isOver: () => boolean): Promise<unknown> {
    const repeat = async (pauseMsMax: number, work: () => Promise<unknown>): Promise<void> => {
      while (!isOver()) await this.#options.cluster.sleep(1 + this.#random.below(pauseMsMax)).then(work);
    };
    const forgetters = [1, 2, 3].map(() => repeat(200, () => this.#storeAndForget()));
    // An operator without patience begins many purges, so that faults hit all their steps.
    const impatiently = (): Promise<unknown> => {
      const untilMs = this.#options.cluster.nowMs + this.#random.below(3_000);
      return this.purge(() => isOver() || this.#options.cluster.nowMs > untilMs);
    };
    return Promise.all([...forgetters, repeat(300, impatiently)]);
  }

  /** Purges through any node, until that is done or `givesUp`. Resolves to the last report. */
  async purge(givesUp: () => boolean): Promise<PurgeReport | undefined> {
    const { cluster, count, violation } = this.#options;
    const secrets = [...this.#forgotten];
    let report: PurgeReport | undefined;
    while (report?.state !== 'done' && !givesUp()) {
      const id = report?.id;
      report = (await this.#ask((_, { node }) => node!.purges.run(1_000, id))) ?? report;
      if (report?.state !== 'done') await cluster.sleep(200);
    }
    if (report?.state !== 'done') return report;
    count('purged');
    const hasLostDisk = cluster.machines.some((machine) => machine.hasLostDisk);
    for (const secret of secrets) {
      if (hasLostDisk && !secret.isSafe) continue;
      const files = filesWith(cluster, secret.text);
      if (files.length > 0)
        violation('purged-is-gone', `a purge was done, and "${secret.text}" is in ${files.join(', ')}`);
      count('secrets searched');
    }
    // The latest ones are searched again, because an old entry could bring them back.
    this.#forgotten.splice(0, Math.max(0, secrets.length - 20));
    return report;
  }

  async #storeAndForget(): Promise<void> {
    const id = `secret${++this.#stored}` as MemoryId;
    const [space, text] = [this.#random.pick(this.#spaces), `hush${this.#stored}x`];
    const level = () => (space === 'diary' ? {} : { ack: this.#random.pick(['local', 'quorum'] as const) });
    const draft = { space, id, content: `${text} said`, tags: [text], metadata: { note: text } };
    const stored = await this.#ask((operations) => operations.store(draft, level()));
    // Forgetting a provisional write only withdraws it, and an earlier attempt may have reached the primary.
    if (stored === undefined || stored.durability.reached === 'provisional') return;
    await this.#options.cluster.sleep(this.#random.below(500));
    const forgotten = await this.#ask((operations) => operations.forget(space, id, level()));
    if (forgotten !== undefined) this.#forgotten.push({ text, isSafe: forgotten.durability.copies > 1 });
  }

  /** Undefined if the request fails, or its node dies. */
  async #ask<Result>(
    request: (operations: MemoryOperations, process: EngramProcess) => Promise<Result>,
  ): Promise<Result | undefined> {
    const { cluster } = this.#options;
    if (cluster.running.length === 0) return undefined;
    const process = this.#random.pick(cluster.running);
    const answered = process
      .request(budgetMs, (operations) => request(operations, process))
      .catch((error: unknown) => {
        if (!(error instanceof EngramError)) throw error;
        return undefined;
      });
    return Promise.race([answered, cluster.sleep(budgetMs + 500).then(() => undefined)]);
  }
}
