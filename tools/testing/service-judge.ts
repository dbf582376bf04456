import { answerHelp, seedsOf } from './sweep-command.js';

/** A trial calls each service at least this often. */
const recentMs = 2_000;

/**
 * Judges a trial while a lasting condition is in force, by two rules:
 *
 * 1. Calls through a majority succeed again within `outageMsMax`.
 * 2. Whatever says that it serves does so, or stops saying so, within `falseClaimMsMax`.
 *
 * A service is one kind of call at one member, or between two members. The trial calls each of them all the time.
 */
export class ServiceJudge {
  readonly violations: string[] = [];
  /** The longest times of the two rules so far. */
  readonly worst = { outageMs: 0, falseClaimMs: 0 };
  readonly #limits: ServiceLimits;
  readonly #nowMs: () => number;
  readonly #servedAtMs = new Map<string, number>();
  readonly #disclaimedAtMs = new Map<string, number>();
  readonly #failures = new Map<string, string>();
  #faultAtMs: number;
  /** When a check last found a service that was due, and had not served lately. */
  #troubledAtMs = -Infinity;

  constructor(limits: ServiceLimits, nowMs: () => number) {
    this.#limits = limits;
    this.#nowMs = nowMs;
    this.#faultAtMs = nowMs();
  }

  /** A further fault starts both times anew. */
  noteFault(): void {
    this.#faultAtMs = this.#nowMs();
  }

  /** Whether the last fault is some time ago, and both rules have held with ease since. The trial may then go on. */
  get isAtRest(): boolean {
    return this.#nowMs() - Math.max(this.#faultAtMs + recentMs, this.#troubledAtMs) >= this.#limits.restMs;
  }

  served(service: string, atMs = this.#nowMs()): void {
    this.#servedAtMs.set(service, atMs);
  }

  failed(service: string, reason: string): void {
    this.#failures.set(service, reason);
  }

  /** Rule 1. Each group lists the services of one member, and `needed` members must serve all of theirs. */
  checkMajority(groups: readonly (readonly string[])[], needed = groups.length): void {
    const byOutage = (one: string, other: string): number => this.#outageMs(one) - this.#outageMs(other);
    const slowest = groups.flatMap((services) => services.toSorted(byOutage).slice(-1));
    const service = slowest.toSorted(byOutage)[needed - 1];
    if (service === undefined) return;
    const outageMs = this.#outageMs(service);
    if (outageMs > recentMs) this.#troubledAtMs = this.#nowMs();
    this.worst.outageMs = Math.max(this.worst.outageMs, outageMs);
    if (outageMs > this.#limits.outageMsMax) this.#report(`the majority lacks ${service}`, service);
  }

  /** Rule 2. */
  checkClaim(service: string, isClaimed: boolean): void {
    if (!isClaimed) this.#disclaimedAtMs.set(service, this.#nowMs());
    const claimedMs = this.#nowMs() - (this.#disclaimedAtMs.get(service) ?? -Infinity);
    const falseClaimMs = Math.min(claimedMs, this.#outageMs(service));
    if (falseClaimMs > recentMs) this.#troubledAtMs = this.#nowMs();
    this.worst.falseClaimMs = Math.max(this.worst.falseClaimMs, falseClaimMs);
    if (falseClaimMs > this.#limits.falseClaimMsMax) this.#report(`the status promises ${service}`, service);
  }

  /** @param story What the trial has done. */
  result(story: string): LastingResult {
    return { violations: this.violations.map((violation) => `${story}: ${violation}`), ...this.worst };
  }

  #outageMs(service: string): number {
    return this.#nowMs() - Math.max(this.#faultAtMs, this.#servedAtMs.get(service) ?? -Infinity);
  }

  #report(complaint: string, service: string): void {
    this.violations.push(`${complaint}, which fails: ${this.#failures.get(service) ?? 'no outcome'}`);
  }
}

export interface ServiceLimits {
  readonly outageMsMax: number;
  readonly falseClaimMsMax: number;
  /** Longer than a condition needs to show its effect. */
  readonly restMs: number;
}

export interface LastingResult {
  readonly violations: readonly string[];
  readonly outageMs: number;
  readonly falseClaimMs: number;
}

/** Runs the seeds of the command line, and prints the failures and the longest times. */
export async function sweepLasting(help: string, trial: (seed: number) => Promise<LastingResult>): Promise<void> {
  answerHelp(help);
  const seeds = seedsOf(process.argv[2] ?? '1..100', help);
  const total = { failed: 0, outageMs: 0, falseClaimMs: 0 };
  for (const seed of seeds) {
    const { violations, outageMs, falseClaimMs } = await trial(seed);
    total.outageMs = Math.max(total.outageMs, Math.round(outageMs));
    total.falseClaimMs = Math.max(total.falseClaimMs, Math.round(falseClaimMs));
    if (violations.length === 0) continue;
    total.failed++;
    console.log(`seed ${seed}: ${violations.slice(0, 2).join('; ')}`);
  }
  console.log(`${total.failed} of ${seeds.length} seeds failed`);
  console.log(`longest outage ${total.outageMs} ms, longest false claim ${total.falseClaimMs} ms`);
  process.exitCode = total.failed > 0 ? 1 : 0;
}
