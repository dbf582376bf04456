import { after, nowMs, type Clock } from '@engram/kernel';
import type { Audience } from './audience.js';
import type { Notice, Report } from './notices.js';
import type { Positions } from './positions.js';

/** The server may have missed messages of other processes. */
export interface Loss {
  readonly reason: string;
  /** Clients that have connected after this time have missed nothing. @default Infinity */
  readonly untilMs?: number;
  /** The server was new, and so only its clients were owed anything. */
  readonly isAtStart?: boolean;
}

export interface LossWatchPorts {
  readonly clock: Clock;
  readonly audience: Audience;
  positionsOf(member: string): Positions;
  /** Sends a notice whose loss is no gap. */
  hint(members: readonly string[], notice: Notice): void;
  /** Is called every second, and brings the audience up to date. */
  onTick(): void;
  onLoss(loss: Loss): void;
}

interface ReceivedReport extends Report {
  readonly atMs: number;
}

/** A stall of this process, after which a member's lines may still be waiting there. */
interface Stall {
  readonly number: number;
  readonly sinceMs: number;
  readonly untilMs: number;
  /** Whether a server that closes meanwhile waits long enough to send its lines. */
  readonly isBrief: boolean;
}

/** How long a server that closes waits for its lines to arrive. */
export const flushMs = 2_000;
/** A new server has this long to meet the others. */
export const startMs = 10_000;
const tickMs = 1_000;
/** A tick that is so late shows a stall. */
const lateMs = 250;
/** How long the reports on a member that has gone may take, and how long it has to return with its lines. */
const graceMs = 5_000;
/** How long the members may take to see each other again after a split. */
const settleMs = 15_000;
/** How long a member may have been silent before the others gave it up. */
const detectionMs = 20_000;
const keepReportsMs = 60_000;

/**
 * Decides when the clients of an open server may have missed a message.
 *
 * A sender that lives says so itself. For one that has gone, the others report the last message that they have of it, since all get
 * the same. A process that lacks that message has a loss. So has one that was stalled or cut off meanwhile, and has no witness.
 */
export class LossWatch {
  readonly openedAtMs: number;
  readonly #ports: LossWatchPorts;
  readonly #timers = new Set<() => void>();
  /** By the member that has gone, and by its witness. */
  readonly #reports = new Map<string, Map<string, ReceivedReport>>();
  /** By the members with which this process has not caught up. */
  readonly #stalls = new Map<string, Stall>();
  #lastStall: Stall = { number: 0, sinceMs: -Infinity, untilMs: -Infinity, isBrief: true };
  #tickDueAtMs = Infinity;

  constructor(ports: LossWatchPorts) {
    this.#ports = ports;
    this.openedAtMs = nowMs(ports.clock);
    this.#tickLater();
  }

  /** Ignores the kinds of later releases. */
  take(notice: Notice, from: string): void {
    const { clock, hint, onLoss } = this.#ports;
    switch (notice.kind) {
      case 'gap':
        return onLoss({ reason: `${from} has dropped them` });
      case 'met':
        // The notice has taken time to arrive, so this is never too early.
        return onLoss(this.#lossUntil(nowMs(clock) - notice.emittedMsAgo, `${from} did not know this process`));
      case 'was-away':
        return this.#afterAbsence(nowMs(clock) - notice.awayMs - detectionMs, from);
      case 'report':
        return this.#keepReport({ ...notice, atMs: nowMs(clock) }, from);
      case 'stalled':
        return hint([from], { kind: 'caught-up', stall: notice.stall });
      case 'caught-up':
        return this.#caughtUp(from, notice.stall);
      default:
        return undefined;
    }
  }

  /** Tells the others what this process has got from a member that has just gone. */
  reportOn(member: string): void {
    const { clock, audience, positionsOf, hint } = this.#ports;
    const now = nowMs(clock);
    const positions = positionsOf(member);
    const hasKeptUp = positions.areKnown && !this.#stalls.has(member) && !this.#isTickLate;
    const keptUpMs = hasKeptUp ? now - this.openedAtMs : undefined;
    const others = [...audience.present, ...audience.away].filter((name) => name !== member);
    hint(others, { kind: 'report', member, heard: positions.lastHeard(now), keptUpMs });
  }

  /** A member that leaves has closed its server, or has none. So a brief stall has cost none of its lines. */
  noteLeave(member: string): void {
    const stall = this.#stalls.get(member);
    if (stall?.isBrief) this.#caughtUp(member, stall.number);
  }

  stop(): void {
    for (const cancel of this.#timers) cancel();
  }

  #lossUntil(untilMs: number, reason: string): Loss {
    return { reason, untilMs, isAtStart: untilMs <= this.openedAtMs + startMs };
  }

  #keepReport(report: ReceivedReport, witness: string): void {
    const reports = this.#reports.get(report.member) ?? new Map<string, ReceivedReport>();
    this.#reports.set(report.member, reports.set(witness, report));
  }

  #caughtUp(member: string, number: number): void {
    const stall = this.#stalls.get(member);
    // A process that has taken the name meanwhile cannot speak for the one before it.
    if (stall?.number === number && !this.#hasGoneSince(member, stall.sinceMs)) this.#stalls.delete(member);
  }

