import { checkHistory, DriverContract, HistoryRecorder, type History } from '@engram/cluster/testing';
import { Random } from '@engram/kernel';
import { Clients } from './clients.js';
import { SimulatedCluster } from './cluster.js';
import { allHabits, type Habit } from './habits.js';
import { plantLiar } from './liar.js';
import type { Machine } from './machine.js';
import { breakThings, faults, type Fault } from './nemesis.js';
import type { PlantedBug } from './planted-bugs.js';

export interface TrialOptions {
  readonly seed: number;
  /** @default some, drawn from the seed */
  readonly habits?: readonly Habit[] | undefined;
  /** The faults that may occur. @default a few kinds, drawn from the seed */
  readonly breaks?: readonly Fault[] | undefined;
  /** How long clients work while faults occur. @default 15000 */
  readonly forMs?: number;
  /** Number of trace lines that are kept for people. @default 0 */
  readonly transcript?: number;
  /** A planted bug that the trial must detect. */
  readonly bug?: PlantedBug | undefined;
  /** Ends the trial at the first violation that matches. @default the trial runs to its end */
  readonly endsAt?: RegExp;
}

export interface TrialReport {
  readonly seed: number;
  /** The guarantees that were broken, each with its time. Empty after a successful trial. */
  readonly violations: readonly string[];
  /** Why the run proves nothing, if too little happened in it. */
  readonly void: string | undefined;
  readonly facts: Readonly<Record<string, number>>;
  readonly simulatedMs: number;
  readonly events: number;
  /** Hash of all events. Equal for equal seeds, in every process. */
  readonly hash: string;
  readonly lines: readonly string[];
}

const formMs = 30_000;
/** The time after the last fault within which every replica must be correct. */
const healMs = 90_000;
/** After that, every node must accept writes within this time. */
const serveMs = 15_000;

/**
 * Runs a cluster of complete nodes with clients and faults, all derived from one seed. Then the faults end, and the
 * guarantees are checked.
 */
