import type { Permission } from './roles.js';

/**
 * What a client needs for each route, by its operation id. `nothing` is open to everybody who reaches the port. A server
 * with a route that is missing here does not start. Routes about memories also check the space.
 */
export const routePermissions: Readonly<Record<string, Permission | 'nothing'>> = {
  root: 'nothing',
  openapi: 'nothing',
  livez: 'nothing',
  readyz: 'nothing',

  getMemory: 'read',
  getMemoryHistory: 'read',
  listMemories: 'read',
  recall: 'read',
  recallByQuery: 'read',
  recallStream: 'read',
  recallStreamByQuery: 'read',
  listSpaces: 'describe',
  getSpace: 'describe',
  listPatterns: 'read',
  clusterConflicts: 'read',
  runConsolidation: 'read',

  // The tools check what they do themselves.
  mcp: 'read',

  storeMemory: 'write',
  storeBatch: 'write',
  forgetMemory: 'write',

  setSpacePolicy: 'manage',
  resolveConflicts: 'manage',

  health: 'monitor',
  systemHealth: 'monitor',
  systemStatus: 'monitor',
  metrics: 'monitor',
  clusterMembers: 'monitor',
  clusterNodes: 'monitor',
  clusterNode: 'monitor',
  clusterHealth: 'monitor',
  clusterEvents: 'monitor',
  clusterPartitions: 'monitor',
  clusterBalance: 'monitor',
  clusterConvergence: 'monitor',
  clusterDivergence: 'monitor',
  discoveryHealth: 'monitor',
  gossipHealth: 'monitor',
  partitionStatus: 'operate',
  replicationStatus: 'monitor',
  replicationLag: 'monitor',
  replicationConfig: 'monitor',
  rebalanceStatus: 'monitor',
  drainStatus: 'monitor',
  decommissionStatus: 'monitor',

  clusterConfig: 'operate',
  clusterSpaces: 'operate',
  clusterInitialize: 'operate',
  drainNode: 'operate',
  undrainNode: 'operate',
  decommissionNode: 'operate',
  shutdownNode: 'operate',
  shutdown: 'operate',
  rebalance: 'operate',
  retryRebalance: 'operate',
  pauseRebalance: 'operate',
  resumeRebalance: 'operate',
  promoteReplica: 'operate',
  repairReplication: 'operate',
  finalizeUpgrade: 'operate',
  compareReplicas: 'operate',
  setReplicationConfig: 'operate',
  forceMinorityMode: 'operate',

  createBackup: 'operate',
  listBackups: 'operate',
  backupStatus: 'operate',
  removeBackup: 'operate',
  readBackup: 'operate',
  restore: 'operate',
  restoreOperations: 'operate',

  auditLog: 'keys',
  acceptAudit: 'keys',
  createKey: 'keys',
  listKeys: 'keys',
  rotateKey: 'keys',
  revokeKey: 'keys',
};

/** A short path of a route needs the same as the full one. */
export function permissionOf(operationId: string): Permission | 'nothing' | undefined {
  return routePermissions[operationId.replace(/Alias$/, '')];
}
