/** The generator's other half: an operator who purges, makes backups, finalizes an upgrade and removes a node. */
import type { Outcome, PurgeState } from './api.js';
import type { ClientsOptions } from './clients.js';

export class Operator {
  readonly #options: ClientsOptions;
  #leaving: string | undefined;

  constructor(options: ClientsOptions) {
    this.#options = options;
  }

  /** @param forMs About how long it is until `isOver`. */
  async work(forMs: number, isOver: () => boolean): Promise<void> {
    const { habits, random, target } = this.#options;
    const repeat = async (pauseMsMax: number, work: () => Promise<unknown>): Promise<void> => {
      for (await this.#pause(pauseMsMax); !isOver(); await this.#pause(pauseMsMax)) if ((await work()) === true) return;
    };
    // Without patience, the operator begins many purges, so that faults hit all their steps.
    const purgeBriefly = async (): Promise<void> => {
      const untilMs = target.nowMs() + random.below(4_000);
      await this.purge(() => isOver() || target.nowMs() > untilMs);
    };
    await Promise.all([
      habits.includes('purges') && repeat(1_500, purgeBriefly),
      habits.includes('backups') && repeat(forMs / 3, () => this.backUp()),
      habits.includes('upgrade') && repeat(forMs / 6, () => this.finalize()),
      habits.includes('removals') && this.#pause(forMs / 2).then(() => this.#remove(isOver)),
    ]);
  }

  /** Purges through any node until that is done or `givesUp`, and then searches all disks. Resolves to the last report. */
  async purge(givesUp: () => boolean): Promise<PurgeState | undefined> {
    const { target, journal } = this.#options;
    const call = journal.begin(['purge'], this.#anyNode(), {});
    let report: PurgeState | undefined;
    do {
      const asked = await target.api(this.#anyNode()).purge(report?.id);
      if (asked.outcome === 'ok') report = asked.result;
      if (report?.state !== 'done') await target.sleep(300);
    } while (report?.state !== 'done' && !givesUp());
    const isDone = report?.state === 'done';
    journal.end(call, outcomeOf(isDone));
    if (!isDone) return report;
    // A decommissioned node leaves the roster before it is switched off, and its disk is out of reach from then on.
    const hasLeft = (node: string): boolean =>
      node === this.#leaving && report!.nodes.every((each) => each.node !== node);
    journal.purges.push({ ...call, onDisks: target.marksOnDisks(target.nodes().filter((node) => !hasLeft(node))) });
    return report;
  }

  async backUp(): Promise<void> {
    const { target, journal } = this.#options;
    const call = journal.begin(['backup'], this.#anyNode(), {});
    journal.end(call, await target.api(call.node).backUp());
  }

  async finalize(): Promise<boolean> {
    const { target, journal } = this.#options;
    const call = journal.begin(['finalize'], this.#anyNode(), {});
    return journal.end(call, await target.api(call.node).finalize()).outcome === 'ok';
  }

  /** Decommissions a node, and switches it off as soon as it is told that it may. */
  async #remove(isOver: () => boolean): Promise<void> {
    const { target, journal } = this.#options;
    while (target.nodes().length <= 3) {
      if (isOver()) return;
      await target.sleep(500);
    }
    const call = journal.begin(['removal'], this.#anyNode(), {});
    this.#leaving = call.node;
    const decommission = async (): Promise<boolean> => {
      for (const untilMs = call.startMs + removalMsMax; target.nowMs() < untilMs; await target.sleep(500)) {
        const asked = await target.api(this.#anyNode()).decommission(call.node);
        if (asked.outcome === 'ok' && asked.result) return true;
      }
      return false;
    };
    let isRemoved = await decommission();
    if (isRemoved) {
      target.retire(call.node);
      // With an empty disk it is a new node, which may have joined in the meantime.
      await target.sleep(2_000);
      isRemoved = await decommission();
    }
    journal.end(call, outcomeOf(isRemoved));
  }

  #anyNode(): string {
    return this.#options.random.pick(this.#options.target.nodes());
  }

  #pause(msMax: number): Promise<unknown> {
    return this.#options.target.sleep(1 + this.#options.random.below(Math.ceil(msMax)));
  }
}

/** The faults of a run, and the time that the cluster has to recover from them. */
export const removalMsMax = 150_000;

const outcomeOf = (isDone: boolean): Outcome<undefined> =>
  isDone ? { outcome: 'ok', result: undefined } : { outcome: 'unknown', code: 'not_done' };
