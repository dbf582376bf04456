import { RequestStreams, type ClusterDriver } from '@engram/cluster/internal/node';
import { every, nowMs, type Clock, type NodeId } from '@engram/kernel';
import { sleep } from '@engram/kernel/node';
import type { ToldTime } from '../core/clock-judge.js';
import type { GuardedClock } from './engine/guarded-clock.js';

type Driver = Pick<ClusterDriver, 'answerCall' | 'card' | 'isAlive' | 'links' | 'map'>;

/** The response is the wall clock as a double, and a byte that says whether it is steady. */
const method = 'TellTime';
const responseBytes = 9;
const timeoutMs = 2_000;
/** A large cluster is judged by the nodes that follow this one in the roster. */
const askedMax = 6;
/** A node compares as soon as it knows its cluster, before it stamps memories with a wrong time. */
const firstEveryMs = 200;
const firstAttemptsMax = 50;
const watchEveryMs = 1_000;

/** Lets a node compare its wall clock with those of the others. */
export class TimeExchange {
  readonly #driver: Driver;
  readonly #clock: Clock;
  readonly #streams: RequestStreams;
  readonly #closed = new AbortController();
  readonly #stopWatching: () => void;
  #hasHeard = false;

  constructor(driver: Driver, own: GuardedClock, clock: Clock) {
    this.#driver = driver;
    this.#clock = clock;
    this.#streams = new RequestStreams({ dialer: driver.links.dialer, connectTimeoutMs: 1_000, clock });
    driver.answerCall(method, async () => {
      const { wallMs, isSteady } = own.tell();
      const response = Buffer.alloc(responseBytes, Number(isSteady));
      response.writeDoubleLE(wallMs);
      return { outcome: 'answered', response, metadata: undefined };
    });
    own.join(() => this.#askAll());
    void this.#compareFirst(own);
    this.#stopWatching = every(clock, watchEveryMs, () => own.compareIfJumped());
  }

  async close(): Promise<void> {
    this.#closed.abort();
    this.#stopWatching();
    await this.#streams.close(0);
  }

  async #compareFirst(own: GuardedClock): Promise<void> {
    const { signal } = this.#closed;
    for (let attempts = 0; attempts < firstAttemptsMax && !this.#hasHeard && !signal.aborted;) {
      await sleep(this.#clock, firstEveryMs, signal);
      if (this.#driver.map() === undefined) continue;
      attempts += 1;
      await own.compare();
    }
  }

  async #askAll(): Promise<readonly ToldTime[] | undefined> {
    const roster = this.#driver.map()?.roster.map(({ id }) => id);
    if (roster === undefined || this.#closed.signal.aborted) return undefined;
    const self = this.#driver.card.id;
    const at = roster.indexOf(self) + 1;
    const peers = [...roster.slice(at), ...roster.slice(0, at)].filter((id) => id !== self && this.#driver.isAlive(id));
    const answers = await Promise.all(peers.slice(0, askedMax).map((peer) => this.#ask(peer)));
    this.#hasHeard ||= answers.length > 0 && !answers.includes('silent');
    const told = answers.filter((answer) => typeof answer !== 'string');
    // A node that is cut off is no majority.
    return told.length === 0 && roster.some((id) => id !== self) ? undefined : told;
  }

  async #ask(peer: NodeId): Promise<ToldTime | 'silent'> {
    const askedAtMs = nowMs(this.#clock);
    const request = Buffer.alloc(0);
    const outcome = await this.#streams.to(peer)?.call({ method, request, metadata: new Map(), timeoutMs });
    // A process that was paused reads its answer late.
    const isLate = nowMs(this.#clock) - askedAtMs > 2 * timeoutMs;
    if (outcome?.kind !== 'answered' || outcome.response.length < responseBytes || isLate) return 'silent';
    const response = Buffer.from(outcome.response);
    const offsetMs = response.readDoubleLE(0) - askedAtMs;
    return Number.isFinite(offsetMs) ? { offsetMs, isSteady: response[8] === 1 } : 'silent';
  }
}
