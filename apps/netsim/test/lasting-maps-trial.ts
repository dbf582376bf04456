/** Shared maps over real swim, while one machine half fails and stays so. Only some members have each map. */
import { SimulatedMachine, Simulation } from '@engram/cluster/internal/simulation';
import { openSharedMap, type LastWriteMap, type SharedMapOptions } from '@engram/gossip';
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
/** Longer than swim needs to declare a member dead. */
const freezeMs = 15_000;
/** The longest sync of a simulated disk, as a multiple of its usual one. */
const syncFactorMax = 15;

/**
 * A worker writes the time under its own name once a round, and a gateway lacks that map. Like a supervised process, a pod starts
 * again if it cannot open.
 */
class Pod extends SimulatedMachine {
  map;
  swim;
  /** The maps of the tenants that it serves. Nobody writes to them regularly, so only comparisons repair them. */
  readonly tenants = new Map<string, LastWriteMap<number>>();
  /** Why the latest start failed. */
  refusal = 'it is opening';
  readonly options: SharedMapOptions;
  /** The maps of all its starts, whose content stays readable. */
  readonly maps: { get(key: string): number | undefined }[] = [];
  readonly isGateway: boolean;
  readonly #trial: Trial;

  constructor(trial: Trial, number: number, isGateway: boolean) {
    super(trial.world, number, () => undefined, `127.0.0.${number}`);
    const { random } = trial;
    this.#trial = trial;
    this.isGateway = isGateway;
    this.options = {
      // One of the first two keeps the content through a deploy, whichever is the victim.
      ...((trial.pods.length < 2 || random.chance(0.5)) && { directory: 'data' }),
      ...random.pick([{}, {}, { intervalMs: 1_000, messageBytesMax: 2_000 }, { intervalMs: 10_000, answerMs: 2_000 }]),
    };
    this.switchOn();
  }

  replace(): void {
    this.map = undefined;
    this.swim = undefined;
    this.tenants.clear();
    this.restart();
  }

  async closeAndReplace(): Promise<void> {
    const { map, swim } = this;
    this.map = undefined;
    // A full disk makes a close reject.
    await map?.close().catch(() => undefined);
    await swim?.leave();
    this.#trial.world.at(this.#trial.nowMs, () => this.replace());
  }

