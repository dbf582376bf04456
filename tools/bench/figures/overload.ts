/** Engram and etcd under more requests than they can serve, and beside processes that take their CPU. */
import { writeFileSync } from 'node:fs';
import { setTimeout as pause } from 'node:timers/promises';
import { missing } from '../../e2e/harness/local-servers.js';
import type { BenchContext } from '../bench-context.js';
import type { Figure, Finding, Unit } from '../figure.js';
import { highestRate } from '../overload/capacity.js';
import { overloadChart, type Panel } from '../overload/chart.js';
import { allowedCores, pin, spin } from '../overload/cores.js';
import { closedLoop, openLoop, type Tally } from '../overload/open-loop.js';
import { clientSender, etcdSender, httpSender, PATIENCE_MS, probeSender, type Sender } from '../overload/senders.js';
import { engramSystem, SPACES } from '../peers/engram-system.js';
import { etcdSystem } from '../peers/etcd-system.js';
import { PeerCluster, type PeerServer, type PeerSystem } from '../peers/peer-cluster.js';
import { CONNECTIONS } from '../peers/write-loads.js';
import { residentBytes } from '../process-facts.js';
import type { Aim } from '../ratio.js';

export const overloadParts = ['stores', 'recalls', 'client', 'fairness', 'neighbours', 'etcd'];

const [CALM, SURGE] = [0.7, 3];
const CURVE = [CALM, 2, SURGE, 5];
const [NEIGHBOURS, FEW_PER_SECOND] = [20, 50];
const AFTERWARDS_MS = 4_000;
const PROBES_PER_SECOND = 15;

const watched = {
  Engram: { probePath: '/livez', changes: /^engram_cluster_epoch (\S+)/m },
  etcd: { probePath: '/version', changes: /^etcd_server_leader_changes_seen_total (\S+)/m },
};

export async function measureOverload(
  world: BenchContext,
  parts: readonly string[],
  chartFile?: string,
): Promise<Figure> {
  const figure = { name: 'overload', title: 'three servers on one core, under an open loop', bars: [] };
  const cores = allowedCores();
  if (cores.length < 2) return { ...figure, findings: [], notes: ['This needs Linux, taskset and two cores.'] };
  const trials: Trial[] = [];
  const withCluster = async (
    system: PeerSystem,
    measure: (trial: Trial, urls: string[]) => Promise<void>,
  ): Promise<void> => {
    const cluster = await PeerCluster.start(system);
    try {
      trials.push(new Trial(world, cluster, cores));
      await measure(
        trials.at(-1)!,
        cluster.servers.map(({ url }) => url),
      );
    } finally {
      pin(process.pid, cores);
      await cluster.close();
    }
  };

  const system = await engramSystem(world, 3);
  const { writes } = system;
  const cues = writes.bodies.map((_, at) =>
    Buffer.from(JSON.stringify({ cue: { text: world.corpus.cue(at).text }, spaces: [SPACES[at % SPACES.length]] })),
  );
  const ofSpace = (space: number) => ({
    ...writes,
    bodies: writes.bodies.filter((_, at) => at % SPACES.length === space),
  });
  if (parts.some((part) => part !== 'etcd'))
    await withCluster(system, async (trial, urls) => {
      const over = (requests: typeof writes): Sender[] => urls.map((url) => httpSender(url, requests));
      await trial.warmUp(over(writes), 4);
      if (parts.includes('neighbours')) await trial.besideNeighbours(over(writes));
      if (parts.includes('stores')) await trial.surges('stores', over(writes), CURVE);
      if (parts.includes('recalls')) {
        const senders = over({ path: '/api/v1/recall', expectStatus: 200, bodies: cues });
        await trial.surges('recalls', await trial.warmUp(senders, 3), [CALM, SURGE]);
      }
      if (parts.includes('client'))
        await trial.surges('client', await trial.warmUp([clientSender(urls, writes.bodies)], 1), [CALM, SURGE]);
      if (parts.includes('fairness')) await trial.besideBusySpace(over(ofSpace(0)), over(ofSpace(1)));
    });
  const missingEtcd = missing('etcd');
  if (parts.includes('etcd') && missingEtcd === undefined)
    await withCluster(await etcdSystem(world, writes.bodies, 3), async (trial, urls) => {
      const senders = await trial.warmUp(await Promise.all(urls.map((url) => etcdSender(url, writes.bodies))), 1);
      await trial.besideNeighbours(senders);
      await trial.surges('stores', senders, CURVE);
    });

  const panels = trials.flatMap(({ panel }) => panel ?? []);
  if (chartFile !== undefined && panels.length > 0) writeFileSync(chartFile, overloadChart(panels));
  const method = `Capacity is the highest rate that is accepted while the offered rate rises. Requests go to any server, and are given up ${PATIENCE_MS} ms after they were due. Half of the capacity follows each surge.`;
  return { ...figure, findings: trials.flatMap(({ findings }) => findings), notes: [method, missingEtcd ?? []].flat() };
}

