/** Plays one history on new replicas, and judges what they read. */
import { describeValue, OptionsError } from '@engram/kernel';
import * as fc from 'fast-check';
import { checkOperations } from '../arguments.js';
import { blindSpotIn } from '../blind-spots.js';
import { actorOf } from '../histories.js';
import { blamed, BrokenLaw, withStory } from '../laws.js';
import { explained, firstDifference, outlineOf, type Outline } from '../outline.js';
import { copyOf, isInstanceOfClass, snapshot, text } from '../states.js';
import { Network, type Changes } from './network.js';
import type { AnyReplicas } from './replicas.js';
import { drawOperation, indexes, type ApplyStep, type Step } from './steps.js';

export interface TrialOptions {
  readonly equals: ((a: unknown, b: unknown) => boolean | Promise<boolean>) | undefined;
  /** Whether every change reaches every replica after the last step. */
  readonly settles: boolean;
  /** Whether to notice a message that changes on its way. That is too slow for the search. */
  readonly watchesMessages?: boolean;
  readonly beforeStep?: () => void;
}

interface Message {
  readonly name: string;
  readonly body: unknown;
  readonly asSent: Outline | undefined;
}

export class Trial {
  /** The steps that were played, with their operations. */
  readonly played: Step[] = [];
  /** Whether an operation has changed what its replica reads. */
  hasChanged = false;
  readonly #type: AnyReplicas;
  readonly #options: TrialOptions;
  readonly #network: Network<Message>;
  readonly #replicas: unknown[] = [];
  readonly #values: Outline[] = [];
  readonly #readings: Outline[] = [];
  /** Invariant of a right type: the changes that a replica has received decide what it reads. */
  readonly #firstReadings = new Map<Changes, { readonly replica: number; readonly outline: Outline }>();
  readonly #operations: unknown[] = [];
  /** The parts of each line. Only a failure prints them. */
  readonly #story: (() => string)[][] = [];
  #messageCount = 0;
  #changedMessage: string | undefined;

  constructor(type: AnyReplicas, options: TrialOptions) {
    this.#type = type;
    this.#options = options;
    this.#network = new Network(type);
  }

