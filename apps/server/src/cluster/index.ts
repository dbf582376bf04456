export { clusterHealth, type ClusterHealth, type ClusterHealthStatus } from './cluster-health.js';
export type { MemberView } from './member-view.js';
export { EventLog, type LoggedEvent, type Reading } from './event-log.js';
export {
  clusterEventTypes,
  healthOfCluster,
  isAliveIn,
  SingleNodeMembership,
  peersOf,
  formationBlocker,
  type ClusterEvent,
  type ClusterEventType,
  type MembershipLifecycle,
  type Membership,
} from './membership.js';
export { openSwimMembership, type SwimMembershipOptions } from './swim-membership.js';
export {
  clusterSummaryOf,
  durabilityOf,
  nodeHealthOf,
  readinessOf,
  type NodeDurability,
  type NodeHealth,
} from './node-health.js';
export {
  mapBlockers,
  moveBlockers,
  nodeRolesOf,
  rosterStateOf,
  movesLeft,
  noClusterAdmin,
  removedFrom,
  drainBlockers,
  decommissionBlockers,
  type MovesLeft,
  type NodeDuties,
  type RosterState,
} from './cluster-admin.js';
export { summarizeMapChanges } from './map-change-summary.js';
