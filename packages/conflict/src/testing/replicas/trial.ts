/** Plays one history of a type whose messages each carry known changes, and judges every reading. */
import { Network, type Changes } from './network.js';
import { ReplicaGroup, type Message, type Outcome, type Reading, type TrialOptions } from './replica-group.js';
import type { AnyReplicas } from './replicas.js';
import type { ApplyStep, History, Step } from './steps.js';

export class Trial {
  readonly #type: AnyReplicas;
  readonly #history: History;
  readonly #options: TrialOptions;
  readonly #group: ReplicaGroup;
  readonly #network: Network<Message>;
  /** Invariant of a right type: the changes that a replica has received decide what it reads. */
  readonly #firstReadings = new Map<Changes, Reading>();

  constructor(type: AnyReplicas, history: History, options: TrialOptions) {
    this.#type = type;
    this.#history = history;
    this.#options = options;
    this.#group = new ReplicaGroup(type, history.indexes, options);
    this.#network = new Network(type);
  }

  play(): Promise<Outcome> {
    const { indexes, steps } = this.#history;
    return this.#group.outcomeOf(async () => {
      this.#firstReadings.set(0n, { replica: indexes[0]!, outline: this.#group.values[indexes[0]!]! });
      for (const step of steps) await this.#step(step);
      if (this.#options.settles) await this.#settle();
      const complete = indexes.find((index) => this.#network.hasAll(index));
      if (complete !== undefined) await this.#group.checkResult(complete);
    });
  }

  #step(step: Step): Promise<void> | undefined {
    this.#options.beforeStep?.();
    if (step.kind === 'apply') return this.#apply(step);
    if (step.kind === 'deliver') return undefined;
    if (step.kind === 'receive') return this.#receive(step.id, step.replica);
    // A type may hold an early change back, and leave it out of what it sends and saves. Who has it would then be unknown.
    if (this.#network.hasGap(step.replica)) return undefined;
    this.#group.played.push(step);
    return step.kind === 'send' ? this.#send(step.id, step.replica, step.to) : this.#restart(step.replica);
  }

  #apply(step: ApplyStep): Promise<void> {
    const from = step.replica;
    const onApplied = (message: Message | undefined): void => {
      if (this.#type.sendChange && !message) return;
      const change = this.#network.change(from);
      if (!message) return;
      for (const to of this.#history.indexes) if (to !== from) this.#network.send(step.id, from, to, message, change);
    };
    return this.#group.apply(step, onApplied, (reading) => this.#judge(reading));
  }

  async #send(id: number, from: number, to: number): Promise<void> {
    this.#network.send(id, from, to, (await this.#group.send(from, to))!);
  }

  async #receive(id: number, index: number): Promise<void> {
    for (const { envelope, isRepeat } of this.#network.deliver(id, index)) {
      const remark = isRepeat ? ' again' : this.#network.hasAll(index, envelope.past) ? '' : ' out of causal order';
      this.#group.played.push({ kind: 'receive', replica: index, id: envelope.id });
      await this.#group.receive(index, envelope.from, envelope.content, remark);
      await this.#judge(await this.#group.read(index));
    }
  }

  async #restart(index: number): Promise<void> {
    await this.#group.restart(index);
    await this.#judge(await this.#group.read(index));
  }

  /** All send before any receives, so that each replica merges in an order of its own. */
  async #settle(): Promise<void> {
    const { indexes } = this.#history;
    await this.#deliverAll();
    let id = Math.max(0, ...this.#group.played.map((step) => ('id' in step ? step.id : 0)));
    for (const to of indexes)
      for (const replica of indexes)
        if (!this.#network.hasAll(to, this.#network.receivedBy(replica)))
          await this.#step({ kind: 'send', replica, id: ++id, to });
    await this.#deliverAll();
  }

  async #deliverAll(): Promise<void> {
    for (const [position, replica] of this.#history.indexes.entries()) {
      const left = this.#network.inFlightTo(replica);
      for (const envelope of position === 1 ? left : left.toReversed())
        if (!envelope.hasArrived) await this.#step({ kind: 'receive', replica, id: envelope.id });
    }
  }

  async #judge(reading: Reading): Promise<void> {
    const changes = this.#network.receivedBy(reading.replica);
    const first = this.#firstReadings.get(changes);
    if (first) await this.#group.checkSame(first, reading);
    else this.#firstReadings.set(changes, reading);
  }
}