  #hasGoneSince(member: string, sinceMs: number): boolean {
    return (this.#ports.audience.goneAtMs(member) ?? -Infinity) >= sinceMs;
  }

  /** Only the member that has missed this process is known to have been on the other side. */
  #afterAbsence(sinceMs: number, witness: string): void {
    const { audience, onLoss } = this.#ports;
    this.#after(settleMs, () => {
      const isWitnessed = (member: string): boolean => covers(this.#reports.get(member)?.get(witness), sinceMs);
      if (!audience.goneSince(sinceMs).every(isWitnessed))
        onLoss({ reason: 'a process has ended while this one could not be reached' });
    });
  }

  get #isTickLate(): boolean {
    return nowMs(this.#ports.clock) >= this.#tickDueAtMs + lateMs;
  }

  #tickLater(): void {
    const { clock, audience, onTick } = this.#ports;
    const sinceMs = nowMs(clock);
    const earlier = audience.present;
    this.#tickDueAtMs = sinceMs + tickMs;
    this.#after(tickMs, () => {
      if (this.#isTickLate) this.#afterStall(sinceMs, [...new Set([...earlier, ...audience.present])]);
      this.#tickLater();
      onTick();
      this.#judgeReports();
      this.#judgeStalls();
    });
  }

  #afterStall(sinceMs: number, members: readonly string[]): void {
    const { clock, hint } = this.#ports;
    const untilMs = nowMs(clock);
    const followsStall = sinceMs < this.#lastStall.untilMs + tickMs;
    const isBrief = untilMs - sinceMs < flushMs && !followsStall;
    const stall = { number: this.#lastStall.number + 1, sinceMs, untilMs, isBrief };
    this.#lastStall = stall;
    for (const member of members) {
      const earlier = this.#stalls.get(member) ?? stall;
      this.#stalls.set(member, { ...stall, sinceMs: earlier.sinceMs, isBrief: earlier.isBrief && isBrief });
    }
    hint(members, { kind: 'stalled', stall: stall.number });
  }

  #judgeReports(): void {
    const { clock, audience } = this.#ports;
    for (const [member, reports] of this.#reports) {
      // A member that this process has never met counts as gone.
      const goneAtMs = audience.goneAtMs(member) ?? (audience.has(member) ? Infinity : -Infinity);
      for (const [witness, report] of reports) {
        if (this.#isGraceOver(Math.max(goneAtMs, report.atMs))) this.#compareWith(report);
        if (nowMs(clock) >= report.atMs + keepReportsMs) reports.delete(witness);
      }
      if (reports.size === 0) this.#reports.delete(member);
    }
  }

  #compareWith({ member, heard, atMs }: ReceivedReport): void {
    const { positionsOf, onLoss } = this.#ports;
    const positions = positionsOf(member);
    for (const { sender, seq, msAgo } of heard) {
      const untilMs = atMs - msAgo;
      if (positions.has(sender, seq) || untilMs < this.openedAtMs) continue;
      // The other witnesses tell of the same loss.
      positions.advance(sender, seq, untilMs);
      onLoss(this.#lossUntil(untilMs, `${member} has gone, and other processes have got more from it`));
    }
  }

  #judgeStalls(): void {
    const { clock, audience, onLoss } = this.#ports;
    const unwitnessed: string[] = [];
    for (const [member, { sinceMs, untilMs }] of this.#stalls) {
      const hasGone = this.#hasGoneSince(member, sinceMs);
      // A member of 0.9.0, or one without a server, never says `caught-up`. By now it is known to have outlived the stall.
      const isDue = hasGone ? this.#isGraceOver(audience.goneAtMs(member)!) : nowMs(clock) >= untilMs + detectionMs;
      if (!isDue) continue;
      this.#stalls.delete(member);
      const reports = [...(this.#reports.get(member)?.values() ?? [])];
      if (hasGone && !reports.some((report) => covers(report, sinceMs))) unwitnessed.push(member);
    }
    if (unwitnessed.length > 0) onLoss({ reason: `${unwitnessed.join(', ')} went while this process was stalled` });
  }

  /** What has arrived during a stall is read only after the late tick, so the grace never ends with that tick. */
  #isGraceOver(sinceMs: number): boolean {
    const now = nowMs(this.#ports.clock);
    const hasReadInput = now >= this.#lastStall.untilMs + tickMs;
    return now >= sinceMs + graceMs && (hasReadInput || this.#lastStall.sinceMs >= sinceMs + graceMs);
  }

  #after(ms: number, run: () => void): void {
    const cancel = after(this.#ports.clock, ms, () => {
      this.#timers.delete(cancel);
      run();
    });
    this.#timers.add(cancel);
  }
}

/** Whether the witness has got all that the member has sent since that time. */
function covers(report: ReceivedReport | undefined, sinceMs: number): boolean {
  if (report?.keptUpMs === undefined) return false;
  return report.atMs >= sinceMs && report.atMs - report.keptUpMs <= sinceMs;
}
