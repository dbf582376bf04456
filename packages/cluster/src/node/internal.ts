/** What our own packages need from a node. It may change in any release. */
export { ClusterDriver } from './cluster-driver.js';
export { refusedAsDecommissioned, refusedWhileLeaving } from './calls/leaving-refusal.js';
export { checkTimeout, OpenCalls } from './calls/open-calls.js';
export { ReplicatedValues, type ReplicatedValue } from './turns/replicated-value.js';
export { NodeHandle } from './node-handle.js';
export type { CoordinatorStatus } from './etcd/external-engine.js';
export { EtcdEngine } from './etcd/etcd-engine.js';
export { messageBytesMax } from './node-settings.js';
export { ReplicatingNode } from './replicating-node.js';
export { resolveClusterNodeOptions } from './cluster-node-options.js';
export { machineHost, type Host } from './host.js';
export type {
  ReplicatedState,
  ReviewedState,
  StateSnapshot,
  StateStorage,
  StorageRoom,
} from './replicas/replicated-state.js';
export type { Primaries, ReplicaContents } from './replicas/replica-contents.js';
export { type ComparisonReport } from './replicas/replica-comparer.js';
export type { ClusterAdmin } from './admin/cluster-admin.js';
export { fillingReason } from './replicas/filling.js';
export { minorityModeHint, minorityModeReason } from './admin/minority-mode.js';
export { MoveProgress } from './admin/move-progress.js';
export {
  balanceOf,
  countsIn,
  placementOf,
  unplaced,
  unsplit,
  type PeerRefusals,
  type PlacementView,
} from './admin/placement-view.js';
export {
  copiesFor,
  copiesWantedOf,
  fewestCopies,
  levelOf,
  partitionsShortOf,
  underReplicatedReason,
} from './replicas/replica-count.js';

// Membership and the formation of a cluster.
export type { Initialized } from './membership/formation-driver.js';
export { clusterConflict, clusterOfDirectory, FormationFile, refuseToLeave } from './storage/formation-file.js';

// Replication: what the driver performs, and what it keeps on disk.
export { ReplicationPerformer } from './replicas/replication-performer.js';
export { ReplicatedLog } from './replicas/replicated-log.js';
export { replayReplicas, type StartOptions } from './storage/recover-replicas.js';
export { openStateStore, type StateStore } from './storage/state-store.js';
export { recoverNode, surveyNode, undoRecovery } from './storage/recover-cluster.js';
export { filesOfDirectory, readText, writeDurably } from './storage/durable-file.js';

// Certificates.
export {
  CertificateFiles,
  certificatesIn,
  isIssuedBy,
  type CertificateLog,
  type CertificatePaths,
  type LoadedCertificate,
} from './tls/certificate-files.js';
export { certifiedNode, nodeUri, serverNames } from './tls/node-name.js';
export { revokedSerialsIn, serialOf } from './tls/revocation-list.js';
export { PeerTls } from './tls/peer-tls.js';
export { RefusalLog } from './tls/refusal-log.js';
export { isTls, onFirstBytes } from './tls/first-bytes.js';

// Connections between nodes.
export { PeerDialer } from './transport/peer-dialer.js';
export type { Accept, Connect, Listen } from './transport/tcp.js';
export { PeerLinks, type ForwardedCalls } from './transport/peer-links.js';
export type { CallProblem } from './transport/control-link.js';
export { RequestStreams } from './transport/request-streams.js';
export { checkNodeId, openDataDirectory, recordedFormat, type DataDirectory } from './storage/data-directory.js';
export { peerKeysOf } from './tls/key-tls.js';
export { lostMajorityReason } from './watch/majority-watch.js';
export { Advice } from './advice/advice.js';
export { remedies } from './advice/remedies.js';
export { checkLogExists, hasLog, incompleteDirectory } from './storage/missing-files.js';
export { probationReason } from './watch/redundancy-watch.js';
export { diskIsFull, diskIsLow, lacksDescriptors } from './replicas/room-watch.js';
export { isKeptOutside } from '../core/coordinator.js';
