import { runAsync } from '@engram/kernel/node';
import type { SimWorld } from '@engram/kernel/sim';
import { ConsumerModel } from './consumer-model.js';
import { LogModel } from './log-model.js';
import type { Operation } from './pod-program.js';
import { ReplicaMachine } from './replica-machine.js';

const watchMs = 50;

/** The machines of one run, and the models that judge it. */
export class Trial {
  readonly world: SimWorld;
  readonly uses: ReadonlySet<Operation>;
  readonly rollsEarly: boolean;
  readonly hasUnequalReleases: boolean;
  readonly peers: Readonly<Record<string, string>>;
  readonly machines: readonly ReplicaMachine[];
  readonly model = new LogModel();
  readonly consumer = new ConsumerModel(this.model);
  /** A replicated cursor: its last requested and confirmed positions, and the trims that came before it existed. */
  readonly audit = { requested: 0, saved: undefined as number | undefined, mayBeTrimmed: Infinity };
  /** Whether only the first machine runs, with a log that has no peers. */
  isAlone: boolean;
  /** What the handler of the consumer does on a machine, beside its work. */
  troubleHandler: ((machine: ReplicaMachine, position: number) => unknown) | undefined;
  /** The longest delay of a link in one direction, if the links are slow. */
  readonly slowLinkMs: number | undefined;
  /** The faults so far. Each may make the consumer repeat one entry. */
  faults = 0;
  #lastPromoted: ReplicaMachine | undefined;

  constructor(
    world: SimWorld,
    size: number,
    uses: readonly Operation[] = [],
    rollsEarly = false,
    slowLinkMs?: number,
    hasUnequalReleases = false,
  ) {
    const ids = [...'abcde'].slice(0, size);
    this.world = world;
    this.uses = new Set(uses);
    this.rollsEarly = rollsEarly;
    this.slowLinkMs = slowLinkMs;
    this.hasUnequalReleases = hasUnequalReleases;
    this.isAlone = size === 1 || this.uses.has('growth');
    this.peers = Object.fromEntries(ids.map((id, at) => [id, `10.0.0.${at + 1}:7950`]));
    this.machines = ids.map((id) => new ReplicaMachine(this, id));
    this.#watch();
  }

  /** A replica that takes itself for the primary. */
  get primary(): ReplicaMachine | undefined {
    return this.machines.find(({ program }) => program?.isPrimary);
  }

  /** Whether the program never has to call `promote`. */
  get promotesItself(): boolean {
    return this.uses.has('autoPromote');
  }

  othersOf(one: ReplicaMachine): ReplicaMachine[] {
    return this.machines.filter((other) => other !== one);
  }

  /** Runs for a time, or until the condition holds. It throws at the first violation. */
  async run(ms: number, isDone = (): boolean => false): Promise<void> {
    const { world, model } = this;
    await runAsync(world, { untilMs: world.nowMs + ms, until: () => model.violations.length > 0 || isDone() });
    if (model.violations.length > 0) throw new Error(`at ${Math.round(world.nowMs)} ms`);
  }

  /** Runs until the condition holds, and throws the complaint if that takes too long. */
  async reach(complaint: string, isDone: () => boolean, withinMs = 30_000): Promise<void> {
    const deadlineMs = this.world.nowMs + withinMs;
    while (!isDone() && this.world.nowMs < deadlineMs) await this.run(Math.min(50, deadlineMs - this.world.nowMs));
    if (isDone()) return;
    const states = this.machines.map(({ id, log, disk }) => {
      const { role, primary, first, committed, last, problem = '' } = log?.status() ?? {};
      return `${id} ${role} of ${primary}, ${first}..${committed}..${last}, store ${disk.store.position} ${problem}`;
    });
    throw new Error(`${complaint} at ${Math.round(this.world.nowMs)} ms [${states.join(' | ')}]`);
  }

  /** Runs until the consumer has finished a position. It may have a long backlog, but must not stand still. */
  async consumeUpTo(position: number): Promise<void> {
    const { consumer, uses } = this;
    while (uses.has('consume') && consumer.finished < position) {
      const { finished } = consumer;
      await this.reach(`the consumer stands at ${finished}`, () => consumer.finished > finished, 10_000);
    }
  }

  /** Whether all replicas have their data, and name the same primary. */
  get isSettled(): boolean {
    const primaryId = this.primary?.log!.status().primary;
    return this.machines.every((one) => primaryId && one.log?.status().primary === primaryId && !one.lacksData);
  }

  #watch(): void {
    for (const machine of this.machines) {
      if (!machine.program?.hasBecomePrimary() || machine === this.#lastPromoted) continue;
      this.#lastPromoted = machine;
      this.model.promotions++;
      this.model.count('changes of the primary');
    }
    this.world.at(this.world.nowMs + watchMs, () => this.#watch());
  }
}
