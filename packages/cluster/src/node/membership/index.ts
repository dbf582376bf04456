/** What the server and its APIs use of membership. Not a public entry point: it may change in any release. */
export { clusterHealth, type ClusterHealth, type ClusterHealthStatus } from './cluster-health.js';
export type { MemberView } from './member-view.js';
export { EventLog, type LoggedEvent, type Reading } from './event-log.js';
export {
  clusterEventTypes,
  healthOfCluster,
  isAliveIn,
  isLostIn,
  noNodes,
  SingleNodeMembership,
  peersOf,
  formationBlocker,
  type ClusterEvent,
  type ClusterEventType,
  type MembershipLifecycle,
  type Membership,
} from './membership.js';
export { summarizeMapChanges } from './map-change-summary.js';
export { DiscoveryLog } from './discovery-log.js';
export { IncompatibleNodes } from './incompatible-nodes.js';
export { KeysFile } from './keys-file.js';
export { KnownPeersFile, withKnownPeers } from './known-peers-file.js';
