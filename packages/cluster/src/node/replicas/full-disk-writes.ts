/** What happens to a write while the disk of its primary, or those of its followers, take nothing. */
import { EngramError, nowMs, type Clock, type NodeId } from '@engram/kernel';
import { descriptorsHint } from '@engram/kernel/internal/node';
import { replicasOf } from '@engram/placement/internal/core';
import type { AckLevel } from '@engram/replication/core';
import type { ClusterCore } from '../../core/cluster-core.js';
import type { NewWrite } from './replicated-log.js';
import type { StorageRoom } from './replicated-state.js';
import { diskIsFull, diskIsLow, lacksDescriptors } from './room-watch.js';

/** How long a write waits for the successor of a primary that cannot write. It takes a few round trips and syncs. */
const successorMs = 3_000;

interface FullDiskPorts {
  readonly self: NodeId;
  readonly clock: Clock;
  readonly room: StorageRoom | undefined;
  isAlive(node: NodeId): boolean;
  core(): Pick<ClusterCore, 'map' | 'lackOfRoomOf' | 'mustHandOver'> | undefined;
  mapChanged(limitMs: number): Promise<void>;
}

/** Sends such a write on to the next primary if there will be one, and refuses it at once if it cannot succeed. */
export class FullDiskWrites {
  readonly #ports: FullDiskPorts;

  constructor(ports: FullDiskPorts) {
    this.#ports = ports;
  }

  /** Calls `write` in the same turn, so that writes keep their order. @throws EngramError `not_primary`, `disk_full` */
  async run<Result>(writes: readonly NewWrite[], level: AckLevel, write: () => Promise<Result>): Promise<Result> {
    const { partition } = writes[0]!;
    let [bytes, count] = [0, 0];
    for (const { addsData, payload } of writes) {
      if (addsData !== true) continue;
      bytes += payload.length;
      count++;
    }
    const fits = count === 0 || this.#ports.room?.fits(bytes, count) !== false;
    if (!fits || this.#mustHandOver(partition))
      throw await this.#afterHandOver(partition, this.#refusal([this.#ports.self]));
    this.#checkFollowers(partition, level, count > 0);
    try {
      return await write();
    } catch (error) {
      const wasRefused = error instanceof EngramError && error.details['indeterminate'] !== true;
      throw wasRefused && this.#mustHandOver(partition) ? await this.#afterHandOver(partition, error) : error;
    }
  }

  /** A primary with a full disk cannot open an epoch. Without a successor, the client must hear of the disk. */
  checkOwnDisk(partition: number): void {
    const { self } = this.#ports;
    const core = this.#ports.core();
    if (core?.lackOfRoomOf(self)?.reason !== diskIsFull || this.#mustHandOver(partition)) return;
    if (core.map?.table[partition]?.primary === self) throw this.#refusal([self]);
  }

  /** Whether every partition of this node has a majority of other replicas that take new data, and the voters have one too. */
  canBeSpared(): boolean {
    return this.#haveMajorityWithoutSelf(true);
  }

  /** Whether some partition would have no quorum without this node, even for writes that add no data. */
  isNeededForQuorum(): boolean {
    return !this.#haveMajorityWithoutSelf(false);
  }

  #haveMajorityWithoutSelf(addsData: boolean): boolean {
    const { self } = this.#ports;
    const map = this.#ports.core()?.map;
    if (map === undefined) return false;
    const able = new Set(
      map.roster
        .map(({ id }) => id)
        .filter((id) => id !== self && this.#ports.isAlive(id) && !this.#refuses(id, addsData)),
    );
    const suffice = (nodes: readonly NodeId[]): boolean =>
      !nodes.includes(self) || 2 * nodes.filter((id) => able.has(id)).length > nodes.length;
    const voters = addsData ? map.voters.map(({ id }) => id) : [];
    return suffice(voters) && map.table.every((placement) => suffice(replicasOf(placement)));
  }

  #refuses(node: NodeId, addsData: boolean): boolean {
    const lack = this.#ports.core()?.lackOfRoomOf(node);
    return lack?.reason === diskIsLow ? addsData : lack?.cannotWrite === true;
  }

  #mustHandOver(partition: number): boolean {
    return this.#ports.core()?.mustHandOver(partition) === true;
  }

  /** The write would be stored here and then time out, so that the client could not tell what became of it. */
  #checkFollowers(partition: number, level: AckLevel, addsData: boolean): void {
    const placement = this.#ports.core()?.map?.table[partition];
    const isFull = (node: NodeId): boolean => this.#refuses(node, addsData);
    if (placement?.primary !== this.#ports.self || !placement.followers.some(isFull)) return;
    const full = placement.followers.filter(isFull);
    const replicas = replicasOf(placement).length;
    const needed = { local: 1, replica: 2, quorum: Math.floor(replicas / 2) + 1, all: replicas }[level];
    if (replicas - full.length < needed) throw this.#refusal(full);
  }

  async #afterHandOver(partition: number, refusal: EngramError): Promise<EngramError> {
    const { clock, self } = this.#ports;
    const endsAtMs = nowMs(clock) + successorMs;
    while (this.#mustHandOver(partition) && nowMs(clock) < endsAtMs)
      await this.#ports.mapChanged(Math.max(1, endsAtMs - nowMs(clock)));
    const { primary = self, epoch } = this.#ports.core()?.map?.table[partition] ?? {};
    if (primary === self) return refusal;
    return new EngramError('not_primary', `Writes of this space go to node ${primary}.`, {
      details: { node: primary, partition, epoch },
    });
  }

  #refusal(nodes: readonly NodeId[]): EngramError {
    const reasons = nodes.map((node) => this.#ports.core()?.lackOfRoomOf(node)?.reason);
    const named = nodes.map((node, at) => `${node}: ${reasons[at]}`).join('; ');
    if (reasons.includes(lacksDescriptors))
      return new EngramError('overloaded', `Too few replicas of this space can write (${named}).`, {
        hint: descriptorsHint,
      });
    return new EngramError(
      reasons.includes(diskIsFull) || reasons.includes(diskIsLow) ? 'disk_full' : 'log_failed',
      `Too few replicas of this space can write (${named}).`,
      {
        hint: 'Nothing was changed. Make room on these nodes, by a purge or by freeing space, or restart one whose disk has failed.',
      },
    );
  }
}