  /** Resolves with the failure and its story, if there is one. */
  async play(steps: readonly Step[]): Promise<BrokenLaw | undefined> {
    try {
      await this.#start();
      for (const step of steps) await this.#step(step);
      if (this.#options.settles) await this.#settle();
      await this.#checkResult();
      return undefined;
    } catch (error) {
      if (fc.PreconditionFailure.isFailure(error)) return void (this.hasChanged = false);
      if (!(error instanceof BrokenLaw)) throw error;
      if (this.#changedMessage)
        error.message += `\n${this.#changedMessage} has changed since it was sent. Send bytes or a copy that shares nothing with a replica.`;
      if (this.#readings.some(mayHaveChanged))
        error.message +=
          '\nread returns an instance of a class. If that changes with its replica, this report is unreliable: return plain data.';
      return withStory(
        error,
        this.#story.map((parts) => parts.map((part) => part()).join(' and ')),
      );
    }
  }

  async #start(): Promise<void> {
    for (const index of indexes) {
      this.#adopt('create', index, await call('create', () => this.#type.create(actorOf(index), index)));
      await this.#read(index);
    }
    const { value } = this.#values[0]!;
    this.#story.push([() => `All replicas start with ${text(value)}`]);
  }

  #step(step: Step): Promise<void> | undefined {
    this.#options.beforeStep?.();
    if (step.kind === 'apply') return this.#apply(step);
    if (step.kind === 'receive') return this.#receive(step.id, step.replica);
    // A type may hold an early change back, and leave it out of what it sends and saves. Who has it would then be unknown.
    if (this.#network.hasGap(step.replica)) return undefined;
    this.played.push(step);
    return step.kind === 'send' ? this.#send(step.id, step.replica, step.to) : this.#restart(step.replica);
  }

  async #apply(step: ApplyStep): Promise<void> {
    const [type, index] = [this.#type, step.replica];
    const [replica, before] = [this.#replicas[index], this.#values[index]!];
    const operation = await this.#draw(step, before.value);
    const asGiven = copyOf(operation);
    this.#story.push([() => `${actorOf(index)} applies ${text(asGiven)}`]);
    let result: unknown;
    try {
      result = await call('apply', () => type.apply(replica, operation, actorOf(index)));
    } catch (error) {
      if (!fc.PreconditionFailure.isFailure(error)) throw error;
      return void this.#story.pop();
    }
    this.#operations.push(asGiven);
    const body = await call('sendChange', () => type.sendChange?.(replica, result));
    if (body !== undefined) {
      const [message, change] = [this.#message(body), this.#network.change(index)];
      for (const to of indexes) if (to !== index) this.#network.send(step.id, index, to, message, change);
      this.#story.at(-1)!.push(() => `sends it as ${message.name}`);
    } else if (type.sendChange) this.#story.at(-1)!.push(() => 'has no change to send');
    else this.#network.change(index);
    const after = await this.#read(index);
    this.hasChanged ||= !(await this.#areSame(before, after).catch(() => false));
    if (
      type.succeeded &&
      !(await holds('succeeded', () => type.succeeded!(copyOf(after.value), operation, copyOf(before.value))))
    )
      throw new BrokenLaw(
        `An operation has not succeeded: ${text(asGiven)} turns ${text(before.value)} into ${text(after.value)}.`,
      );
  }

  async #draw(step: ApplyStep, value: unknown): Promise<unknown> {
    const { operations } = this.#type;
    const depends = typeof operations === 'function';
    this.played.push(step);
    const arbitrary = depends ? await call('operations', () => operations(copyOf(value))) : operations;
    checkOperations(arbitrary);
    const drawn = drawOperation(step, arbitrary, depends ? snapshot(value) : '', this.#operations);
    this.played.splice(-1, 1, { ...step, drawn });
    // A replica may keep a part of an operation and change it, which must not reach the next play.
    return copyOf(drawn.operation.value);
  }

  async #send(id: number, from: number, to: number): Promise<void> {
    const name = `m${this.#messageCount + 1}`;
    this.#story.push([() => `${actorOf(from)} sends ${name} to ${actorOf(to)}`]);
    const body = await call('send', () => this.#type.send!(this.#replicas[from], this.#replicas[to]));
    this.#network.send(id, from, to, this.#message(body));
  }

  #message(body: unknown): Message {
    return {
      name: `m${++this.#messageCount}`,
      body,
      asSent: this.#options.watchesMessages ? outlineOf(body) : undefined,
    };
  }

  async #receive(id: number, index: number): Promise<void> {
    for (const { envelope, isRepeat } of this.#network.deliver(id, index)) {
      const { name, body, asSent } = envelope.content;
      const remark = isRepeat ? ' again' : this.#network.hasAll(index, envelope.past) ? '' : ' out of causal order';
      this.played.push({ kind: 'receive', replica: index, id: envelope.id });
      this.#story.push([() => `${actorOf(index)} receives ${name}${remark}`]);
      if (asSent && firstDifference(asSent, outlineOf(body))) this.#changedMessage ??= name;
      await call('receive', () => this.#type.receive(this.#replicas[index], body));
      await this.#read(index);
    }
  }

  async #restart(index: number): Promise<void> {
    this.#story.push([() => `${actorOf(index)} restarts`]);
    const saved = await call('save', () => this.#type.save!(this.#replicas[index]));
    this.#adopt('load', index, await call('load', () => this.#type.load!(saved, actorOf(index), index)));
    await this.#read(index);
  }

  #adopt(source: 'create' | 'load', index: number, replica: unknown): void {
    const isShared = this.#replicas.some((other, at) => at !== index && other === replica);
    if (replica === undefined || isShared)
      throw new OptionsError(
        source,
        'must return a new replica at each call. Wrap an immutable state in an object: { state }',
      );
    this.#replicas[index] = replica;
  }

  /** All send before any receives, so that each replica merges in an order of its own. */
  async #settle(): Promise<void> {
    await this.#deliverAll();
    let id = Math.max(0, ...this.played.map((step) => ('id' in step ? step.id : 0)));
    for (const to of indexes)
      for (const replica of indexes)
        if (!this.#network.hasAll(to, this.#network.receivedBy(replica)))
          await this.#step({ kind: 'send', replica, id: ++id, to });
    await this.#deliverAll();
  }

  async #deliverAll(): Promise<void> {
    for (const replica of indexes) {
      const left = this.#network.inFlightTo(replica);
      for (const envelope of replica === 1 ? left : left.toReversed())
        if (!envelope.hasArrived) await this.#step({ kind: 'receive', replica, id: envelope.id });
    }
  }

  async #checkResult(): Promise<void> {
    // Shrinking would otherwise trade a real failure for an `expect` that throws on an empty list.
    if (this.#operations.length === 0) return;
    const final = this.#values.find((_, index) => this.#network.hasAll(index));
    if (final && !(await holds('expect', () => this.#type.expect?.(copyOf(final.value), this.#operations))))
      throw new BrokenLaw(`The result is not as expected: after all operations, the value is ${text(final.value)}.`);
  }

  async #read(index: number): Promise<Outline> {
    const outline = await call('read', async () => outlineOf(copyOf(await this.#type.read(this.#replicas[index]))));
    const hasEquals = this.#options.equals !== undefined;
    const hidden = !hasEquals && blindSpotIn(outline, true);
    if (hidden) throw new OptionsError('read', `must return plain data: converges cannot see ${hidden}`);
    this.#values[index] = outline;
    this.#readings.push(outline);
    this.#story.at(-1)?.push(() => `reads ${text(outline.value)}`);
    const changes = this.#network.receivedBy(index);
    const first = this.#firstReadings.get(changes);
    if (!first) this.#firstReadings.set(changes, { replica: index, outline });
    if (!first || (await this.#areSame(first.outline, outline))) return outline;
    const [was, is] = [text(first.outline.value), text(outline.value)];
    const headline =
      first.replica === index
        ? `A replica changes without a new operation: ${actorOf(index)} reads ${was}, and then ${is}.`
        : `Replicas diverge: with the same changes, ${actorOf(first.replica)} reads ${was} and ${actorOf(index)} reads ${is}.`;
    throw new BrokenLaw(headline + explained(firstDifference(first.outline, outline), hasEquals));
  }

  async #areSame(a: Outline, b: Outline): Promise<boolean> {
    const { equals } = this.#options;
    return equals ? await holds('equals', () => equals(a.value, b.value)) : firstDifference(a, b) === undefined;
  }
}

/** An instance cannot be copied, so an earlier result of `read` may show a later state. */
function mayHaveChanged(reading: Outline): boolean {
  return Boolean(blindSpotIn(reading) ?? firstDifference(reading, outlineOf(reading.value)));
}

async function call<Result>(name: string, run: () => Result | Promise<Result>): Promise<Result> {
  try {
    return await run();
  } catch (error) {
    throw blamed(error, `${name} has thrown`);
  }
}

/** A function that returns the value which it expects would otherwise pass for ever. */
async function holds(name: string, run: () => unknown): Promise<boolean> {
  const verdict = await call(name, run);
  // The assertions of Chai and Vitest return an instance.
  if (verdict === undefined || isInstanceOfClass(verdict) || typeof verdict === 'boolean') return verdict !== false;
  throw new OptionsError(name, `must return true, false or nothing, not ${describeValue(verdict)}`);
}
