/** The calls of the store that each process makes, and the keys that lie in it meanwhile. */
import { EngramError } from '@engram/kernel';
import type { ReplicatingNode } from '../../../src/node/replicating-node.js';
import { countInBurst, dropBallast, storeBallast, writeInBurst } from './ballast.js';
import { callInOrder } from './call-order.js';
import { Instance } from './deployment.js';
import { FullCache, scheduleInFullStore } from './full-cache.js';
import { checkStatus } from './operator.js';
import { OtherCalls } from './other-calls.js';
import type { Prelude } from './plan.js';
import type { Trial } from './trial.js';
import { askUnreadably, sendUnreadable, storeUnreadably } from './unreadable-messages.js';
import { hostOf, type Handle, type StoreMachine } from './world.js';

/** The bound of a store that a cache keeps full. The small ballast is its largest name, and would be evicted first. */
export const storeBytesMax = 100_000;
/** The node behind each handle. */
export const insides = new WeakMap<object, ReplicatingNode>();

export class StoreCalls {
  readonly #trial: Trial;
  readonly #cache: FullCache | undefined;
  readonly #others: OtherCalls | undefined;
  readonly #served = new Set<StoreMachine>();
  #runs = 0;

  constructor(trial: Trial) {
    const { plan, random } = (this.#trial = trial);
    this.#cache = plan.hasFullCache ? new FullCache(storeBytesMax) : undefined;
    this.#others = plan.hasOtherCalls ? new OtherCalls(random, (text) => trial.violate(text)) : undefined;
  }

  async fill(): Promise<void> {
    const [trial, cache] = [this.#trial, this.#cache];
    const { plan, processes, cluster } = trial;
    const preludes: Record<Prelude, (handle: Handle) => Promise<void>> = {
      'counter burst': (handle) => countInBurst(handle.store('burst')),
      'key burst': (handle) => writeInBurst(handle.store('burst')),
      'greedy name': (handle) => cache!.crowdOut(handle),
      'schedule in a full store': scheduleInFullStore,
    };
    await trial.on(processes[0]!, (handle) => storeBallast(handle.store('ballast'), plan.ballast));
    if (cache) await trial.on(processes[0]!, (handle) => cache.fill(handle));
    for (const name of plan.preludes) await trial.on(processes.at(-1)!, preludes[name]);
    if (!plan.hasBrokenSenders) return;
    const [receiver, sender] = cluster.nodes.filter(({ node }) => node) as [StoreMachine, StoreMachine];
    const inside = insides.get(sender.node!)!;
    await trial.on(sender, (handle) => askUnreadably(inside, hostOf(handle), receiver.node!.id));
    await trial.on(sender, () => storeUnreadably(inside));
  }

  /** Makes calls on a machine, over all its restarts. */
  async serve(machine: StoreMachine): Promise<void> {
    if (this.#served.has(machine)) return;
    this.#served.add(machine);
    const trial = this.#trial;
    const { cluster, random, history } = trial;
    for (; trial.phase !== 'over'; await cluster.sleep(random.chance(0.5) ? random.below(5) : trial.pauseMs(300))) {
      const runs =
        machine instanceof Instance ? machine.isService && machine.isAlive && !machine.isStopping : machine.node;
      if (!runs || trial.phase !== 'open') continue;
      const timeoutMs = random.pick([300, 3_000, 10_000]);
      const call = machine
        .within((handle) =>
          trial.readers.includes(machine)
            ? history.scan(handle.store(), '', timeoutMs)
            : this.#callAtRandom(handle, machine, timeoutMs),
        )
        .catch((error: Error) => trial.checkError(error, machine));
      await Promise.race([call, cluster.sleep(500)]);
    }
  }

  /** Reads every key for the last time. Once all are deleted or have expired, no replica may hold any. */
  async empty(): Promise<void> {
    const trial = this.#trial;
    const { cluster, history, plan } = trial;
    const reader = trial.random.pick(trial.processes);
    const keys = await trial.on(reader, (handle) => history.scan(handle.store(), '', 30_000));
    history.end();
    await trial.clear('other');
    await trial.on(reader, async (handle) => this.#cache?.clear(handle));
    const intact = await trial.on(reader, (handle) => dropBallast(handle.store('ballast')));
    if (intact !== plan.ballast)
      trial.violate(`lost: ${plan.ballast - intact} of ${plan.ballast} keys that were written once`);
    // A write in doubt may take effect after the scan.
    const ofRuns = Array.from({ length: this.#runs }, (_, run) => `run${run}`);
    for (const [at, key] of [...new Set([...history.calls.keys(), ...keys, ...ofRuns])].entries())
      await trial.on(reader, (handle) =>
        at % 2 ? handle.store().delete(key) : handle.store().set(key, 1, { ttlMs: 100 }),
      );
    await trial.clear('story');
    // A replica that has moved is removed after a minute.
    const holders = (): string =>
      cluster.nodes.flatMap(({ id, node }) => (node?.metrics().store.keys ? id : [])).join();
    if (!(await cluster.run(90_000, () => holders() === '', 100))) trial.violate(`left behind: keys on ${holders()}`);
    trial.count('runs of calls', this.#runs);
    trial.count('evictions', this.#cache?.evictions ?? 0);
  }

  async #callAtRandom(handle: Handle, { node }: StoreMachine, timeoutMs: number): Promise<unknown> {
    const trial = this.#trial;
    const { plan, random, losses } = trial;
    if (node) checkStatus(node.driver, this.#runs % 2 === 0);
    const receiver = plan.hasBrokenSenders && random.pick(trial.cluster.nodes).node;
    if (node && receiver)
      sendUnreadable(insides.get(node)!, receiver.id, random).catch(
        (error: Error) => error instanceof EngramError || trial.violate(`error: ${error.stack}`),
      );
    // Format 4 counts no hits, and promises no order of calls.
    const isFormat4 = trial.has('upgrade');
    if (this.#others && random.chance(0.4)) return this.#others.callAtRandom(handle, !isFormat4);
    if (isFormat4 || random.chance(0.92)) return trial.history.callAtRandom(handle.store(), timeoutMs);
    const pause = async (ms: number): Promise<boolean> => (await hostOf(handle).sleep(ms), trial.phase === 'open');
    const violation = await (this.#cache && random.chance(0.5)
      ? this.#cache.use(handle, node)
      : callInOrder(handle.store(), `run${this.#runs++}`, random, pause));
    return violation && losses === trial.losses && trial.violate(violation);
  }
}
