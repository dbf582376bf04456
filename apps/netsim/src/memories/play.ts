import { allOf, Nemesis } from '@engram/cluster/internal/simulation';
import { checkHistory, DriverContract, type History } from '@engram/cluster/testing';
import { replicasOf } from '@engram/placement';
import { seconds, shortened } from '../checkers/checker.js';
import { isRepair } from '../clusters/fault.js';
import type { ClusterHistory } from '../clusters/history.js';
import type { ClusterPlan, MemorySettings } from '../clusters/plan.js';
import type { Played, RunClusterOptions } from '../clusters/run-cluster.js';
import { Clients } from './clients.js';
import { MemoryCluster } from './cluster.js';
import { Eraser } from './eraser.js';
import { plantLiar } from './liar.js';
import { Purger } from './purger.js';
import { faultsFromMs } from './scenarios.js';

const formMs = 30_000;
/** The time after the last fault within which every replica must be correct. */
const healMs = 90_000;
/** After that, every node must accept writes within this time. */
const serveMs = 15_000;
/** And then a purge must end. It waits a minute for each replica that has moved away. */
const purgeMs = 200_000;

/** The checks that look into the nodes. `checkHistory` adds those of the answers to clients. */
export const nodeChecks = {
  'quorum-has-it': 'A write that is acknowledged at quorum is on two disks at that moment.',
  'ready-is-ready': 'Once all nodes say that they are ready, each takes writes to every space.',
  recovers: `Within ${healMs / 1_000} s after the last fault the cluster is whole, and every node votes and takes writes.`,
  'needs-no-repair': 'Replication leaves no difference for the comparison of replicas to repair.',
  'purged-is-gone': 'Once a purge is done, no file of any node has a text that was forgotten before it began.',
  'erased-is-gone':
    'No replica has a memory of a deleted space or of a forgotten tag, and each has what was stored afterwards.',
  'driver-contract': 'A driver keeps the votes of its core, and delivers nothing from a closed stream.',
  'no-crash': 'No node throws, or uses the clock of the real machine.',
} as const;
export type Violation = (check: keyof typeof nodeChecks, what: string) => void;

/** Thrown to end a run whose planted bug has shown. */
const hasShown = new Error('the planted bug has shown');

/** Runs whole nodes with clients under the faults of a plan. Then the faults end, and the guarantees are checked. */
export class MemoryRun {
  readonly #plan: ClusterPlan;
  readonly #settings: MemorySettings;
  readonly #endsAt: RegExp | undefined;
  readonly #cluster: MemoryCluster;
  readonly #nemesis: Nemesis;
  readonly #clients: Clients;
  readonly #purger: Purger | undefined;
  readonly #eraser: Eraser | undefined;
  readonly #violations: { readonly check: string; readonly text: string }[] = [];
  readonly #facts: Record<string, number> = {};
  #formed: Pick<ClusterHistory, 'formedAtMs' | 'firstPrimaries'> | undefined;
  #quietAtMs = Infinity;
  #equalAtMs: number | undefined;
  /** The answers to clients, and once the cluster has recovered the contents of its replicas. */
  #requests: History | undefined;

