/**
 * Decides which requests of one kind run, wait or are refused. It measures time and not counts, so it fits any machine and any
 * cost of a request. `docs/design/overload.md` has the reasons.
 */
import { InFlight } from '@engram/kernel/internal/in-flight';
import { FairQueue, type Queued } from './fair-queue.js';

export interface LaneLimits {
  /** This many requests may always run, and as many may always wait. A batch counts as up to eight. */
  readonly requestsLeast: number;
  /** More may run, as long as they delay each other by no more than this. */
  readonly runMs: number;
  /** Nothing is refused until a request has waited this long. From then on, the queue is kept at a third of it. */
  readonly waitMs: number;
  /** A request that runs this much longer than four usual ones waits for something else, such as a primary, and frees its place. */
  readonly stalledMs: number;
}

export interface Ticket extends Queued {
  /** When it began to wait or to run. The lane sets this and the next. */
  sinceMs: number;
  /** Whether it started in a nearly empty lane, so that its latency is that of the disks and the network. */
  isUnhindered: boolean;
}

/** Rates are averages over about this time. */
const averageMs = 500;
/** A longer time without any event was a pause of the process, which says nothing about the load. */
const stepMsMax = 250;
const baseMsMax = 500;
/** In units of `waitMs`: the longest wait of a burst that nothing follows. */
const burstWaits = 10;

const weightOf = ({ items }: Queued): number => Math.min(items, 8);

export class Lane<Request extends Ticket> {
  /** For how long new connections have been waiting in the kernel, with requests that no lane has seen yet. */
  #backlogMs = 0;
  #backlogSinceMs = Infinity;
  readonly #limits: LaneLimits;
  readonly #waiting = new FairQueue<Request>();
  #waitingWeight = 0;
  /** Oldest first, and without those that have stalled. */
  readonly #running = new InFlight<Request>();
  #runningItems = 0;
  readonly #runningItemsBySpace = new InFlight<string, number>();
  #runningWeight = 0;
  /** The time without the pauses of the process. */
  #ms = 0;
  #lastNowMs = 0;
  #startedPerMs = 0;
  #servedPerMs = 0;
  #latencyMs = 0;
  /** The latency without load. */
  #baseMs = 0;
  /** The weight of the arrivals that the present overload has refused. */
  #refusedWeight = 0;
  #refusedAtNowMs = -Infinity;
  #quietTakenMs = -Infinity;

  constructor(limits: LaneLimits) {
    this.#limits = limits;
  }

  get waiting(): number {
    return this.#waiting.size;
  }

  /** How long the oldest request has waited. */
  get delayMs(): number {
    return this.#ms - (this.#waiting.oldest?.sinceMs ?? this.#ms);
  }

