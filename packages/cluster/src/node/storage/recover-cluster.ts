/** Reads what a stopped node has, and makes it a node of a recovered cluster. */
import { cp, mkdir, readdir } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { EngramError, parseClusterId, type ClusterId, type NodeId, type Random } from '@engram/kernel';
import { lockFileName, removePath } from '@engram/kernel/internal/node';
import {
  ballotZero,
  clusterMapCodec,
  decodeAcceptorState,
  encodeAcceptorState,
  type AcceptorState,
  type MapContent,
  type RegisterState,
} from '@engram/placement';
import { openWriteAheadLog } from '@engram/replication';
import type { ReplicaEnd, Survivor } from '../../core/index.js';
import type { DataDirectory } from './data-directory.js';
import { readText } from './durable-file.js';
import { FormationFile } from './formation-file.js';
import { recoverReplicas } from './recover-replicas.js';
import { openStateStore, promisesIn } from './state-store.js';

/** A node as it was found on its disk, and its cluster. */
export interface SurveyedNode extends Survivor {
  /** The configured name of the cluster. */
  readonly cluster: ClusterId;
  readonly clusterId: ClusterId;
}

/**
 * Reads the replicas and the last vote of a stopped node. Changes nothing.
 *
 * @throws EngramError `precondition_failed` when the node belongs to no cluster; `log_damaged`, `store_damaged`
 */
export async function surveyNode(directory: DataDirectory, random: Random): Promise<SurveyedNode> {
  const { cluster, clusterId } = await membershipOf(directory.path);
  const state = await openStateStore(join(directory.path, promisesIn), random);
  try {
    const bytes = state.acceptor();
    const decoded = bytes && decodeAcceptorState(bytes, clusterMapCodec);
    if (decoded && decoded.kind !== 'decoded')
      throw new EngramError('store_damaged', `The last vote of ${directory.nodeId} cannot be read: ${decoded.reason}.`);
    const log = await openWriteAheadLog({ directory: directory.walPath });
    try {
      return {
        node: directory.nodeId,
        storageId: state.storageId,
        cluster,
        clusterId,
        accepted: decoded?.message.accepted?.state,
        replicas: endsOf(await recoverReplicas(log, state)),
      };
    } finally {
      await log.close();
    }
  } finally {
    await state.close();
  }
}

function endsOf({ records, entries }: Awaited<ReturnType<typeof recoverReplicas>>): ReadonlyMap<number, ReplicaEnd> {
  const ends = new Map<number, ReplicaEnd>(
    [...records].map(({ partition, promised, seq, lineage }) => [
      partition,
      { epoch: lineage.at(-1)?.epoch ?? 0, seq, promised },
    ]),
  );
  for (const { entry } of entries) {
    const known = ends.get(entry.partition);
    if (known === undefined || entry.seq > known.seq)
      ends.set(entry.partition, {
        epoch: entry.epoch,
        seq: entry.seq,
        promised: Math.max(entry.epoch, known?.promised ?? 0),
      });
  }
  return ends;
}

/** What a node needs to become a part of the recovered cluster. */
export interface RecoveredNode {
  /** The cluster that it belonged to. */
  readonly formerClusterId: ClusterId;
  readonly state: RegisterState<MapContent>;
  /** The disks of the survivors. */
  readonly storageIds: ReadonlyMap<NodeId, string>;
}

/**
 * Makes a stopped node a part of the recovered cluster. Its old state is copied first. After a crash in the middle, do it
 * again.
 *
 * @returns Where the old state is.
 * @throws EngramError `invalid_argument` for a node that the plan does not contain; `disk_full`
 */
export async function recoverNode(
  directory: DataDirectory,
  { formerClusterId, state, storageIds }: RecoveredNode,
  random: Random,
): Promise<string> {
  const { path, nodeId } = directory;
  const { cluster, clusterId } = await membershipOf(path);
  const { clusterId: next } = state.value;
  if (clusterId !== formerClusterId && clusterId !== next)
    throw new EngramError('invalid_argument', `The plan is for another cluster than that of ${nodeId}.`, {
      hint: `The plan recovers ${formerClusterId}, and this node belongs to ${clusterId}.`,
    });
  const store = await openStateStore(join(path, promisesIn), random);
  try {
    if (storageIds.get(nodeId) !== store.storageId)
      throw new EngramError('invalid_argument', `The plan does not contain ${nodeId} with this disk.`, {
        hint: 'Survey the node, and plan again with it.',
      });
    const aside = join(path, `${asidePrefix}${formerClusterId}`);
    // The first copy is the one from before. A later attempt must not replace it.
    if (clusterId === formerClusterId && (await readText(join(aside, 'cluster.json'))) === undefined) {
      await mkdir(aside, { recursive: true, mode: 0o700 });
      await cp(join(path, promisesIn), join(aside, promisesIn), { recursive: true, filter: isNoLock });
      await cp(join(path, 'cluster.json'), join(aside, 'cluster.json'));
    }
    // With the new id and the old vote the node reaches no majority, so a crash in between does no harm.
    await new FormationFile(path, cluster, store.storageId).write({ clusterId: next });
    const vote: AcceptorState<MapContent> = { promised: ballotZero, accepted: { ballot: ballotZero, state } };
    await store.putVote(encodeAcceptorState(vote, clusterMapCodec));
    return aside;
  } finally {
    await store.close();
  }
}

/**
 * Takes a recovery back on a stopped node, which then belongs to its former cluster again.
 *
 * @throws EngramError `precondition_failed` when the node was not recovered
 */
export async function undoRecovery({ path, nodeId }: DataDirectory): Promise<void> {
  const [aside] = (await readdir(path)).filter((name) => name.startsWith(asidePrefix));
  if (aside === undefined || (await readText(join(path, aside, 'cluster.json'))) === undefined)
    throw new EngramError('precondition_failed', `${nodeId} was not recovered, so there is nothing to undo.`, {
      hint: 'Name the data directory of a node that a plan was applied to.',
    });
  // The old state is complete again before the copy goes, so this can be repeated after a crash.
  await removePath(join(path, promisesIn), { recursive: true, force: true });
  await cp(join(path, aside, promisesIn), join(path, promisesIn), { recursive: true });
  await cp(join(path, aside, 'cluster.json'), join(path, 'cluster.json'));
  await removePath(join(path, aside), { recursive: true });
}

const asidePrefix = 'before-recovery-';

/** A lock that is held cannot be copied on every system. */
const isNoLock = (path: string): boolean => !basename(path).startsWith(lockFileName);

async function membershipOf(path: string): Promise<{ readonly cluster: ClusterId; readonly clusterId: ClusterId }> {
  const text = await readText(join(path, 'cluster.json'));
  const { name, cluster_id: clusterId } = JSON.parse(text ?? '{}') as { name?: string; cluster_id?: string };
  if (name !== undefined && clusterId !== undefined)
    return { cluster: parseClusterId(name), clusterId: parseClusterId(clusterId) };
  throw new EngramError('precondition_failed', `The node with the data directory ${path} belongs to no cluster.`, {
    hint: 'Name the data directory of a node of the cluster.',
  });
}