  constructor(plan: ClusterPlan, settings: MemorySettings, { transcript = 0, endsAt }: RunClusterOptions) {
    const { seed, names, schedule } = (this.#plan = plan);
    this.#settings = settings;
    this.#endsAt = endsAt;
    const joiner = schedule.some(({ kind }) => kind === 'join');
    const { partitions } = settings;
    const expireEveryMs = settings.habits.includes('clocks') ? 1_000 : undefined;
    const cluster = (this.#cluster = new MemoryCluster({
      expireEveryMs,
      seed,
      nodes: names.length,
      partitions,
      transcript,
      joiner,
    }));
    this.#nemesis = new Nemesis(
      cluster.world,
      () => cluster.machines,
      () => cluster.join(),
    );
    this.#nemesis.supervise();
    this.#clients = new Clients({ cluster, settings, violation: this.#violation, count: this.#count });
    if (settings.habits.includes('purges'))
      this.#purger = new Purger({ cluster, settings, violation: this.#violation, count: this.#count });
    if (settings.habits.includes('deletes'))
      this.#eraser = new Eraser({ cluster, settings, violation: this.#violation, count: this.#count });
    const random = cluster.world.random('disks');
    for (const machine of cluster.machines) {
      machine.diskSyncMs = random.pick([0.3, 1, 5, 30]);
      machine.diskCopiesOnWrite = random.chance(0.5);
    }
  }

  readonly #violation: Violation = (check, what) =>
    void this.#violations.push({ check, text: `${seconds(this.#cluster.nowMs)}: ${what}` });

  readonly #count = (what: string): void => void (this.#facts[what] = (this.#facts[what] ?? 0) + 1);

  /** @param plant Plants a bug. That comes last, so that the contract sees what a faulty driver tells its core. */
  async play(plant: () => (() => void) | undefined): Promise<Played> {
    const random = this.#cluster.world.random('liar');
    const end = allOf(
      new DriverContract((what) => this.#violation('driver-contract', what)).watch(),
      plant(),
      this.#settings.habits.includes('liar')
        ? plantLiar(random.pick(this.#plan.names), random, this.#count)
        : undefined,
    );
    try {
      await this.#live();
    } catch (error) {
      if (error !== hasShown) this.#violation('no-crash', (error as Error).message);
    } finally {
      end();
    }
    return this.#result();
  }

  async #live(): Promise<void> {
    const [cluster, clients] = [this.#cluster, this.#clients];
    const { habits } = this.#settings;
    const work = (): Promise<unknown> => clients.work(() => cluster.nowMs >= this.#quietAtMs);
    const early = habits.includes('early') ? work() : undefined;
    if (await this.#run(formMs, () => cluster.machines.every(({ process }) => process?.saysReady()), 1))
      await this.#finish(clients.holdToReadiness(cluster.running));
    if (!(await this.#run(formMs, () => cluster.isReady)))
      return this.#violation('recovers', `no cluster after ${formMs / 1_000} s: ${cluster.described()}`);
    if (habits.includes('diary')) await this.#finish(clients.openDiary());
    if (habits.includes('clocks')) await this.#finish(clients.limitLifetimes());
    this.#formed = { formedAtMs: cluster.nowMs, firstPrimaries: cluster.map!.table.map(({ primary }) => primary) };
    const laterMs = Math.max(0, Math.ceil(cluster.nowMs) - faultsFromMs);
    this.#quietAtMs = this.#plan.quietAtMs + laterMs;
    this.#nemesis.schedule(this.#plan.schedule, laterMs);
    const working = Promise.all([
      early ?? work(),
      this.#purger?.work(() => cluster.nowMs >= this.#quietAtMs),
      this.#eraser?.work(() => cluster.nowMs >= this.#quietAtMs),
    ]);
    await this.#run(this.#quietAtMs + 1 - cluster.nowMs, () => this.#hasWrongAnswerShown(), 1_000);
    if (this.#hasWrongAnswerShown()) return;
    this.#nemesis.repair();
    // The last requests are answered or time out.
    await this.#finish(working);
    await this.#checkRecovery();
    if (this.#eraser) await this.#checkErased(this.#eraser);
    if (this.#purger) await this.#purgeAtLast(this.#purger);
  }

  async #checkErased(eraser: Eraser): Promise<void> {
    // What a node still has to hand over could bring something back.
    const isHandedOver = (): boolean =>
      this.#cluster.running.every(({ node }) => node!.engine.status().provisional === 0);
    await this.#run(healMs, () => isHandedOver() && eraser.problems().length === 0, 1_000);
    for (const problem of eraser.problems()) this.#violation('erased-is-gone', problem);
  }

  async #purgeAtLast(purger: Purger): Promise<void> {
    const endsAtMs = this.#cluster.nowMs + purgeMs;
    const purged = purger.purge(() => this.#cluster.nowMs > endsAtMs);
    await this.#finish(purged, 2 * purgeMs);
    const report = await Promise.race([purged, undefined]);
    if (report?.state !== 'done')
      this.#violation('recovers', `a purge does not end after everything was repaired: ${JSON.stringify(report)}`);
  }

  /** Every replica must contain the acknowledged writes, and every node must accept writes again. */
  async #checkRecovery(): Promise<void> {
    const [cluster, clients] = [this.#cluster, this.#clients];
    // No waiting corrects what a client was told.
    const told = new Set(wrongAnswers(clients.history()));
    const isRight = (): boolean => {
      this.#requests = cluster.isReady ? clients.historyWithReplicas() : undefined;
      return this.#requests !== undefined && wrongAnswers(this.#requests).every((text) => told.has(text));
    };
    if (await this.#run(healMs, isRight, 1_000)) this.#equalAtMs = cluster.nowMs;
    else if (!cluster.isReady) this.#violation('recovers', `the cluster is not whole again: ${cluster.described()}`);
    for (const process of cluster.running) {
      const { id, node } = process;
      const { repaired = 0 } = node?.replicated?.comparisons() ?? {};
      // No simulated disk loses single records, so a difference is a defect of replication.
      if (repaired > 0)
        this.#violation(
          'needs-no-repair',
          `${id} found and repaired ${repaired} records that replication had left different`,
        );
      if (node?.replicated?.hasLostVote === true)
        this.#violation('recovers', `${id} does not vote any more, although its disk never failed`);
      await this.#finish(clients.storeThrough(process), serveMs, `${id} takes no writes after everything was repaired`);
    }
  }

  /** Replicas may catch up, but a wrong answer to a client stays wrong, so a run can end at it. */
  #hasWrongAnswerShown(): boolean {
    const endsAt = this.#endsAt;
    return endsAt !== undefined && wrongAnswers(this.#clients.history()).some((text) => endsAt.test(text));
  }

  /** Lets time pass. Throws once the violation that ends the run has occurred. */
  async #run(forMs: number, until: () => boolean, everyMs?: number): Promise<boolean> {
    const hasEnded = (): boolean => this.#violations.some(({ text }) => this.#endsAt?.test(text));
    const isOver = await this.#cluster.run(forMs, () => hasEnded() || until(), everyMs);
    if (hasEnded()) throw hasShown;
    return isOver;
  }

  async #finish(work: Promise<unknown>, withinMs = 60_000, otherwise = 'a client waits for ever'): Promise<void> {
    let isDone = false;
    void work.then(() => (isDone = true));
    if (!(await this.#run(withinMs, () => isDone, 10))) this.#violation('recovers', otherwise);
  }

  #result(): Played {
    const { world, events, map, nowMs: endMs } = this.#cluster;
    const faults = this.#nemesis.caused;
    const broken = faults.filter((fault) => !isRepair(fault));
    for (const { of, kind } of broken) this.#count(of ?? kind);
    if (this.#nemesis.hasLostDisk) this.#count('lost-disk');
    const { acknowledged = 0 } = this.#facts;
    const requests = this.#requests ?? this.#clients.history();
    const found = [
      // No client reports the coverage of its searches.
      ...checkHistory(requests).checks.filter(({ name }) => name !== 'calibrated-coverage'),
      ...Object.entries(nodeChecks).map(([name, promise]) => {
        const violations = this.#violations.flatMap(({ check, text }) => (check === name ? [text] : []));
        return { name, promise, violations };
      }),
    ];
    const quietAtMs = Math.min(this.#quietAtMs, endMs);
    return {
      hash: world.hash(),
      checks: found.map(({ name, promise, violations }) => ({
        checker: name,
        promise,
        violations: shortened(violations),
      })),
      voidBecause: [
        ...(acknowledged < 15 ? [`only ${acknowledged} writes were acknowledged`] : []),
        ...(broken.length < 2 ? ['hardly anything broke'] : []),
      ],
      facts: this.#facts,
      lines: world.transcript.lines(),
      requests,
      history: this.#formed && {
        ...this.#formed,
        plan: { ...this.#plan, quietAtMs },
        faults,
        // The first start of each node is no news.
        events: events.filter(({ kind, atMs }) => kind !== 'ready' || atMs > faultsFromMs),
        writes: this.#clients.writes,
        replicas: (map?.table ?? []).map((placement) =>
          replicasOf(placement).map((node) => ({ node, writes: new Set() })),
        ),
        quietAtMs,
        equalAtMs: this.#equalAtMs,
        endMs,
      },
    };
  }
}

const wrongAnswers = (history: History): readonly string[] =>
  checkHistory(history).checks.flatMap(({ violations }) => violations);