export async function runTrial({
  seed,
  habits: chosen,
  breaks,
  forMs = 15_000,
  transcript = 0,
  bug,
  endsAt,
}: TrialOptions): Promise<TrialReport> {
  const violations = new Set<string>();
  const facts = new Map<string, number>();
  const dice = Random.fromSeed(`trial ${seed}`);
  // Each trial uses some of the habits, because all of them together would hide each other.
  const drawn = allHabits.filter(() => dice.chance(0.5));
  const habits = chosen ?? bug?.habits ?? drawn;
  const cluster = new SimulatedCluster({
    seed,
    nodes: dice.pick([3, 3, 4, 5]),
    partitions: 1 + dice.below(8),
    transcript,
    joiner: habits.includes('joiner'),
    ports: bug?.ports,
  });
  const { world } = cluster;
  const violation = (what: string): void =>
    void (violations.size < 20 && violations.add(`${(world.nowMs / 1_000).toFixed(3)} s: ${what}`));
  const count = (what: string): void => void facts.set(what, (facts.get(what) ?? 0) + 1);
  const hasEnded = (): boolean => endsAt !== undefined && [...violations].some((what) => endsAt.test(what));
  const history = new HistoryRecorder(() => world.nowMs);
  const clients = new Clients({
    cluster,
    history,
    habits: new Set(habits),
    random: world.random('clients'),
    violation,
    count,
  });
  for (const machine of cluster.machines) {
    machine.syncMs = dice.pick([0.3, 1, 5, 30]);
    machine.files.copiesOnWrite = dice.chance(0.5);
  }

  const contract = new DriverContract(violation);
  const liar = habits.includes('liar') ? dice.pick(cluster.machines).id : undefined;
  const ends = [
    contract.watch(),
    bug?.plant?.(),
    liar === undefined ? undefined : plantLiar(liar, world.random('liar'), count),
  ];
  let work: readonly Promise<void>[] = [];
  let workUntilMs = Infinity;
  const beginWork = (): void =>
    void (work = ['anna', 'bert', 'carla', 'dora'].map((name) => clients.work(name, () => world.nowMs >= workUntilMs)));
  try {
    if (habits.includes('early')) beginWork();
    if (
      await run(
        formMs,
        () => cluster.running.length === cluster.machines.length && cluster.running.every(({ saysReady }) => saysReady),
        1,
      )
    )
      await finished(clients.holdToReadiness(cluster.running));
    if (!(await run(formMs, () => cluster.isReady)))
      violation(`no cluster after ${formMs / 1_000} s: ${described(cluster)}`);
    else await live();
  } catch (error) {
    if (!hasEnded()) violation(`stopped: ${(error as Error).message}`);
  } finally {
    for (const end of ends.reverse()) end?.();
  }
  const acknowledged = facts.get('acknowledged') ?? 0;
  const broken = faults.reduce((sum, kind) => sum + (facts.get(kind) ?? 0), 0);
  return {
    seed,
    violations: [...violations],
    facts: Object.fromEntries(facts),
    void:
      acknowledged < 15
        ? `only ${acknowledged} writes were acknowledged`
        : broken < 3
          ? 'hardly anything broke'
          : undefined,
    simulatedMs: world.nowMs,
    events: world.events,
    hash: world.hash(),
    lines: world.transcript.lines(),
  };

  /** Lets the time pass like `cluster.run`. Throws once the violation that ends the trial has occurred. */
  async function run(ms: number, until = (): boolean => false, everyMs?: number): Promise<boolean> {
    const isOver = await cluster.run(ms, () => hasEnded() || until(), everyMs);
    if (hasEnded()) throw new Error('the trial has ended');
    return isOver;
  }

  async function live(): Promise<void> {
    if (habits.includes('diary')) await finished(clients.openDiary());
    const untilMs = world.nowMs + forMs;
    // A few kinds of fault per trial coincide more often than all kinds would.
    const kinds: Fault[] = dice.shuffle(faults.filter((kind) => kind !== 'full-disk')).slice(0, 2 + dice.below(3));
    if (habits.includes('full-disks')) kinds.push('full-disk');
    if (habits.includes('joiner')) world.at(world.nowMs + 500 + dice.below(forMs / 2), () => join(cluster.joiner!));
    if (habits.includes('lost-disk'))
      world.at(
        world.nowMs + dice.below(forMs),
        () => (count('lost-disk'), cluster.loseDisk(dice.pick(cluster.machines))),
      );
    workUntilMs = untilMs;
    if (work.length === 0) beginWork();
    const nemesis = breakThings(
      cluster,
      world.random('nemesis'),
      breaks ?? kinds,
      dice.pick([500, 1_000, 2_000]),
      untilMs,
      count,
    );
    await run(forMs + 1);
    world.network.heal();
    for (const machine of cluster.machines) {
      machine.isFull = false;
      machine.syncMs = Math.min(machine.syncMs, 5);
      cluster.start(machine);
    }
    // The last requests are answered or time out.
    await finished(Promise.all([...work, nemesis]));
    await judge();
  }

  async function finished(work: Promise<unknown>): Promise<void> {
    let done = false;
    void work.then(() => (done = true));
    if (!(await run(60_000, () => done))) violation('a client waits for ever');
  }

  /** Joins a node that ran alone until now and has stored nothing. A node with data cannot join. */
  function join(machine: Machine): void {
    count('joined');
    cluster.kill(machine, 'process');
    machine.isAlone = false;
    cluster.start(machine);
  }

  /** Every replica must contain the acknowledged writes, and every node must accept writes again. */
  async function judge(): Promise<void> {
    // Replicas may catch up, but a wrong answer to a client stays wrong, so the trial can end at it without waiting.
    const given = new Set(endsAt && violationsOf(history).filter((what) => endsAt.test(what)));
    let wrong: readonly string[] = [];
    const isDecided = (): boolean => {
      wrong = cluster.isReady ? wrongAnswers() : [`the cluster is not whole again: ${described(cluster)}`];
      const final = wrong.filter((what) => given.has(what));
      if (final.length === 0) return wrong.length === 0;
      wrong = final;
      return true;
    };
    await run(healMs, isDecided, 1_000);
    for (const what of wrong.slice(0, 6)) violation(what);
    for (const { id, node } of cluster.running) {
      const { repaired = 0 } = node?.replicated?.comparisons() ?? {};
      // No disk of a trial loses single records, so a difference is a defect of replication.
      if (repaired > 0) violation(`${id} found and repaired ${repaired} records that replication had left different`);
    }
    for (const process of cluster.running) {
      if (process.node?.replicated?.hasLostVote === true)
        violation(`${process.id} does not vote any more, although its disk never failed`);
      let served = false;
      void clients.storeThrough(process).then(() => (served = true));
      if (!(await run(serveMs, () => served)))
        violation(`${process.id} takes no writes, ${serveMs / 1_000} s after everything was mended`);
    }
  }

  /** What the clients were answered must fit together, and to every replica. */
  function wrongAnswers(): readonly string[] {
    return violationsOf(clients.historyWithReplicas());
  }
}

function violationsOf(history: History): readonly string[] {
  return checkHistory(history).checks.flatMap(({ violations }) => violations);
}

function described(cluster: SimulatedCluster): string {
  const { map } = cluster;
  const nodes = cluster.machines.map(({ id, startFailure }) => {
    const process = cluster.node(id).process;
    return `${id} ${startFailure === undefined ? (process === undefined ? 'is down' : `knows map ${process.node?.replicated?.map()?.version ?? '-'}`) : `does not start (${startFailure})`}`;
  });
  return `${nodes.join(', ')}; voters ${map?.voters.map(({ id }) => id).join() ?? '-'}`;
}