/** The measurements on one cluster. */
class Trial {
  readonly findings: Finding[] = [];
  panel: Panel | undefined;
  readonly #world: BenchContext;
  readonly #name: keyof typeof watched;
  readonly #servers: readonly PeerServer[];
  readonly #cores: readonly number[];
  readonly #forMs: number;

  constructor(world: BenchContext, { system, servers }: PeerCluster, cores: readonly number[]) {
    this.#world = world;
    this.#name = system.name as keyof typeof watched;
    this.#servers = servers;
    this.#cores = cores;
    this.#forMs = 2 * world.sizes.roundMs;
  }

  /** Uses all cores, and then gives the first one to the servers and the others to the load. */
  async warmUp(senders: readonly Sender[], rounds: number): Promise<readonly Sender[]> {
    for (const { pid } of this.#servers) pin(pid, this.#cores);
    await closedLoop(senders, CONNECTIONS, rounds * this.#world.sizes.warmUpMs);
    for (const { pid } of this.#servers) pin(pid, this.#cores.slice(0, 1));
    pin(process.pid, this.#cores.slice(1));
    return senders;
  }

  async surges(load: string, senders: readonly Sender[], factors: readonly number[]): Promise<void> {
    const capacity = await this.#capacity(senders);
    this.#note(`${load}: capacity`, capacity, '/s');
    const steps: Panel['steps'][number][] = [];
    const rateOf = (count: number): number => (1_000 * count) / this.#forMs;
    for (const factor of factors) {
      const label = `${load} at ${factor} ×`;
      const aim = (given: Aim): Aim | undefined => (factor === SURGE ? given : undefined);
      const afterwards = factor > 1 && pause(this.#forMs).then(() => openLoop(senders, capacity / 2, AFTERWARDS_MS));
      const { sent, accepted, acceptedPerSecond, refused, unanswered } = await this.#watch(
        label,
        senders,
        factor * capacity,
        factor === SURGE,
      );
      steps.push({ factor, accepted: rateOf(accepted), refused: rateOf(refused), unanswered: rateOf(unanswered) });
      this.#note(`${label}: accepted ÷ capacity`, acceptedPerSecond / capacity, '×', aim({ atLeast: 0.8 }));
      this.#note(`${label}: answered in time`, 100 - (100 * unanswered) / sent, '%', aim({ atLeast: 95 }));
      if (!afterwards) this.#note(`${label}: refused`, refused, '', { atMost: 0 });
      else
        this.#note(`${label}: last failure afterwards`, (await afterwards).lastFailureMs, 'ms', aim({ atMost: 3_000 }));
    }
    if (load === 'stores') this.panel = { title: `${this.#name}, capacity ${Math.round(capacity)} per second`, steps };
    for (const sender of senders) sender.close();
  }

  async besideNeighbours(senders: readonly Sender[]): Promise<void> {
    const label = `beside ${NEIGHBOURS} spinning processes`;
    const forMs = 2 * this.#forMs;
    const { sent, accepted, refused } = await this.#watch(label, senders, FEW_PER_SECOND, true, forMs, () => {
      spin(NEIGHBOURS, this.#cores[0]!, forMs + PATIENCE_MS);
      return pause(forMs + PATIENCE_MS);
    });
    this.#note(`${label}: accepted`, (100 * accepted) / sent, '%', { atLeast: 95 });
    this.#note(`${label}: refused`, (100 * refused) / sent, '%');
  }

  async besideBusySpace(busy: readonly Sender[], quiet: readonly Sender[]): Promise<void> {
    const label = `beside a space at ${SURGE} ×`;
    const capacity = await this.#capacity(busy);
    const { sent, accepted } = await this.#watch(label, quiet, FEW_PER_SECOND, true, this.#forMs, () =>
      openLoop(busy, SURGE * capacity, this.#forMs),
    );
    this.#note(`${label}: accepted`, (100 * accepted) / sent, '%', { atLeast: 95 });
    for (const sender of [...busy, ...quiet]) sender.close();
  }

  async #capacity(senders: readonly Sender[]): Promise<number> {
    const lowerBound = await closedLoop(senders, CONNECTIONS, this.#world.sizes.roundMs);
    return highestRate(lowerBound, async (perSecond) => {
      const { acceptedPerSecond } = await openLoop(senders, perSecond, this.#forMs);
      // The servers recover under a light load.
      await openLoop(senders, lowerBound / 2, AFTERWARDS_MS);
      return acceptedPerSecond;
    });
  }

  /** Runs a load, and notes how the servers fare meanwhile. `disturb` begins with the load. */
  async #watch(
    label: string,
    senders: readonly Sender[],
    perSecond: number,
    hasAims: boolean,
    forMs = this.#forMs,
    disturb?: () => Promise<unknown>,
  ): Promise<Tally> {
    this.#world.progress(`overload, ${this.#name}, ${label}`);
    const { changes } = watched[this.#name];
    const [before, partialBefore] = [await this.#counter(changes), await this.#partialAnswers()];
    const probers = this.#servers.map(({ url }) => probeSender(url, watched[this.#name].probePath));
    const [, tally, probes] = await Promise.all([
      disturb?.(),
      openLoop(senders, perSecond, forMs),
      openLoop(probers, PROBES_PER_SECOND, forMs),
    ]);
    const bytes = Math.max(...this.#servers.map(({ pid }) => residentBytes(pid).anonymous ?? NaN));
    this.#note(`${label}: p99 of the accepted`, tally.latency.summary().p99Ms, 'ms');
    this.#note(
      `${label}: probes answered in time`,
      (100 * probes.accepted) / probes.sent,
      '%',
      hasAims ? { atLeast: 95 } : undefined,
    );
    this.#note(`${label}: slowest of them`, probes.latency.summary().maxMs, 'ms');
    this.#note(
      `${label}: new maps or leaders`,
      (await this.#counter(changes)) - before,
      '',
      hasAims ? { atMost: 0 } : undefined,
    );
    this.#note(`${label}: anonymous RAM of a server`, bytes / 1e6, 'MB');
    if (label.startsWith('recalls'))
      this.#note(`${label}: partial answers`, (await this.#partialAnswers()) - partialBefore, '');
    return tally;
  }

  async #partialAnswers(): Promise<number> {
    const counts = await Promise.all(
      this.#servers.map((one) => this.#counter(/^engram_query_partial_total (\S+)/m, one)),
    );
    return counts.reduce((sum, count) => sum + count);
  }

  async #counter(line: RegExp, { url } = this.#servers[0]!): Promise<number> {
    const metrics = await (await fetch(`${url}/metrics`)).text();
    return Number(line.exec(metrics)?.[1]);
  }

  #note(what: string, value: number, unit: Unit, aim?: Aim): void {
    this.findings.push({
      label: `${this.#name}, ${what}`,
      value,
      unit,
      ...(aim && this.#name === 'Engram' && { aim }),
    });
  }
}
