/** Exports under the names of earlier releases. Renamed kinds and fields are in `shipping/deprecated-messages.ts`. */
import type { NodeId } from '@engram/kernel';
import { CLEAN_SHUTDOWN_FILE, type CleanShutdownMarker } from './clean-shutdown-marker.js';
import { SYNC_MARKER_BYTES } from './record.js';
import type { KnownLogEnd } from './recovery.js';
import { currentAssignment, type PartitionEntry } from './shipping/deprecated-messages.js';
import type { DivergedRange, ReappendedRange } from './shipping/diverged-entries.js';
import { EpochHistory, epochStartsMax, type EpochStart } from './shipping/epoch-history.js';
import type { ReplicaRecord } from './shipping/messages.js';
import { countsTowardQuorum, replicasMax } from './shipping/partition-assignment.js';
import { reappendedPayload } from './shipping/payload.js';
import type { EpochHistoryItem } from './shipping/wire.js';

export type { CopyHolder, LegacyReplicationEffect, PartitionEntry } from './shipping/deprecated-messages.js';

/** @deprecated Use `CLEAN_SHUTDOWN_FILE`. */
export const CLEAN_MARK_FILE = CLEAN_SHUTDOWN_FILE;
/** @deprecated Use `SYNC_MARKER_BYTES`. */
export const SEAL_BYTES = SYNC_MARKER_BYTES;
/** @deprecated Use `replicasMax`. */
export const copiesMax = replicasMax;
/** @deprecated Use `epochStartsMax`. */
export const lineageStepsMax = epochStartsMax;
/** @deprecated Use `reappendedPayload`. */
export const takenUpPayload = reappendedPayload;

/** @deprecated Use `CleanShutdownMarker`. */
export type CleanMark = CleanShutdownMarker;
/** @deprecated Use `KnownLogEnd`. */
export type RecoveryWitnesses = KnownLogEnd;
/** @deprecated Use `ReplicaRecord`. */
export type CopyRecord = ReplicaRecord;
/** @deprecated Use `EpochHistoryItem`. */
export type LineageItem = EpochHistoryItem;
/** @deprecated Use `EpochStart`. */
export type LineageStep = EpochStart;
/** @deprecated Use `DivergedRange`. */
export type SetAside = DivergedRange;
/** @deprecated Use `ReappendedRange`. */
export type TakenUp = ReappendedRange;

/** @deprecated Use `countsTowardQuorum`. */
export function counts(entry: PartitionEntry, node: NodeId, storage: string): boolean {
  return countsTowardQuorum(currentAssignment(entry), node, storage);
}

/** @deprecated Use `EpochHistory`. */
export class Lineage extends EpochHistory {
  /** @deprecated Use `lastCommonPosition`. */
  commonWith(other: Lineage | EpochHistory): number {
    return this.lastCommonPosition(other);
  }
}