  protected boot(env: SimEnv): object {
    env.clock.soon(() => void this.#start(env));
    return {};
  }

  async #start(env: SimEnv): Promise<void> {
    const { world, members, hasMerge } = this.#trial;
    const dns = simulatedDns(this, () => members);
    const host = simulatedHost(this, env, world.network, dns);
    const peers = members.map(({ swimAddress }) => swimAddress);
    try {
      const swim = await createSwim({ cluster: 'shop', name: this.id, listen: this.swimAddress, peers, host });
      await swim.join();
      this.swim = swim;
      if (this.isGateway) return;
      const options = { ...this.options, swim };
      this.map = await (hasMerge ? openSharedMap<number>(Math.max, options) : openSharedMap(options));
      this.maps.push(this.map);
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
  /** The workers. */
  readonly pods: Pod[] = [];
  /** The workers and the gateways. */
  readonly members: Pod[] = [];

  /** The writes whose `replicated()` has resolved in this round. */
  readonly #replicated: { readonly pod: Pod; readonly writtenAtMs: number }[] = [];

  addPod(isGateway = false): void {
    const pod = new Pod(this, this.members.length + 1, isGateway);
    this.members.push(pod);
    if (!isGateway) this.pods.push(pod);
  }

  /** Two or three members open the map of each tenant, and one of each may close it again. Then one misses a write. */
  async serveTenants(): Promise<void> {
    const { random, members } = this;
    await this.run(watchMsMax, () => members.every(({ swim }) => swim?.members.reachable.length === members.length));
    const frozen = random.pick(members);
    const others = members.filter((member) => member !== frozen);
    for (const name of ['north', 'south']) {
      const [writer, third] = random.shuffle(others) as [Pod, Pod];
      for (const pod of random.shuffle([frozen, writer, ...(random.chance(0.5) ? [third] : [])]))
        pod.tenants.set(name, await this.settle(openSharedMap<number>({ swim: pod.swim, name })));
      await this.run(random.below(3_000));
      if (!third.tenants.has(name) || random.chance(0.5)) continue;
      await this.settle(third.tenants.get(name)!.close());
      third.tenants.delete(name);
    }
    frozen.pause(freezeMs);
    await this.run(freezeMs - 2 * roundMs);
    for (const { id, tenants } of others) for (const map of tenants.values()) map.set(id, 1);
    await this.run(2 * roundMs);
    await this.run(limits.outageMsMax, () => this.#missedByTenants(frozen).length === 0, roundMs);
    this.judge.violations.push(...this.#missedByTenants(frozen));
  }

  #missedByTenants(frozen: Pod): string[] {
    const writers = this.members.filter((member) => member !== frozen);
    return [...frozen.tenants].flatMap(([name, map]) =>
      writers
        .filter(({ id, tenants }) => tenants.has(name) && !map.has(id))
        .map(({ id }) => `${frozen.id} was frozen, and its map ${name} lacks the write of ${id}`),
    );
  }

  async watch(victim: Pod | undefined): Promise<void> {
    const { judge } = this;
    judge.noteFault();
    for (let ms = 0; ms < watchMsMax && !judge.isAtRest && judge.violations.length === 0; ms += roundMs) {
      for (const pod of this.pods) this.#write(pod);
      await this.run(roundMs);
      this.#checkReplicated();
      for (const pod of this.pods) this.#check(pod, victim);
    }
  }

  #write(pod: Pod): void {
    const { id, map, options } = pod;
    if (!map) return;
    // A map that has used an actor sends no write before it is saved.
    if (this.hasMerge) map.actorFor(id);
    const { nowMs } = this;
    map.set(id, nowMs);
    map.replicated().then(
      () => this.#replicated.push({ pod, writtenAtMs: nowMs }),
      ({ message }) => this.judge.failed(`confirmations at ${id}`, message),
    );
    if (options.directory === undefined) return;
    map.saved().then(
      () => this.judge.served(`saves at ${id}`),
      ({ message }) => this.judge.failed(`saves at ${id}`, message),
    );
  }

  #checkReplicated(): void {
    for (const { pod, writtenAtMs } of this.#replicated.splice(0)) {
      const copies = this.pods.filter((other) => other !== pod).flatMap(({ maps }) => maps);
      if (copies.some((map) => (map.get(pod.id) ?? 0) >= writtenAtMs))
        this.judge.served(`confirmations at ${pod.id}`, writtenAtMs);
      else this.judge.violations.push(`no peer has the replicated write of ${pod.id} at ${writtenAtMs} ms`);
    }
  }

  #check(pod: Pod, victim: Pod | undefined): void {
    const { judge } = this;
    const status = pod.map?.status();
    const content = `the first key at ${pod.id}`;
    if (pod.map?.has('first')) judge.served(content);
    else judge.failed(content, pod.map ? 'it is missing' : pod.refusal);
    judge.checkClaim(content, status?.loaded === true);
    if (pod !== victim) judge.checkMajority([pod.options.directory ? [content, `saves at ${pod.id}`] : [content]]);
    if (pod !== victim) judge.checkMajority([[`confirmations at ${pod.id}`]]);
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
  const workers = random.pick([3, 3, 3, 3, 4, 5]);
  const gateways = random.pick([0, 1, 3, 4]);
  const roles = Array.from({ length: workers + gateways }, (_, at) => at >= workers);
  for (const isGateway of random.shuffle(roles)) trial.addPod(isGateway);
  await trial.run(30_000, () => pods.every(({ map }) => map));
  pods[0]!.map.set('first', 1);
  await trial.run(roundMs);
  const [victim, other] = random.shuffle(pods) as [Pod, Pod];
  const condition = random.pick(Object.keys(conditions));
  const event = random.pick(Object.keys(events));
  let story = `${condition} at ${victim.id} of ${workers} workers beside ${gateways} gateways, ${trial.hasMerge ? 'with' : 'without'} a merge`;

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
  if (judge.violations.length === 0) await trial.serveTenants();
  return judge.result(`${story}, after its end`);
}
