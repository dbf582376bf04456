import { EngramError, nowMs, type NodeId } from '@engram/kernel';
import { anyVersion, isWrite, type Command, type Request } from '../../core/store/commands.js';
import { never, type Binary } from '../../core/store/rows.js';
import { CallWindow } from './call-window.js';
import type { CallerPorts } from './caller-ports.js';
import { commandBytes, type Response } from './store-codec.js';

const openCallsMax = 100_000;
const openBytesMax = 256 * 1024 * 1024;

export function requestOf(
  verb: Request['verb'],
  key: Binary,
  value = '',
  ifVersion = anyVersion,
  ttlMs = never,
): Request {
  return { verb, key, value, ifVersion, ttlMs };
}

/** What this process knows of its calls to one partition. */
class Route {
  /** The numbers of the writes that have not settled. */
  readonly open = new Set<number>();
  /** Ends the wait of each attempt in flight. */
  readonly attempts = new Set<(error: EngramError) => void>();
  lowestOpen = 0;
  nextNumber = 0;
  /** The partition's time minus this node's monotonic time, as of the last response. */
  timeOffset: number | undefined;
  askingTime: Promise<unknown> | undefined;
}

/** Takes each call of this process to the primary of its partition, and repeats it under the same number until it has a result. */
export class StoreCaller {
  readonly #ports: CallerPorts;
  readonly #id: number;
  readonly #routes: Route[] = [];
  readonly #windows = new Map<NodeId, CallWindow>();
  #openCalls = 0;
  #openBytes = 0;

  constructor(ports: CallerPorts) {
    this.#ports = ports;
    const random = ports.host.random.fork('store caller');
    this.#id = random.below(2 ** 21) * 2 ** 32 + random.uint32();
  }

  /** @throws EngramError A write has not taken effect and never will, unless `details.indeterminate` is true. */
  call(partition: number, request: Request, timeoutMs: number): Promise<Response> {
    if (this.#openCalls >= openCallsMax || this.#openBytes >= openBytesMax)
      throw new EngramError(
        'overloaded',
        `${this.#openCalls} calls of the store wait in this process, with ${this.#openBytes} bytes.`,
        {
          hint: 'Await some calls before you make more.',
        },
      );
    return this.#ports.calls.settle(this.#repeat(partition, request, timeoutMs), {
      timeoutMs,
      late: 'A majority did not confirm this call of the store in time.',
      isWrite: isWrite(request),
    });
  }

  /** A primary that has lost power never ends its streams, so calls do not wait for that. */
  primaryChanged(partition: number): void {
    const attempts = this.#routes[partition]?.attempts;
    if (!attempts?.size) return;
    const error = new EngramError('unavailable', 'The primary of this key has changed.', {
      details: { indeterminate: true },
    });
    for (const end of attempts) end(error);
  }

  async #repeat(partition: number, request: Request, timeoutMs: number): Promise<Response> {
    const { host, primaries } = this.#ports;
    const route = (this.#routes[partition] ??= new Route());
    const endsAtMs = nowMs(host.clock) + timeoutMs;
    const writes = isWrite(request);
    const number = writes ? route.nextNumber++ : -1;
    let [isInDoubt, beganAt] = [false, 0];
    if (writes) route.open.add(number);
    this.#openCalls++;
    this.#openBytes += commandBytes(request);
    try {
      for (let pauseMs = 10; ; pauseMs = Math.min(2 * pauseMs, 200)) {
        let isSent = false;
        try {
          if (writes && route.timeOffset === undefined) await this.#askTime(partition, route, endsAtMs);
          if (writes && !isInDoubt) beganAt = nowMs(host.clock) + route.timeOffset!;
          isSent = writes;
          const response = await this.#attempt(
            partition,
            route,
            this.#commandOf(request, route, number, beganAt),
            endsAtMs,
          );
          if (response.outcome !== 'too-old') return response;
          throw new EngramError('deadline_exceeded', 'This call has taken too long for the store to know its result.');
        } catch (error) {
          if (!(error instanceof EngramError)) throw error;
          isInDoubt ||= isSent && error.details['indeterminate'] === true;
          const mayRepeat = error.retryable || (error.code === 'log_failed' && primaries.nodes.length !== 1);
          if (!mayRepeat || primaries.isClosing || nowMs(host.clock) + pauseMs >= endsAtMs)
            throw failureOf(error, isInDoubt);
          await primaries.changed(pauseMs);
        }
      }
    } finally {
      this.#openCalls--;
      this.#openBytes -= commandBytes(request);
      route.open.delete(number);
      while (route.lowestOpen < route.nextNumber && !route.open.has(route.lowestOpen)) route.lowestOpen++;
    }
  }

  #commandOf(
    { verb, ifVersion, ttlMs, key, value }: Request,
    { lowestOpen }: Route,
    number: number,
    beganAt: number,
  ): Command {
    return { verb, ifVersion, ttlMs, caller: this.#id, number, lowestOpen, beganAt, key, value };
  }

  #askTime(partition: number, route: Route, endsAtMs: number): Promise<unknown> {
    const command = this.#commandOf(requestOf('time', ''), route, -1, 0);
    return (route.askingTime ??= this.#attempt(partition, route, command, endsAtMs).finally(
      () => (route.askingTime = undefined),
    ));
  }

  #attempt(partition: number, route: Route, command: Command, endsAtMs: number): Promise<Response> {
    return new Promise((resolve, reject) => {
      const primary = this.#ports.primaries.primaryOf(partition);
      route.attempts.add(reject);
      this.#send(primary, partition, command, endsAtMs).then(
        (response) => {
          route.attempts.delete(reject);
          route.timeOffset = response.now - nowMs(this.#ports.host.clock);
          resolve(response);
        },
        (error: unknown) => {
          route.attempts.delete(reject);
          reject(error);
        },
      );
    });
  }

  async #send(primary: NodeId, partition: number, command: Command, endsAtMs: number): Promise<Response> {
    const { host, primaries } = this.#ports;
    const window = command.verb === 'await-change' ? undefined : this.#windowTo(primary);
    const turn = window?.enter(commandBytes(command));
    try {
      if (turn) await turn;
      const leftMs = endsAtMs - nowMs(host.clock);
      if (leftMs <= 0 || (turn && primaries.primaryOf(partition) !== primary))
        throw new EngramError('deadline_exceeded', `This call has waited too long for node ${primary}.`);
      return await primaries.send(primary, partition, command, leftMs);
    } finally {
      window?.leave(commandBytes(command));
    }
  }

  #windowTo(primary: NodeId): CallWindow {
    let window = this.#windows.get(primary);
    if (window) return window;
    const { nodes } = this.#ports.primaries;
    for (const [node, { isIdle }] of this.#windows) if (isIdle && !nodes.includes(node)) this.#windows.delete(node);
    this.#windows.set(primary, (window = new CallWindow()));
    return window;
  }
}

/** The last error of a call. Only the caller knows whether any of its attempts may have taken effect. */
function failureOf(cause: EngramError, isInDoubt: boolean): EngramError {
  const { indeterminate, ...details } = cause.details;
  if (!isInDoubt && !indeterminate) return cause;
  return new EngramError(cause.code, cause.message, {
    hint: isInDoubt
      ? 'The call may have taken effect, or may still do so, once.'
      : 'The call has changed nothing. Try again.',
    details: isInDoubt ? { ...details, indeterminate: true } : details,
    cause,
  });
}
