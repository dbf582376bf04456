import { readText, writeDurably } from '@engram/cluster/internal/node';
import { nowMs, type Clock, type Log } from '@engram/kernel';
import type { LogFileSystem } from '@engram/replication';
import { ClockJudge, hasJumped, type ClockReading, type ToldTime } from '../../core/clock-judge.js';

export interface GuardedClockParts {
  readonly wallClockMs: () => number;
  readonly clock: Clock;
  /** How often memories are expired. */
  readonly roundMs: number;
  /** The file with the last time that was believed, for the next start. */
  readonly file: string;
  readonly files: LogFileSystem | undefined;
  readonly log: Log | undefined;
}

/** The clocks of other nodes. Empty if there are none, undefined if none answers. */
export type AskTimes = () => Promise<readonly ToldTime[] | undefined>;

/** How many rounds of expiry a jump stops at most: an hour by default. */
const heldRounds = 120;
const saveEveryMs = 3_600_000;

/** The wall clock of a node, checked against the monotonic clock, the last run and the other nodes. */
export class GuardedClock {
  readonly #parts: GuardedClockParts;
  readonly #judge: ClockJudge;
  #ask: AskTimes | undefined;
  /** When the last comparison began. */
  #asked: ClockReading | undefined;
  #comparing: Promise<boolean> | undefined;
  #savedMs = -Infinity;
  #isInDoubt = false;
  #mayStamp = false;

  constructor(parts: GuardedClockParts) {
    this.#parts = parts;
    this.#judge = new ClockJudge(this.#read(), heldRounds * parts.roundMs);
  }

  async open(): Promise<void> {
    // Without the file, the clock is believed as at the first start.
    const text = await readText(this.#parts.file, this.#parts.files).catch(() => undefined);
    const believedMs = Date.parse(text?.trim() ?? '');
    if (!Number.isNaN(believedMs)) this.#judge.resume(this.#read(), believedMs);
  }

  /** Compares with other nodes from now on. */
  join(ask: AskTimes): void {
    this.#ask = ask;
  }

  /**
   * What the first stores of a primary wait for. A node that has started with its clock behind would date memories back, and they
   * would expire early. Undefined once another node has told its time, or one such wait has ended.
   */
  firstComparison(): Promise<void> | undefined {
    if (this.#mayStamp || this.#ask === undefined) return undefined;
    return this.compare().then(() => void (this.#mayStamp = true));
  }

  /** The time for what is stored now, in milliseconds since 1970. */
  nowMs(): number {
    const reading = this.#read();
    this.compareIfJumped(reading);
    return this.#judge.stampMs(reading);
  }

  /** The time by which reads hide expired memories. That can be undone, so it does not wait until the clock is trusted. */
  hidingMs(): number {
    const reading = this.#read();
    return this.#ask === undefined ? this.#judge.stampMs(reading) : this.#judge.comparedMs(reading);
  }

  /** The same without a jump ahead that is not believed yet. */
  believedMs(): number {
    return this.#judge.believedMs(this.#read());
  }

  /**
   * The time by which idempotency keys expire. In a cluster, a write with a time far ahead would remove the keys of all replicas.
   * A node that runs alone has more likely been asleep.
   */
  keyTimeMs(): number {
    return this.#ask === undefined ? this.nowMs() : this.#judge.believedMs(this.#read());
  }

  /** Until the other nodes have answered, a clock that has jumped ahead stamps its new time. */
  compareIfJumped(reading = this.#read()): void {
    if (this.#asked !== undefined && hasJumped(this.#asked, reading)) void this.compare();
  }

  /** What other nodes are told. */
  tell(): { readonly wallMs: number; readonly isSteady: boolean } {
    const reading = this.#read();
    return { wallMs: reading.wallMs, isSteady: this.#judge.doubt(reading) === undefined };
  }

  /** For the health of the node. */
  warning(): string | undefined {
    const doubt = this.#judge.doubt(this.#read());
    return doubt && `this node hides expired memories but deletes none, because its clock ${doubt}`;
  }

  /** Asks the other nodes for their time. False if that has decided nothing. */
  compare(): Promise<boolean> {
    return (this.#comparing ??= this.#compare().finally(() => (this.#comparing = undefined)));
  }

  /** The time up to which memories may expire. Undefined while none may. */
  async expiryMs(): Promise<number | undefined> {
    const expiryMs = (await this.compare()) ? this.#judge.expiryMs(this.#read()) : undefined;
    this.#logChange();
    if (expiryMs !== undefined && Math.abs(expiryMs - this.#savedMs) >= saveEveryMs) await this.#save(expiryMs);
    return expiryMs;
  }

  async #compare(): Promise<boolean> {
    if (this.#ask === undefined) return true;
    const before = (this.#asked = this.#read());
    const others = await this.#ask();
    const after = this.#read();
    // If the machine has slept meanwhile, the answers are old.
    if (others === undefined || hasJumped(before, after)) return false;
    this.#judge.compare(after, others);
    this.#mayStamp ||= others.length > 0;
    return true;
  }

  #logChange(): void {
    const warning = this.warning();
    if (this.#isInDoubt === (warning !== undefined)) return;
    this.#isInDoubt = warning !== undefined;
    if (warning === undefined) this.#parts.log?.info({}, 'the clock is trusted again, and memories expire');
    else this.#parts.log?.warn({}, warning);
  }

  async #save(believedMs: number): Promise<void> {
    const { file, files } = this.#parts;
    // A full disk is reported elsewhere, and must not stop expiry. The next round tries again.
    await writeDurably(file, `${new Date(believedMs).toISOString()}\n`, files).then(
      () => (this.#savedMs = believedMs),
      () => undefined,
    );
  }

  #read(): ClockReading {
    return { wallMs: this.#parts.wallClockMs(), monotonicMs: nowMs(this.#parts.clock) };
  }
}
