/** Shared maps over real swim, while one machine half fails and stays so. */
import { SimulatedMachine, Simulation } from '@engram/cluster/internal/simulation';
import { openSharedMap, type SharedMapOptions } from '@engram/gossip';
import { EngramError, type Random } from '@engram/kernel';
import { networkConditionKinds, rulesOf, setFirewall } from '@engram/kernel/internal/lasting-conditions';
import type { SimEnv } from '@engram/kernel/sim';
import { createSwim } from '@engram/swim';
import { ServiceJudge, type LastingResult } from '../../../tools/testing/service-judge.js';
import { simulatedDns } from '../src/services/simulated-dns.js';
import { simulatedHost } from '../src/services/simulated-host.js';

const limits = { outageMsMax: 30_000, falseClaimMsMax: 30_000, restMs: 8_000 };
const watchMsMax = 60_000;
const roundMs = 1_000;
/** The longest sync of a simulated disk, as a multiple of its usual one. */
const syncFactorMax = 15;

/** Writes the time under its own name once a round. Like a supervised process, it starts again if it cannot open. */
class Pod extends SimulatedMachine {
  map;
  swim;
  /** Why the latest start failed. */
  refusal = 'it is opening';
  readonly options: SharedMapOptions;
  readonly #trial: Trial;

  constructor(trial: Trial, number: number) {
    super(trial.world, number, () => undefined, `127.0.0.${number}`);
    const { random } = trial;
    this.#trial = trial;
    this.options = {
      // One of the first two keeps the content through a deploy, whichever is the victim.
      ...((number <= 2 || random.chance(0.5)) && { directory: 'data' }),
      ...random.pick([{}, {}, { intervalMs: 1_000, messageBytesMax: 2_000 }, { intervalMs: 10_000, answerMs: 2_000 }]),
    };
    this.switchOn();
  }

  replace(): void {
    this.map = undefined;
    this.restart();
  }

  async closeAndReplace(): Promise<void> {
    const { map, swim } = this;
    this.map = undefined;
    // A full disk makes a close reject.
    await map?.close().catch(() => undefined);
    await swim.leave();
    this.#trial.world.at(this.#trial.nowMs, () => this.replace());
  }

  protected boot(env: SimEnv): object {
    env.clock.soon(() => void this.#start(env));
    return {};
  }

  async #start(env: SimEnv): Promise<void> {
    const { world, pods, hasMerge } = this.#trial;
    const dns = simulatedDns(this, () => pods);
    const host = simulatedHost(this, env, world.network, dns);
    const peers = pods.map(({ swimAddress }) => swimAddress);
    try {
      const swim = await createSwim({ cluster: 'shop', name: this.id, listen: this.swimAddress, peers, host });
      this.swim = swim;
      await swim.join();
      const options = { ...this.options, swim };
      this.map = await (hasMerge ? openSharedMap<number>(Math.max, options) : openSharedMap(options));
    } catch (error) {
      if (!(error instanceof EngramError && error.retryable)) throw error;
      this.refusal = error.message;
      world.at(world.nowMs + roundMs, () => this.replace());
    }
  }
}

class Trial extends Simulation {
  readonly random: Random = this.world.random('lasting');
  readonly hasMerge = this.random.chance(0.5);
  readonly judge = new ServiceJudge(limits, () => this.nowMs);
  readonly pods: Pod[] = [];

  addPod(): void {
    this.pods.push(new Pod(this, this.pods.length + 1));
  }

  async watch(victim: Pod | undefined): Promise<void> {
    const { judge } = this;
    judge.noteFault();
    for (let ms = 0; ms < watchMsMax && !judge.isAtRest && judge.violations.length === 0; ms += roundMs) {
      for (const pod of this.pods) this.#write(pod);
      await this.run(roundMs);
      for (const pod of this.pods) this.#check(pod, victim);
    }
  }

