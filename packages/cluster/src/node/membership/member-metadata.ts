import type { ClusterId, NodeId } from '@engram/kernel';
import { growingMax, isClusterId } from '@engram/kernel/internal/core';
import { jsonMetadata, type MetadataCodec } from '@engram/swim';
import type { LackOfRoom, NodeInfo } from '../../core/cluster-messages.js';

/** Addresses and version that a node publishes. */
export interface NodeServices {
  /** `host:port` of its HTTP API, as other nodes reach it. Absent for a node without one. */
  readonly http?: string;
  /** `host:port` of its gRPC port, as other nodes reach it. */
  readonly grpc: string;
  readonly version: string;
}

/** The `version` of a library node. Raise it with each release, so that a later one can tell which nodes to refuse. */
export const libraryVersion = '6';

/** What a node knows to be wrong with itself. Each text is a clause about the node, such as `its disk does not respond`. */
export interface NodeCondition {
  /** Faults that make the node and its cluster degraded. Absent without any. */
  readonly problems?: readonly string[];
  /** Faults that change no status. Absent without any. */
  readonly warnings?: readonly string[];
  /** About how long a sync of its log takes, in milliseconds. Absent while that is short. */
  readonly syncMs?: number;
  /** Whether its disk is far slower than those of the other nodes. */
  readonly slowDisk?: boolean;
}

/** What a node publishes about itself through SWIM. */
export interface MemberMetadata extends NodeServices, NodeCondition {
  /** The cluster that the node belongs to. Absent if it belongs to none. */
  readonly clusterId?: ClusterId;
  /** Number of nodes with which the node forms a cluster by itself. Only set while it belongs to none. */
  readonly expect?: number;
  /** Identity of its disk. A node that returns with an empty disk counts as a different replica holder. */
  readonly storageId?: string;
  /** Location of the node, for placement. */
  readonly zone?: string;
  readonly rack?: string;
  /** Whether an operator has turned its minority mode on. */
  readonly minorityMode?: true;
  /** Ids of the keys that it accepts, which are no secret. It encrypts with the first one. */
  readonly keyIds?: readonly string[];
  /** The newest format of a cluster that it reads. Absent for format 1. */
  readonly newestFormat?: number;
  /** The first map version after its last recovery, or 0. Absent for a node without `recover`. @internal */
  readonly era?: number;
  /** Whether it has begun a permanent leave. @internal */
  readonly retiring?: true;
  /** Absent while it has room. */
  readonly lackOfRoom?: LackOfRoom;
}

/**
 * Unknown fields, which a newer version may add, are ignored. Without one of the required fields the metadata is
 * invalid.
 */
export const memberMetadata: MetadataCodec<MemberMetadata> = jsonMetadata((value) => {
  const fields = (value ?? {}) as Record<string, unknown>;
  const { http, grpc, version, clusterId, expect, storageId, zone, rack, minorityMode, keyIds, newestFormat } = fields;
  const { problems, warnings, syncMs, slowDisk, era, retiring } = fields;
  const { reason, cannotWrite } = (fields['lackOfRoom'] ?? {}) as Record<string, unknown>;
  if ((http !== undefined && !isHostAndPort(http)) || !isHostAndPort(grpc) || !isShortText(version))
    throw new TypeError('this is not the metadata of an Engram node');
  return {
    ...(http !== undefined && { http }),
    grpc,
    version,
    ...(isClusterId(clusterId) && { clusterId }),
    ...(isCount(expect) && { expect }),
    ...(isShortText(storageId) && { storageId }),
    ...(isShortText(zone) && { zone }),
    ...(isShortText(rack) && { rack }),
    ...(minorityMode === true && { minorityMode }),
    ...(areKeyIds(keyIds) && { keyIds }),
    ...(isCount(newestFormat) && { newestFormat }),
    ...(isShortText(reason) && { lackOfRoom: { reason, cannotWrite: cannotWrite === true } }),
    ...(areShortTexts(problems) && { problems }),
    ...(areShortTexts(warnings) && { warnings }),
    ...(typeof syncMs === 'number' && syncMs > 0 && { syncMs }),
    ...(slowDisk === true && { slowDisk }),
    ...(retiring === true && { retiring }),
    ...(typeof era === 'number' && Number.isInteger(era) && era >= 0 && era < growingMax && { era }),
  };
});

/** The node info for the roster. Undefined until the node has published its storage id. */
export function nodeInfoOf(
  id: NodeId,
  { storageId, http, grpc, zone = '', rack = '' }: MemberMetadata,
): NodeInfo | undefined {
  const addresses = { ...(http !== undefined && { http }), grpc };
  return storageId === undefined ? undefined : { id, storageId, addresses, zone, rack, capacity: 1 };
}

/** Other nodes print this text, so it must not contain control sequences of a terminal. */
function isShortText(value: unknown): value is string {
  return typeof value === 'string' && /^[\x20-\x7e]{1,255}$/.test(value);
}

function areShortTexts(value: unknown): value is string[] {
  return Array.isArray(value) && value.length > 0 && value.length <= 8 && value.every(isShortText);
}

/** Other nodes connect to this text, so it must not be the URL of something else. */
function isHostAndPort(value: unknown): value is string {
  return isShortText(value) && /^(\[[0-9A-Fa-f:.%]+\]|[A-Za-z0-9_.-]+):\d{1,5}$/.test(value);
}

function areKeyIds(value: unknown): value is string[] {
  return (
    Array.isArray(value) &&
    value.length <= 16 &&
    value.every((id) => typeof id === 'string' && /^[0-9a-f]{8}$/.test(id))
  );
}

function isCount(value: unknown): value is number {
  return Number.isInteger(value) && (value as number) >= 1 && (value as number) <= 1_000;
}
