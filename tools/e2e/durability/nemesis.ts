/** The faults of a drill: nodes are killed and restarted, or paused for longer than any lease and continued. */
import { setTimeout as pause } from 'node:timers/promises';
import type { Random } from '@engram/kernel';
import type { DrillClient, PlacedAttempt } from './drill-client.js';
import type { DrillCluster, DrillNode, PlacedPartition } from './drill-cluster.js';

/** A kill of the primary of a space, and when the space accepted a write again. */
export interface Outage {
  readonly node: string;
  readonly space: string;
  readonly writableMs: number;
  /** How many other nodes were down at the time of the kill. */
  readonly otherNodesDown: number;
  /** Whether the node restarted before a failover was possible. */
  readonly quickRestart: boolean;
}

export interface NemesisOptions {
  /** The minimum numbers of kills and pauses. If both are 0, the run has no faults. */
  readonly kills: number;
  readonly stops: number;
  /** Called before each further fault, after the minimum numbers were reached. Returns whether the drill still runs. */
  readonly shouldContinue: () => boolean;
  readonly spaces: readonly { readonly space: string; readonly partition: number }[];
  /** Maximum number of nodes that are down at the same time. */
  readonly away: number;
  readonly random: Random;
  /** Creates an entry of the ledger for a probing write. */
  readonly newProbe: (space: string) => PlacedAttempt;
  readonly progress: (text: string) => void;
}

/** How long a space may accept no writes while a majority of its replicas is alive all the time. */
const outageLimitMs = 60_000;
/** How long a space is probed. After that, the final check shows whether it accepts writes again. */
const watchMs = 300_000;

export class Nemesis {
  readonly outages: Outage[] = [];
  /** Faults from which the cluster did not recover as expected. */
  readonly complaints: string[] = [];
  readonly #cluster: DrillCluster;
  readonly #client: DrillClient;
  readonly #options: NemesisOptions;
  readonly #busy = new Set<DrillNode>();
  readonly #begun = { kill: 0, stop: 0 };
  readonly #done = { kill: 0, stop: 0 };

  constructor(cluster: DrillCluster, client: DrillClient, options: NemesisOptions) {
    this.#cluster = cluster;
    this.#client = client;
    this.#options = options;
  }

  /** The number of completed kills, after which the node has returned. */
  get kills(): number {
    return this.#done.kill;
  }

  get stops(): number {
    return this.#done.stop;
  }

  async run(): Promise<void> {
    const { random, away } = this.#options;
    await Promise.all(Array.from({ length: away }, (_, hand) => this.#hand(random.fork(`hand-${hand}`))));
  }

  async #hand(draws: Random): Promise<void> {
    for (let fault = this.#next(draws); fault; fault = this.#next(draws)) {
      this.#begun[fault] += 1;
      const node = this.#victim(await this.#cluster.partitions(), draws);
      this.#busy.add(node);
      try {
        await (fault === 'kill' ? this.#killAndRestart(node, draws) : this.#stopAndResume(node, draws));
      } catch (error) {
        this.complaints.push(`${node.name} did not come back: ${(error as Error).message.slice(0, 2_000)}`);
        return;
      }
      this.#busy.delete(node);
      this.#done[fault] += 1;
      if ((this.kills + this.stops) % 5 === 0) this.#options.progress(`${this.kills} kills, ${this.stops} stops`);
      await pause(200 + draws.below(1_500));
    }
  }

  /** Mixes kills and pauses in the requested proportion, also beyond the minimum numbers. */
  #next(draws: Random): 'kill' | 'stop' | undefined {
    const { kills, stops, shouldContinue: goOn } = this.#options;
    let [kill, stop] = [Math.max(0, kills - this.#begun.kill), Math.max(0, stops - this.#begun.stop)];
    if (kill + stop === 0 && goOn()) [kill, stop] = [kills, stops];
    if (kill + stop === 0) return undefined;
    return draws.float() * (kill + stop) < kill ? 'kill' : 'stop';
  }

  /**
   * Usually the primary of one of the spaces. Nodes that were down before are primary of nothing, and killing them
   * only proves that they catch up.
   */
  #victim(table: readonly PlacedPartition[], draws: Random): DrillNode {
    const leader = this.#cluster.named(placementOf(table, draws.pick(this.#options.spaces).partition)?.primary);
    const free = this.#cluster.nodes.filter((each) => !this.#busy.has(each) && !each.isProtected);
    if (leader && free.includes(leader) && draws.chance(0.7)) return leader;
    return draws.pick(free);
  }

  async #killAndRestart(node: DrillNode, draws: Random): Promise<void> {
    const table = await this.#cluster.partitions();
    const othersAway = this.#cluster.nodes.filter((each) => each !== node && each.state !== 'up').length;
    const led = this.#options.spaces.filter(({ partition }) => placementOf(table, partition)?.primary === node.name);
    const quickRestart = draws.chance(0.3);
    await this.#cluster.kill(node);
    const from = performance.now();
    const probed = led.length > 0 ? draws.pick(led) : undefined;
    const outage = (space: string): Outage => ({
      node: node.name,
      space,
      writableMs: performance.now() - from,
      otherNodesDown: othersAway,
      quickRestart,
    });
    const probing =
      probed && this.#probe(probed.space, placementOf(table, probed.partition)!, () => outage(probed.space), draws);
    // Sometimes the node restarts before a failover. Otherwise it returns to a cluster with new primaries.
    if (quickRestart) await pause(draws.below(1_000));
    else await Promise.race([probing, pause(outageLimitMs / 2)]);
    await pause(draws.below(500));
    await Promise.all([this.#cluster.restart(node), probing]);
  }

  async #stopAndResume(node: DrillNode, draws: Random): Promise<void> {
    this.#cluster.stop(node);
    await pause(3_000 + draws.below(3_000));
    await this.#cluster.resume(node);
  }

  /** Writes every 20 ms until the space accepts a write that was sent after the kill. */
  async #probe(
    space: string,
    { primary, replicas }: PlacedPartition,
    outage: () => Outage,
    draws: Random,
  ): Promise<void> {
    const copies = [primary, ...replicas].map((name) => this.#cluster.named(name));
    let named: DrillNode | undefined;
    let said = '';
    let withoutMajorityAt = performance.now();
    while (outage().writableMs < watchMs) {
      const node = named ?? draws.pick(this.#cluster.up.length > 0 ? this.#cluster.up : this.#cluster.nodes);
      const answer = await this.#client.tryStore(this.#options.newProbe(space), node);
      if (answer.stored) {
        this.outages.push(outage());
        return;
      }
      said = answer.said;
      named = answer.named === node ? undefined : answer.named;
      if (2 * copies.filter((copy) => copy?.state === 'up').length <= copies.length)
        withoutMajorityAt = performance.now();
      if (performance.now() - withoutMajorityAt > outageLimitMs) {
        this.complaints.push(
          `until ${new Date().toISOString()} ${space} took no write for ${outageLimitMs} ms after ${primary} was killed, with a majority of its copies there; at last ${said}`,
        );
        return;
      }
      await pause(20);
    }
  }
}

function placementOf(table: readonly PlacedPartition[], partition: number): PlacedPartition | undefined {
  const at = table[partition];
  return at?.id === partition ? at : table.find(({ id }) => id === partition);
}