  #write({ id, map, options }: Pod): void {
    if (!map) return;
    // A map that has used an actor sends no write before it is saved.
    if (this.hasMerge) map.actorFor(id);
    map.set(id, this.nowMs);
    if (options.directory === undefined) return;
    map.saved().then(
      () => this.judge.served(`saves at ${id}`),
      ({ message }) => this.judge.failed(`saves at ${id}`, message),
    );
  }

  #check(pod: Pod, victim: Pod | undefined): void {
    const { judge } = this;
    const status = pod.map?.status();
    const content = `the first key at ${pod.id}`;
    if (pod.map?.has('first')) judge.served(content);
    else judge.failed(content, pod.map ? 'it is missing' : pod.refusal);
    judge.checkClaim(content, status?.loaded === true);
    if (pod !== victim) judge.checkMajority([pod.options.directory ? [content, `saves at ${pod.id}`] : [content]]);
    for (const other of this.pods.filter((each) => each !== pod)) {
      const writes = `writes from ${pod.id} to ${other.id}`;
      const writtenAtMs = other.map?.get(pod.id);
      if (writtenAtMs !== undefined) judge.served(writes, writtenAtMs);
      const isListed = status?.peers.some(({ name, reachable }) => name === other.id && reachable) === true;
      // A process that is still opening takes no writes, but copies them.
      judge.checkClaim(writes, isListed && other.map !== undefined);
      if (pod !== victim && other !== victim) judge.checkMajority([[writes]]);
    }
  }
}

type Step = (trial: Trial, victim: Pod, other: Pod) => unknown;

const conditions: Record<string, Step> = {
  ...Object.fromEntries(
    networkConditionKinds.map((kind): [string, Step] => [
      kind,
      ({ world }, victim, other) => setFirewall(world, rulesOf({ kind, node: victim.id, peer: other.id })),
    ]),
  ),
  'no files': (_, victim) => (victim.disk.isOutOfDescriptors = true),
  'a full disk': (_, victim) => (victim.diskIsFull = true),
  'a slow disk': ({ random }, victim) => (victim.diskSyncMs = random.pick([300, 3_000])),
};

/** What happens later, while the condition still lasts. */
const events: Record<string, Step> = {
  'a restart of the victim': (_, victim) => victim.replace(),
  'a restart of another': (_trial, _victim, other) => other.replace(),
  'a newcomer': (trial) => trial.addPod(),
  'a deploy that kills all': ({ pods }) => pods.forEach((pod) => pod.replace()),
  'a deploy that closes all': ({ pods }) => pods.forEach((pod) => void pod.closeAndReplace()),
};

export async function lastingMapsTrial(seed: number): Promise<LastingResult> {
  const trial = new Trial(seed, 0);
  const { random, pods, judge } = trial;
  for (let left = random.pick([3, 3, 3, 3, 4, 5]); left > 0; left--) trial.addPod();
  await trial.run(30_000, () => pods.every(({ map }) => map));
  pods[0]!.map.set('first', 1);
  await trial.run(roundMs);
  const [victim, other] = random.shuffle(pods) as [Pod, Pod];
  const condition = random.pick(Object.keys(conditions));
  const event = random.pick(Object.keys(events));
  let story = `${condition} at ${victim.id} of ${pods.length}, ${trial.hasMerge ? 'with' : 'without'} a merge`;

  conditions[condition]!(trial, victim, other);
  await trial.watch(victim);
  if (judge.violations.length > 0) return judge.result(story);
  story += `, and ${event}`;
  events[event]!(trial, victim, other);
  await trial.watch(victim);
  if (judge.violations.length > 0) return judge.result(story);
  setFirewall(trial.world, []);
  const { diskSyncMs } = victim;
  Object.assign(victim, { diskIsFull: false, diskSyncMs: 1 });
  victim.disk.isOutOfDescriptors = false;
  // A slow disk ends with its last slow sync.
  if (diskSyncMs > 1) await trial.run(syncFactorMax * diskSyncMs);
  await trial.watch(undefined);
  return judge.result(`${story}, after its end`);
}
