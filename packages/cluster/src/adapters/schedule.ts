/**
 * A cron job that starts once per tick in the whole cluster.
 *
 * ```ts
 * schedule(node, 'report', '30 3 * * *', sendReport, { timeZone: 'Europe/Berlin' });
 * ```
 *
 * @packageDocumentation
 */
import { EngramError, nowMs, OptionsError } from '@engram/kernel';
import { checkOptions, describeValue } from '@engram/kernel/internal/core';
import { checkSignal, partsOf, printOrDrop, unlessAborted } from '@engram/kernel/internal/node';
import { isPlainObject } from '@engram/kernel/internal/realms';
import type { ClusterNodeHandle } from '../node/cluster-node.js';
import type { Turn, TurnOptions } from '../node/turns/turn.js';
import { schedulesStore } from '../open/client/scope.js';
import type { AdapterCluster } from '../open/cluster.js';
import { checkName, checkNode, hostOf, isCluster } from './adapter-store.js';
import { AgreedClock } from './schedule/agreed-clock.js';
import { cronTimetable } from './schedule/cron-timetable.js';
import { whileNewest } from './schedule/newest-schedule.js';
import { nextTick, withTick, type StartedTicks } from './schedule/started-ticks.js';

/** One run of a job. Its signal aborts when this node stops leading the schedule. */
export interface ScheduledRun extends Turn {
  /** The time at which the run was due. */
  readonly tick: Date;
}

/** How a schedule reads its pattern, and where its errors go. */
export interface ScheduleOptions extends Pick<TurnOptions, 'leaseMs'> {
  /** The time zone of the pattern, such as `Europe/Berlin`. That of the machine never counts. @default 'UTC' */
  readonly timeZone?: string;
  /** Receives what the job throws, and what keeps a tick from starting. @default writes to the console */
  readonly onError?: (error: unknown) => void;
}

/** A schedule that this node follows until it closes. */
export interface Schedule {
  /** Leaves the schedule to the other nodes. Aborts the signal of a run on this node, and waits for its end. The given signal ends only that wait. */
  stop(options?: { readonly signal?: AbortSignal | undefined }): Promise<void>;
}

/** How often the leader looks at the clocks, which may have been set. */
const pauseMsMax = 30_000;
const retryMs = 1_000;
/** A node that is cut off just after its claim still starts the tick if it is back within this time. */
const claimMs = 300_000;

/**
 * Starts `job` once for each tick of a cron pattern, on one of the nodes that call this with the same name. A tick is recorded
 * before it starts, so a run that crashes or throws is not repeated. Ticks wait for the previous run and for a majority.
 * In one process, a newer schedule replaces an older one of its name, and logs a warning.
 *
 * @param pattern Five fields, or six with the seconds first.
 */
export function schedule(
  node: AdapterCluster | ClusterNodeHandle,
  name: string,
  pattern: string,
  job: (run: ScheduledRun) => unknown,
  options: ScheduleOptions = {},
): Schedule {
  checkNode('schedule', node);
  checkName(name);
  checkOptions('schedule', options, { timeZone: true, leaseMs: true, onError: true });
  const {
    timeZone = 'UTC',
    leaseMs,
    onError = (error) => printOrDrop(() => console.error(`The schedule ${name}:`, error)),
  } = options;
  for (const [what, given] of Object.entries({ job, onError }))
    if (typeof given !== 'function') throw new OptionsError(what, `must be a function, not ${describeValue(given)}`);
  const host = hostOf(node);
  const timetable = cronTimetable(pattern, timeZone, host.now());
  const store = node.store<StartedTicks>(schedulesStore);
  const key = (isCluster(node) && node.scope?.nameOf(name)) || name;
  const agreed = isCluster(node) ? { now: () => node.timeOfDay(), follow: () => undefined } : AgreedClock.of(node.swim);
  const monotonic = partsOf(host).clock;
  const beganAtMs = nowMs(monotonic);

  /** Returns the tick that this node must start. If there is none yet, it waits for a while. */
  async function claim(signal: AbortSignal): Promise<number | undefined> {
    const { value: started = [], version = 0 } = (await unlessAborted(store.getEntry(key), signal)) ?? {};
    const now = await agreed.now();
    const tick = nextTick(timetable, started, now - (nowMs(monotonic) - beganAtMs), now);
    if (tick > now) await host.sleep(Math.min(Math.ceil(tick - now) + 1, pauseMsMax), { signal });
    if (tick > now || signal.aborted) return undefined;
    const next = withTick(timetable, started, tick);
    return (await store.set(key, next, { ifVersion: version, timeoutMs: claimMs })) ? tick : undefined;
  }

  async function lead({ signal, token }: Turn): Promise<void> {
    while (!signal.aborted) {
      const tick = await claim(signal).catch((error: unknown) => {
        // The next leader takes over a tick that was certainly not claimed.
        const mayBeClaimed = error !== signal.reason && error instanceof EngramError && error.details['indeterminate'];
        if (!signal.aborted || mayBeClaimed) onError(error);
        return host.sleep(retryMs, { signal }).then(() => undefined);
      });
      if (tick !== undefined) await (async () => job({ tick: new Date(tick), signal, token }))().catch(onError);
    }
  }

  let wasSuspended = false;
  const stop = whileNewest(node, name, (signal) => {
    const mayBeClosed = wasSuspended;
    wasSuspended = true;
    void agreed.follow(signal);
    return node.lead(`schedule:${name}`, lead, { signal, leaseMs }).catch((error: unknown) => {
      if (!signal.aborted && !(mayBeClosed && (error as EngramError).code === 'shutting_down')) onError(error);
    });
  });
  return {
    async stop(given: unknown = undefined) {
      // As a callback, this gets other arguments, such as the name of a signal or Fastify's instance, which has a `then`.
      const waiting: { readonly signal?: AbortSignal } = isPlainObject(given) && !('then' in given) ? given : {};
      checkOptions('stop', waiting, { signal: true });
      checkSignal(waiting.signal);
      return unlessAborted(stop(), waiting.signal);
    },
  };
}
