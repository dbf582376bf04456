/** What the server and its APIs use of membership. Not a public entry point: it may change in any release. */
export type { MemberView } from './member-view.js';
export { EventLog } from './event-log.js';
export {
  clusterEventTypes,
  countsOfCluster,
  isAliveIn,
  isLostIn,
  removedFrom,
  SingleNodeMembership,
  peersOf,
  formationBlocker,
  type ClusterEvent,
  type ClusterEventType,
  type MembershipLifecycle,
  type Membership,
} from './membership.js';
export { NodeMembership, type MembershipParts } from './node-membership.js';
export { ReportedMembership } from './reported-membership.js';
export { replicationReports } from './replication-log.js';
export { settingsOfOptions, type MembershipSettings, type NodeSettings } from '../node-settings.js';
export type { OpeningNode } from '../replicating-node.js';
export { SingleNodeFormat, type FinalizedFormat } from '../admin/single-node-format.js';