  get isOverloaded(): boolean {
    const { requestsLeast, waitMs } = this.#limits;
    return (
      this.#waitingWeight >= requestsLeast &&
      (this.#refusedWeight > 0 || Math.max(this.delayMs, this.#backlogMs) >= waitMs)
    );
  }

  /** A request with less time left is not worth starting. */
  get neededMs(): number {
    return Math.min(this.#latencyMs, this.#limits.runMs);
  }

  /** Tells since when connections have been waiting, or with Infinity that none does. */
  noteBacklog(sinceMs: number): void {
    this.#backlogSinceMs = sinceMs;
    this.#backlogMs = 0;
  }

  /** @param mayStart False while the node has something more urgent to do. */
  arrive(request: Request, nowMs: number, mayStart = true): 'run' | 'wait' | 'refuse' {
    this.#advance(nowMs);
    if (mayStart && this.#waiting.size === 0 && this.#hasRoom()) {
      request.isUnhindered = this.#runningWeight < this.#limits.requestsLeast / 4;
      this.#start(request);
      return 'run';
    }
    if (this.refuses(request, nowMs)) return 'refuse';
    request.sinceMs = this.#ms;
    this.#waiting.add(request);
    this.#waitingWeight += weightOf(request);
    return 'wait';
  }

  /** Refuses an arrival that would wait too long. It can be asked before `arrive`, to spare the work of reading a request. */
  refuses(request: Queued, nowMs: number): boolean {
    this.#advance(nowMs);
    const { requestsLeast, waitMs } = this.#limits;
    // Each request that waits takes up a connection, so that its client opens another one for the next.
    const queueMs = this.#backlogMs >= waitMs ? 0 : waitMs / 3;
    const itemsMax = Math.max(requestsLeast, this.#startedPerMs * queueMs);
    if (!this.isOverloaded || this.#waiting.itemsBefore(request) < itemsMax) return false;
    this.#refusedWeight += weightOf(request);
    this.#refusedAtNowMs = nowMs;
    return true;
  }

  /** Takes a waiting request that may run now. */
  nextToRun(nowMs: number): Request | undefined {
    this.#advance(nowMs);
    if (this.#waiting.size === 0 || !this.#hasRoom()) return undefined;
    return this.#start(this.#dequeue(this.#waiting.next()!));
  }

  /**
   * Takes the requests of quiet spaces, which run even if the lane is full or held back. A space is quiet if all that it asks for fits into
   * its share of `requestsLeast`. Requests that arrived after the previous call stay, so that a caller who has gone is noticed first.
   */
  takeQuiet(nowMs: number, most: number): Request[] {
    this.#advance(nowMs);
    const { lines } = this.#waiting;
    const share = this.#limits.requestsLeast / (1 + Math.max(lines.size, this.#runningItemsBySpace.size));
    const taken: Request[] = [];
    for (const [space, { requests, items }] of share < 1 ? [] : lines) {
      if (items + (this.#runningItemsBySpace.get(space) ?? 0) > share) continue;
      for (const request of requests)
        if (taken.length < most && request.sinceMs <= this.#quietTakenMs)
          taken.push(this.#start(this.#dequeue(request)));
    }
    this.#quietTakenMs = this.#ms;
    return taken;
  }

  /** Takes a request that has waited too long. A burst is worked off, unless many others are refused because of it. */
  nextToRefuse(nowMs: number): Request | undefined {
    this.#advance(nowMs);
    const { requestsLeast, waitMs } = this.#limits;
    const limitMs = this.#refusedWeight >= requestsLeast ? (2 * waitMs) / 3 : burstWaits * waitMs;
    if (this.#waitingWeight <= requestsLeast || this.delayMs < limitMs) return undefined;
    return this.#dequeue(this.#waiting.oldest!);
  }

  /** @param isServed False if it failed for now, which says nothing about how fast the node works. */
  end(request: Request, nowMs: number, isServed: boolean): void {
    this.#advance(nowMs);
    this.#release(request);
    if (!isServed) return;
    const tookMs = this.#ms - request.sinceMs;
    this.#servedPerMs += request.items / averageMs;
    this.#latencyMs += (tookMs - this.#latencyMs) / 16;
    if (request.isUnhindered) this.#baseMs += (Math.min(tookMs, baseMsMax) - this.#baseMs) / 8;
  }

  #hasRoom(): boolean {
    const { requestsLeast, runMs, stalledMs } = this.#limits;
    // Little's law: what is in progress is the rate times the latency.
    const itemsMax = this.#servedPerMs * (this.#baseMs + runMs);
    while (this.#runningWeight >= requestsLeast && this.#runningItems >= itemsMax) {
      const oldest = this.#running.view.keys().next().value!;
      if (this.#ms - oldest.sinceMs < 4 * this.#latencyMs + stalledMs) return false;
      this.#release(oldest);
    }
    return true;
  }

  #start(request: Request): Request {
    request.sinceMs = this.#ms;
    this.#running.set(request);
    this.#countRunning(request.space, request.items);
    this.#runningWeight += weightOf(request);
    this.#startedPerMs += request.items / averageMs;
    return request;
  }

  #release(request: Request): void {
    if (!this.#running.delete(request)) return;
    this.#countRunning(request.space, -request.items);
    this.#runningWeight -= weightOf(request);
  }

  #countRunning(space: string, change: number): void {
    this.#runningItems += change;
    const items = (this.#runningItemsBySpace.get(space) ?? 0) + change;
    if (items > 0) this.#runningItemsBySpace.set(space, items);
    else this.#runningItemsBySpace.delete(space);
  }

  #dequeue(request: Request): Request {
    this.#waiting.delete(request);
    this.#waitingWeight -= weightOf(request);
    return request;
  }

  #advance(nowMs: number): void {
    const stepMs = Math.min(nowMs - this.#lastNowMs, stepMsMax);
    // While the lane is held back, it keeps the rates that it had.
    const kept = this.#running.size === 0 && this.#waiting.size > 0 ? 1 : averageMs / (averageMs + stepMs);
    this.#lastNowMs = nowMs;
    this.#ms += stepMs;
    this.#backlogMs += Math.max(0, Math.min(stepMs, nowMs - this.#backlogSinceMs));
    this.#startedPerMs *= kept;
    this.#servedPerMs *= kept;
    if (nowMs - this.#refusedAtNowMs > this.#limits.waitMs) this.#refusedWeight = 0;
  }
}
