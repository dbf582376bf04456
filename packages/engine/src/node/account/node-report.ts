/** What a node says about itself, what is assumed of one that cannot say it, and how the report travels. */
import type { MemberView } from '@engram/cluster/internal/membership';
import { diskIsLow, type ClusterDriver, type PlacementView } from '@engram/cluster/internal/node';
import { parseNodeId, parseSpaceId, type Clock, type NodeId, type SpaceId } from '@engram/kernel';
import { ackLevels, type SpaceDirectory } from '@engram/memory';
import type { NodeReport, SpaceGroup } from '../../core/account/facts.js';
import type { Engine } from '../engine/index.js';
import { isPartitionPolicy } from '../provisional/space-terms.js';
import { hasQuorumNow } from './standing.js';

export interface ReportingNode {
  readonly engine: Pick<Engine, 'nodeId' | 'obstacles' | 'partitions' | 'spaceDirectory' | 'withoutPrimary'>;
  readonly placement: PlacementView;
  readonly peers?: { readonly driver: Pick<ClusterDriver, 'core' | 'links'>; readonly clock: Clock } | undefined;
}

/** The names in one report. The spaces beyond are only counted. */
const namesMax = 256;
const stalled = { reason: 'its disk does not respond', cannotWrite: true, isStalled: true };

/** @param unled The partitions of which the node is the primary, and for which it may not act. */
export function ownReport({ engine, placement, peers }: ReportingNode, unled: readonly number[]): NodeReport {
  const core = peers?.driver.core;
  const obstacles = engine.obstacles();
  const disk = diskOf(placement.lackOfRoom) ?? (core?.disk.state === 'stalled' ? stalled : diskOf(obstacles.disk));
  const others = (placement.map()?.roster ?? []).map(({ id }) => id).filter((id) => id !== engine.nodeId);
  return {
    // A decommissioned node needs no lease to forward calls.
    hasQuorum: placement.isRemoved || hasQuorumNow(placement),
    isInMinorityMode: placement.isInMinorityMode,
    unled,
    unheard: others.filter((id) => !placement.isAlive(id)),
    uncallable: others.filter((id) => placement.problemWith(id) !== undefined),
    relayed: peers?.driver.links.dialer.detours?.peers ?? [],
    leased: others.filter((id) => core?.grantsLeaseTo(id, peers!.clock.now())),
    disk,
    ram: obstacles.ram,
    takesProvisional: engine.withoutPrimary !== undefined && engine.withoutPrimary.obstacle === undefined,
    hasLostVote: placement.hasLostVote,
    spaces: spacesOf(engine.spaceDirectory, engine.partitions),
  };
}

/** A node that gives no report is taken to reach what this one reaches, and to have the faults that it announces. */
export function assumedReport(own: NodeReport, self: NodeId, member: MemberView | undefined): NodeReport {
  const isInMinorityMode = member?.isInMinorityMode === true;
  const isHeard = member === undefined || !own.unheard.includes(member.id);
  return {
    hasQuorum: own.hasQuorum,
    isInMinorityMode,
    unled: [],
    unheard: isHeard ? own.unheard : [self],
    uncallable: own.uncallable.filter((id) => id !== member?.id),
    relayed: [],
    leased: [],
    disk: diskOf(member?.lackOfRoom),
    ram: member?.lackOfRoom?.reason === 'its RAM is full' ? member.lackOfRoom.reason : undefined,
    takesProvisional: !isInMinorityMode,
    hasLostVote: false,
  };
}

function diskOf(lack: PlacementView['lackOfRoom']): NodeReport['disk'] {
  return lack?.cannotWrite === true || lack?.reason === diskIsLow ? { ...lack, isStalled: false } : undefined;
}

function spacesOf(directory: SpaceDirectory, partitions: number): NodeReport['spaces'] {
  const groups = new Map<string, Omit<SpaceGroup, 'spaces' | 'names'> & { spaces: number; names: SpaceId[] }>();
  let named = 0;
  for (const { space, partition, policy: own, isUnindexed } of directory.special()) {
    const { ack, partitionPolicy } = own;
    const group = groups.getOrInsertComputed(`${partition} ${ack} ${partitionPolicy} ${isUnindexed}`, () => {
      const policy = { ...(ack && { ack }), ...(partitionPolicy && { partitionPolicy }) };
      return { partition, policy, isUnindexed, spaces: 0, names: [] };
    });
    group.spaces += 1;
    if (named++ < namesMax) group.names.push(space);
  }
  const counts = Array.from({ length: partitions }, (_, partition) => directory.totalsOf(partition).spaces);
  return { counts, groups: [...groups.values()] };
}

export function encodeReport(report: NodeReport): Buffer {
  return Buffer.from(JSON.stringify(report));
}

/** Ignores fields that a later release may add. Undefined unless the bytes are what `encodeReport` writes. */
export function decodeReport(bytes: Uint8Array): NodeReport | undefined {
  try {
    const fields = JSON.parse(Buffer.from(bytes).toString()) as NodeReport;
    const { disk, ram, spaces } = fields;
    return {
      hasQuorum: fields.hasQuorum === true,
      isInMinorityMode: fields.isInMinorityMode === true,
      unled: fields.unled.map(countOf),
      unheard: fields.unheard.map((id) => parseNodeId(id)),
      uncallable: fields.uncallable.map((id) => parseNodeId(id)),
      relayed: fields.relayed.map((id) => parseNodeId(id)),
      leased: fields.leased.map((id) => parseNodeId(id)),
      disk: disk && {
        reason: clauseOf(disk.reason),
        cannotWrite: disk.cannotWrite === true,
        isStalled: disk.isStalled === true,
      },
      ram: ram === undefined ? undefined : clauseOf(ram),
      takesProvisional: fields.takesProvisional === true,
      hasLostVote: fields.hasLostVote === true,
      spaces: spaces && { counts: spaces.counts.map(countOf), groups: spaces.groups.map(groupOf) },
    };
  } catch {
    return undefined;
  }
}

function groupOf({ partition, policy: { ack, partitionPolicy }, isUnindexed, spaces, names }: SpaceGroup): SpaceGroup {
  return {
    partition: countOf(partition),
    policy: {
      ...(ack !== undefined && ackLevels.includes(ack) && { ack }),
      ...(isPartitionPolicy(partitionPolicy) && { partitionPolicy }),
    },
    isUnindexed: isUnindexed === true,
    spaces: countOf(spaces),
    names: names.map((name) => parseSpaceId(name)),
  };
}

function countOf(value: number): number {
  if (!Number.isSafeInteger(value) || value < 0) throw new TypeError('a count of a report is invalid');
  return value;
}

/** The text is printed, so it must not contain control sequences of a terminal. */
function clauseOf(value: string): string {
  if (typeof value !== 'string' || !/^[\x20-\x7e]{1,255}$/.test(value))
    throw new TypeError('a text of a report is invalid');
  return value;
}
